"""Tests one request id in the cron lines of several hosts. Only one host may be told to do the work."""

import json
import subprocess

from lib import harness


class OneLineOnTwoHosts(harness.TestCase):
    def acquire_at(self, host: str, server: harness.Server) -> tuple[int, dict[str, object]]:
        """Acquires the lock under this host name. Returns the exit code and the JSON output."""
        script = 'hostname "$1"; shift; exec "$@"'
        done = subprocess.run(["unshare", "--uts", "sh", "-c", script, "sh", host, harness.BINARY, "acquire", "nightly",
                               "--request-id", "job-17", "--endpoints", server.address, "-o", "json"],
                              capture_output=True, text=True, timeout=harness.DEADLINE, check=False,
                              env=harness.clean_environment())
        return done.returncode, json.loads(done.stdout)

    def test_the_second_host_is_refused_and_the_first_one_is_reminded(self) -> None:
        server = self.server()
        code, first = self.acquire_at("host-a", server)
        self.assertEqual((code, first["outcome"]), (0, "GRANTED"))
        self.assertNotIn("repeated", first)
        code, other = self.acquire_at("host-b", server)
        self.assertEqual((code, other["outcome"]), (64, "REQUEST_ID_REUSED"))
        harness.wait_until(lambda: server.json("describe", "nightly")["holder"]["held_for_ms"] > 0,
                           "some time has passed")
        code, again = self.acquire_at("host-a", server)
        self.assertEqual((code, again["lease_id"], again["repeated"]), (0, first["lease_id"], True))


if __name__ == "__main__":
    harness.main()
