"""Tests that a job that has run once stays done when its domain moves, in a trial with the default settings."""

import signal

from lib import harness, machines

JOB = ("lock", "schema", "-n", "eu.jobs", "--once", "v42", "--remember", "365d", "--wait", "30s")
YEAR_MS = 365 * 86_400_000


class MovedRuns(harness.TestCase):
    def setUp(self):
        super().setUp()
        trial = harness.Background(["cluster", "up", self.path("trial"), "--regions", "frankfurt,virginia"])
        self.addCleanup(trial.close)
        self.addCleanup(trial.wait)
        self.addCleanup(trial.send, signal.SIGINT)
        trial.wait_line(lambda line: "TOKEN" in line, "the regions", machines.DEADLINE)

    def cli(self, *words, code=0):
        answer = harness.run(*harness.with_options(words, "--profile", self.path("trial/admin")), timeout=60)
        self.assertEqual(answer.code, code, answer)
        return answer

    def job_runs(self):
        return "ran" in self.cli(*JOB, "--", "echo", "ran").out

    def test_a_finished_job_stays_done_until_it_is_forgotten(self):
        self.cli("namespace", "create", "eu.jobs")
        self.assertEqual([self.job_runs(), self.job_runs()], [True, False])
        [before] = self.cli("runs", "list", "-n", "eu.jobs", "-o", "json").json["runs"]

        plan = self.cli("region", "move", "eu", "--to", "virginia", "--dry-run", "-o", "json").json
        self.assertEqual(plan["message"],
                         "the move from frankfurt to virginia ends 0 locks, and takes along 1 record of a run")
        self.assertEqual([row["runs"] for row in plan["namespaces"]], [1])
        self.cli("region", "move", "eu", "--to", "virginia")
        self.assertFalse(self.job_runs())
        [after] = self.cli("runs", "list", "-n", "eu.jobs", "-o", "json").json["runs"]
        self.assertTrue(YEAR_MS - 120_000 < after.pop("remaining_ms") < YEAR_MS, after)
        del before["remaining_ms"]
        self.assertEqual(after, before)

        self.cli("runs", "forget", "schema", "v42", "-n", "eu.jobs")
        self.cli("region", "move", "eu", "--to", "frankfurt")
        self.assertEqual([self.job_runs(), self.job_runs()], [True, False])


if __name__ == "__main__":
    machines.main()
