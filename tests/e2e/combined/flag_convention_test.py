"""Every program that serves takes the same flags for the same things."""

import os
import socket

from lib import dynamodb
from lib import harness
from lib import orders


def accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class FlagConvention(harness.TestCase):
    def programs(self):
        """The words that start each program. The address of its listener follows them."""
        return {"server": [harness.BINARY, "server", "--listen"],
                "agent": [harness.BINARY, "agent", "--region", "eu", "--endpoints",
                          f"127.0.0.1:{harness.free_port()}", "--http"],
                "guard": [harness.BINARY, "guard", "--control"],
                "orders": [orders.program(), "serve", "--listen"],
                "dynamodb": [dynamodb.program(), "--listen"]}

    def start(self, name, *flags):
        port = harness.free_port()
        daemon = harness.Daemon(self.path(f"{port}.log"))
        daemon.launch([*self.programs()[name], f"127.0.0.1:{port}", *flags], ready=None)
        self.addCleanup(daemon.kill)
        harness.wait_until(lambda: accepts(port) or daemon.process.poll() is not None, daemon.logged)
        return daemon

    def test_data_dir_and_log_level(self):
        for name in self.programs():
            with self.subTest(name):
                daemon = self.start(name, "--data-dir", self.path(name), "--log-level", "error")
                self.assertIsNone(daemon.process.poll(), daemon.logged())
                harness.wait_until(lambda: os.listdir(self.path(name)), "files in the data directory")
                daemon.stop()
                self.assertNotRegex(daemon.logged(), r"Z (info|warning) ")

    def test_a_wrong_log_level_is_refused(self):
        for name in self.programs():
            with self.subTest(name):
                daemon = self.start(name, "--data-dir", self.path(name), "--log-level", "loud")
                self.assertEqual(daemon.process.wait(harness.DEADLINE), 64)
                self.assertIn("loud", daemon.logged())


if __name__ == "__main__":
    harness.main()
