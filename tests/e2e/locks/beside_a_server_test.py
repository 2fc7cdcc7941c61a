"""Tests the tools for a data directory, both while the server writes to it and after the server has stopped."""

from lib import ageing
from lib import harness


class BesideAServer(harness.TestCase):
    def test_a_log_that_is_being_written_is_not_called_damaged(self) -> None:
        holdfast = self.server("--set", "segment_bytes=64KiB", "--set", "snapshot_bytes=1MiB")
        load = self.background(holdfast, "bench", "locks", "--warm-up", "10ms", "--duration", "8s", "--quiet")
        checks = 0
        while load.process.poll() is None and checks < 120:
            for subcommand in ("verify", "inspect"):
                answer = harness.run("journal", subcommand, holdfast.data_dir, "-o", "json",
                                     *(["--from", "1", "--to", "2"] if subcommand == "inspect" else []))
                summary = (answer.json if subcommand == "verify"
                           else harness.json.loads(answer.out.splitlines()[-1])["summary"])
                self.assertIs(summary["sound"], True, summary)
                self.assertEqual(answer.code, 0, answer)
            checks += 1
        self.assertGreater(checks, 5)

    def test_a_backup_knows_the_tokens_that_it_has_granted(self) -> None:
        holdfast = self.server(*ageing.SETTINGS)
        ageing.age(holdfast)
        for number in range(5):
            token = int(holdfast.json("acquire", f"a/{number}")["fencing_token"])
        backup = self.path("backup")
        summary = harness.run("backup", holdfast.data_dir, backup, "-o", "json")
        self.assertEqual(summary.code, 0, summary)
        holdfast.stop()
        preview = harness.run("restore", backup, self.path("new"), "--dry-run", "-o", "json")
        self.assertEqual(preview.code, 0, preview)
        self.assertEqual(int(preview.json["contents"]["last_token"]), token)


if __name__ == "__main__":
    harness.main()
