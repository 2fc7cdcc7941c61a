"""The Python and the Node example against the built server. How they end when they are stopped is in
examples_signals_test.py."""

import os
import re
import shutil
import signal
import socket
import subprocess
import threading
import time
import unittest

from lib import harness
from lib import node
from lib.overlap import Overlapping
from lib.links import Proxy

REPOSITORY = harness.REPOSITORY
PROTO = os.path.join(REPOSITORY, "proto")
EXAMPLES = os.path.join(REPOSITORY, "examples")
TTL = 2


class Worker:
    """A worker of an example. Its lines, each with the time on the boot clock at which it was read."""

    def __init__(self, command, env):
        self.lines = []
        self.process = subprocess.Popen(command, env={**harness.clean_environment(), **env}, text=True,
                                        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT)
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.append((time.clock_gettime(time.CLOCK_BOOTTIME), line.rstrip("\n")))

    def wait_line(self, start):
        """(time, words) of the first line that begins so."""
        def found():
            for at, line in list(self.lines):
                if line.startswith(start):
                    return at, line.split()
            if self.process.poll() is not None and not self.reader.is_alive():
                raise AssertionError(f"it ended without {start}: {self.lines}")
            return None
        return harness.wait_until(found, f"{start} of {self.lines}")

    def token(self):
        return int(self.wait_line("GRANTED")[1][1])

    def wait(self):
        code = self.process.wait(timeout=harness.DEADLINE)
        self.reader.join()
        return code

    def close(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self.reader.join()
        self.process.stdout.close()


class Python:
    name = "python"
    install = "see the first steps in README.md"

    @classmethod
    def prepare(cls):
        folder = os.path.join(os.path.dirname(harness.BINARY), "python_example")
        done = subprocess.run([os.path.join(EXAMPLES, "python/generate.sh"), PROTO, folder], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        if done.returncode != 0:
            raise AssertionError(done.stdout)
        cls.env = {"HOLDFAST_GENERATED": folder, "PYTHONDONTWRITEBYTECODE": "1"}
        # Debian's Python is the one that has Debian's gRPC.
        cls.command = ["/usr/bin/python3", os.path.join(EXAMPLES, "python/worker.py")]

    @classmethod
    def complete(cls, copy: str) -> None:
        """What the commands do to a copy of the folder that this test does not repeat."""


class Node:
    name = "node"
    install = "run npm ci"

    @classmethod
    def prepare(cls):
        cls.env = {}
        cls.command = ["node", os.path.join(node.install(os.path.join(EXAMPLES, "node")), "worker.mjs"),
                       "--proto", PROTO]

    @classmethod
    def complete(cls, copy: str) -> None:
        os.symlink(os.path.join(os.path.dirname(cls.command[1]), "node_modules"),
                   os.path.join(copy, "node_modules"))


class ExampleTest(harness.TestCase):
    example = None

    @classmethod
    def setUpClass(cls):
        cls.example.prepare()

    def setUp(self):
        super().setUp()
        self.holdfast = self.server()
        self.holdfast.json("namespace", "create", "jobs", "--protection", "fenced")
        self.store = self.path("store")

    def worker(self, *words, endpoint=None):
        command = [*self.example.command, "orders/7", self.store, "--namespace", "jobs", "--endpoint",
                   endpoint or self.holdfast.address, "--ttl", str(TTL), "--interval", "0.05", *words]
        worker = Worker(command, self.example.env)
        self.addCleanup(worker.close)
        return worker

    def copied(self) -> str:
        """The folder of the example as it is in a fresh checkout."""
        folder = os.path.join(EXAMPLES, self.example.name)
        copy = self.path(os.path.join("checkout", "examples", self.example.name))
        shutil.copytree(folder, copy, ignore=shutil.ignore_patterns("node_modules", "generated", "__pycache__"))
        os.symlink(PROTO, self.path("checkout/proto"))
        return copy

    def assert_one_line(self, worker: Worker, code: int, text: str) -> None:
        self.assertEqual(worker.wait(), code, worker.lines)
        self.assertEqual(len(worker.lines), 1, worker.lines)
        self.assertIn(text, worker.lines[0][1])

    def stored(self):
        """(token, text) as the layout of the store says."""
        name = max(name for name in os.listdir(self.store) if name.isdigit())
        with open(os.path.join(self.store, name), encoding="utf-8") as file:
            return int(name), file.read()

    def describe(self):
        return self.holdfast.json("describe", "orders/7", "--namespace", "jobs")


class Both(Overlapping):
    AT_ONCE = 4

    def test_it_writes_and_gives_back(self):
        first = self.worker("--writes", "3", "--owner", "first")
        self.assertEqual(first.wait(), 0, first.lines)
        self.assertEqual(first.lines[-1][1], f"RELEASED {first.token()}")
        self.assertEqual(self.stored(), (first.token(), "first 3"))
        self.assertEqual(self.describe()["state"], "FREE")

    def test_a_held_lock_is_refused(self):
        first = self.worker("--owner", "first")
        first.wait_line("WROTE")
        second = self.worker()
        self.assert_one_line(second, 75, "REFUSED HELD, first holds it: retry later, or queue for it with --wait")

    def test_it_renews_and_stops_when_asked(self):
        first = self.worker("--owner", "first")
        token = first.token()
        harness.wait_until(lambda: self.describe()["holder"]["held_for_ms"] > 2 * TTL * 1000, "two ttl are over")
        self.assertEqual(int(self.describe()["holder"]["fencing_token"]), token)
        first.process.send_signal(signal.SIGTERM)
        self.assertEqual(first.wait(), 0, first.lines)
        self.assertEqual(first.lines[-1][1], f"RELEASED {token}")

    def test_a_lost_connection_stops_it_before_the_next_grant(self):
        proxy = Proxy(self.holdfast.port)
        self.addCleanup(proxy.close)
        first = self.worker("--owner", "first", endpoint=proxy.address)
        first.wait_line("WROTE")
        second = self.worker("--owner", "second", "--wait", "30", "--writes", "1")
        harness.wait_until(lambda: self.describe()["queue_length"] == 1, "the second one waits")
        proxy.cut()
        lost = float(first.wait_line("LOST")[1][2])
        granted, _ = second.wait_line("GRANTED")
        self.assertLess(lost, granted)
        self.assertEqual(first.wait(), 76, first.lines)
        self.assertEqual(second.wait(), 0, second.lines)
        self.assertEqual(self.stored(), (second.token(), "second 1"))

    def test_the_deadline_counts_from_the_sending(self):
        """Answers that are long on their way prove less: counted from their arrival it would be too late."""
        proxy = Proxy(self.holdfast.port)
        self.addCleanup(proxy.close)
        first = self.worker("--owner", "first", "--ttl", "3", endpoint=proxy.address)
        first.wait_line("WROTE")
        proxy.delay = 0.6
        second = self.worker("--owner", "second", "--wait", "30", "--writes", "1")
        harness.wait_until(lambda: self.describe()["holder"]["held_for_ms"] > 2 * TTL * 1000, "slow renewals")
        renewed = self.describe()["holder"]["lease_left_ms"]
        harness.wait_until(lambda: self.describe()["holder"]["lease_left_ms"] > renewed, "one more renewal")
        at = time.clock_gettime(time.CLOCK_BOOTTIME)
        harness.wait_until(lambda: time.clock_gettime(time.CLOCK_BOOTTIME) > at + proxy.delay, "its answer")
        proxy.cut()
        lost = float(first.wait_line("LOST")[1][2])
        granted, _ = second.wait_line("GRANTED")
        self.assertLess(lost, granted)
        self.assertEqual(first.wait(), 76, first.lines)

    def test_a_paused_worker_is_fenced_off(self):
        first = self.worker("--owner", "first")
        first.wait_line("WROTE")
        first.process.send_signal(signal.SIGSTOP)
        second = self.worker("--owner", "second", "--wait", "30", "--writes", "1")
        self.assertEqual(second.wait(), 0, second.lines)
        first.process.send_signal(signal.SIGCONT)
        self.assertEqual(first.wait(), 76, first.lines)
        self.assertEqual(first.lines[-2][1].split()[:2], ["LOST", str(first.token())])
        self.assertEqual(first.lines[-1][1], f"LATE WRITE REFUSED: token {first.token()}, the store has seen "
                         f"{second.token()}")
        self.assertEqual(self.stored(), (second.token(), "second 1"))

    def test_a_break_ends_it(self):
        first = self.worker("--owner", "first")
        first.wait_line("WROTE")
        answer = self.holdfast.json("break", "orders/7", "--namespace", "jobs", "--reason", "why")
        self.assertEqual(answer["outcome"], "REVOKING_STARTED")
        self.assertEqual(first.wait(), 76, first.lines)
        self.assertIn(f"LOST {first.token()}", first.lines[-2][1])
        harness.wait_until(lambda: self.describe()["state"] == "FREE", "the lease ends")

    def test_without_a_service(self):
        self.holdfast.kill()
        first = self.worker()
        self.let_next_case_begin()
        self.assertEqual(first.wait(), 69, first.lines)
        self.assertIn("no response yet", first.lines[0][1])
        self.assertEqual(first.lines[1][1],
                         f"NO RESPONSE from {self.holdfast.address}: is `holdfast server` running there?")
        self.assertEqual(len(first.lines), 2, first.lines)

    def test_a_release_without_an_answer_is_not_claimed(self):
        proxy = Proxy(self.holdfast.port)
        self.addCleanup(proxy.close)
        first = self.worker("--ttl", "3", endpoint=proxy.address)
        first.wait_line("WROTE")
        proxy.cut()
        first.process.send_signal(signal.SIGTERM)
        self.let_next_case_begin()
        self.assertEqual(first.wait(), 0, first.lines)
        self.assertEqual(first.lines[-1][1], f"NOT RELEASED {first.token()}")

    def test_it_asks_again_while_the_service_restarts(self):
        first = self.worker("--owner", "first", "--ttl", "20")
        first.wait_line("WROTE")
        self.holdfast.kill()
        late = self.worker("--owner", "second", "--ttl", "20")
        self.holdfast.start()
        self.assertEqual(late.wait(), 75, late.lines)
        first.process.send_signal(signal.SIGTERM)
        self.assertEqual(first.wait(), 0, first.lines)

    def test_a_mistake_is_one_line(self) -> None:
        for words, text in (("--tll=5", "--tll"), ("--ttl=nan", "--ttl"), ("--wait=1e300", "--wait"),
                            ("--endpoint=http://127.0.0.1:1", "--endpoint"), ("--endpoint=", "--endpoint"),
                            ("--ttl=0.001", "ttl is 1ms: see docs/reference/semantics.md"), ("--owner=a\nb", "owner"),
                            ("--namespace=none", "does not exist: create it with `holdfast namespace create`")):
            with self.subTest(words):
                self.assert_one_line(self.worker(words), 64, text)

    def test_a_store_that_cannot_be_used(self) -> None:
        with open(self.path("file"), "w", encoding="ascii"):
            pass
        for self.store in (self.path("file"), self.path("file/store"), "/proc/store"):
            with self.subTest(self.store):
                self.assert_one_line(self.worker(), 69, "the store needs a writable directory")

    def test_a_store_that_goes_away_costs_the_lock(self) -> None:
        first = self.worker()
        first.wait_line("WROTE")
        os.rename(self.store, self.path("moved"))
        self.assertEqual(first.wait(), 69, first.lines)
        self.assertEqual(first.lines[-2][1], f"RELEASED {first.token()}")
        self.assertIn("STORE FAILED", first.lines[-1][1])

    def test_a_grant_that_cannot_be_confirmed_is_none(self) -> None:
        proxy = Proxy(self.holdfast.port)
        self.addCleanup(proxy.close)
        first = self.worker()
        first.wait_line("WROTE")
        second = self.worker("--wait", "30", "--ttl", "60", endpoint=proxy.address)
        harness.wait_until(lambda: self.describe()["queue_length"] == 1, "the second one waits")
        proxy.delay = 1.2  # longer than a renewal may take
        first.process.send_signal(signal.SIGTERM)
        self.let_next_case_begin()
        self.assertEqual(second.wait(), 75, second.lines)
        self.assertIn("REFUSED", second.lines[-1][1])

    def test_it_connects_again_every_second(self) -> None:
        """Also after many attempts: gRPC's own pauses would grow to two minutes."""
        connections = []
        with socket.create_server(("127.0.0.1", 0)) as listener:
            def refuse() -> None:
                while True:
                    try:
                        connections.append(listener.accept()[0])
                    except OSError:
                        return
                    connections[-1].close()
            refusing = threading.Thread(target=refuse)
            refusing.start()
            self.worker("--wait", "60", endpoint=f"127.0.0.1:{listener.getsockname()[1]}")
            self.let_next_case_begin()
            try:
                harness.wait_until(lambda: len(connections) > 12, lambda: f"only {len(connections)} attempts")
            finally:
                listener.shutdown(socket.SHUT_RDWR)
                refusing.join()

    def test_a_dead_connection_is_noticed_in_the_queue(self) -> None:
        proxy = Proxy(self.holdfast.port)
        self.addCleanup(proxy.close)
        first = self.worker()
        first.wait_line("WROTE")
        second = self.worker("--wait", "60", "--writes", "1", endpoint=proxy.address)
        harness.wait_until(lambda: self.describe()["queue_length"] == 1, "the second one waits")
        proxy.silence()
        self.let_next_case_begin()
        harness.wait_until(proxy.has_new_connection, "a new connection")
        first.process.send_signal(signal.SIGTERM)
        self.assertEqual(second.wait(), 0, second.lines)

    def test_what_is_not_installed_is_one_line(self) -> None:
        missing = Worker([*self.example.command[:1], os.path.join(self.copied(), os.path.basename(
            self.example.command[1])), "orders/7", self.store], {})
        self.addCleanup(missing.close)
        self.assert_one_line(missing, 69, self.example.install)

    def test_the_commands_of_its_page(self) -> None:
        """But for those that install packages and start the server."""
        copy = self.copied()
        self.example.complete(copy)
        with open(os.path.join(copy, "README.md"), encoding="utf-8") as page:
            commands = re.search(r"^```sh\n(.*?)^```", page.read(), re.M | re.S)[1].replace("/tmp/store", self.store)
        commands = [line for line in commands.splitlines() if not re.match("apt |npm |holdfast server ", line)]
        os.makedirs(self.path("bin"))
        os.symlink(harness.BINARY, self.path("bin/holdfast"))
        worker = Worker(["bash", "-ec", "\n".join([f"cd {copy}", *commands[:-1], f"exec {commands[-1]}"])],
                        {"PATH": f"{self.path('bin')}:{os.environ['PATH']}",
                         "HOLDFAST_ENDPOINTS": self.server(name="fresh").address})
        self.addCleanup(worker.close)
        worker.wait_line("WROTE")
        worker.process.send_signal(signal.SIGINT)
        self.assertEqual(worker.wait(), 0, worker.lines)


class Programs(unittest.TestCase):
    def test_whatever_names_its_interpreter_can_be_executed(self) -> None:
        for folder, _, files in os.walk(EXAMPLES):
            if re.search(r"/(node_modules|generated)(/|$)", folder):
                continue
            for path in (os.path.join(folder, name) for name in files):
                with open(path, "rb") as file:
                    self.assertEqual(file.read(2) == b"#!", os.access(path, os.X_OK), path)


class PythonExample(Both, ExampleTest):
    example = Python

    def test_stubs_that_cannot_be_made(self) -> None:
        generate = Worker([os.path.join(EXAMPLES, "python/generate.sh"), self.folder, self.path("stubs")], {})
        self.addCleanup(generate.close)
        self.assert_one_line(generate, 69, "no holdfast/v1/locks.proto")


class NodeExample(Both, ExampleTest):
    example = Node

    def test_the_lock_file_names_no_registry(self):
        for folder, _, files in os.walk(REPOSITORY):
            if re.search(r"/(build|node_modules|\.git)(/|$)", folder[len(REPOSITORY):]):
                continue
            if "package-lock.json" in files:
                with open(os.path.join(folder, "package-lock.json"), encoding="utf-8") as file:
                    self.assertNotIn('"resolved"', file.read(), folder)


if __name__ == "__main__":
    harness.main()
