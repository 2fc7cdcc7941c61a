"""Tests `holdfast quota wait`, at a real server and through an agent."""

import signal
import time

from lib import harness


class AtServer(harness.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.holdfast = self.server()
        self.quota("create slow --mode central --rate 1/h --decision-timeout 20s")
        self.quota("create leased --rate 500/s --burst 500 --regions eu")
        self.quota("create hourly --limit 5/h --decision-timeout 20s")
        self.target = ["--endpoints", self.holdfast.address]

    def quota(self, line: str) -> dict:
        return self.holdfast.json("quota", *line.split())

    def words(self, line: str) -> list[str]:
        return ["quota", "wait", *line.split(), *self.target, "--json"]

    def start(self, line: str) -> harness.Background:
        command = harness.Background(self.words(line))
        self.addCleanup(command.close)
        return command

    def test_workers_sleep_until_their_turns(self) -> None:
        self.quota("create api --per-key --rate 2/s --burst 1 --decision-timeout 20s")
        begun = time.monotonic()
        answers = [worker.wait() for worker in [self.start("api partner") for _ in range(4)]]
        self.assertEqual([answer.code for answer in answers], [0] * 4, answers)
        self.assertGreaterEqual(time.monotonic() - begun, 1.5)

    def test_a_turn_that_is_too_far_away_costs_nothing(self) -> None:
        self.assertEqual(harness.run(*self.words("slow")).json["waited_ms"], 0)
        refused = harness.run(*self.words("slow --wait 10m"))
        self.assertEqual((refused.code, refused.json["reason"]), (75, "EMPTY"))
        self.assertEqual(self.quota("get slow")["debt_milli"], 0)

    def test_a_signal_ends_the_sleep(self) -> None:
        self.quota("take slow")
        worker = self.start("slow")
        harness.wait_until(lambda: self.quota("get slow")["debt_milli"] > 0, "a reserved turn")
        worker.send(signal.SIGINT)
        answer = worker.wait()
        self.assertEqual((answer.code, answer.json["outcome"]), (75, "CANCELLED"))
        self.assertIn("stays spent", answer.json["note"])
        self.assertGreater(self.quota("get slow")["debt_milli"], 0)

    def test_only_a_token_bucket_that_is_not_leased_has_turns(self) -> None:
        for line, contains in (("leased", "--mode central"), ("hourly", "--rate"), ("slow --wait 25h", "wait")):
            with self.subTest(line):
                self.assert_error(harness.run(*self.words(line)), 64, contains=contains)


class ThroughAgent(AtServer):
    def setUp(self) -> None:
        super().setUp()
        address = f"127.0.0.1:{harness.free_port()}"
        agent = harness.Daemon(self.path("agent.log"))
        self.addCleanup(agent.kill)
        agent.launch([harness.BINARY, "agent", "--region", "eu", *self.target, "--grpc", address,
                      "--http", f"127.0.0.1:{harness.free_port()}"], "agent is ready")
        self.target = ["--agent", "--endpoints", address]
        harness.wait_until(lambda: harness.run("quota", "take", "leased", *self.target).code == 0, "a lease")


if __name__ == "__main__":
    harness.main()
