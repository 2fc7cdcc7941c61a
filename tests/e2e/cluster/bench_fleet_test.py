"""Tests `holdfast bench capacity --fleet` with small fleets, which are too small for the targets of speed."""

import pathlib
import sys
from typing import Any

from lib import harness

# An external generator whose clients never connect. It reports one lost lock at its second mark, after the fault.
LOSING_GENERATOR = """
import sys
held, marks = 0, 0
for line in sys.stdin:
    command, *numbers = line.split()
    if command == "hold":
        held = int(numbers[0])
    marks += command == "mark"
    if command == "report":
        lost = int(marks >= 2)
        print(f"running={held - lost} held={held - lost} stale=0 failed=0 lost={lost} least_left_ms=0", flush=True)
"""


class Fleet(harness.TestCase):
    ON_DISK = True

    def run_fleet(self, *options: str, code: int = 0) -> dict[str, Any]:
        """Returns the trials by their names."""
        answer = harness.run("bench", "capacity", "--work-dir", self.folder, "--rate", "50", "--quiet", "-o", "json",
                             *options, timeout=240)
        self.assertEqual(answer.code, code, answer)
        self.assertEqual(answer.json["passed"], code == 0)
        return {trial["name"]: trial for trial in answer.json["trials"]}

    def test_holders_spread_over_the_nodes_and_holders_and_waiters_survive_a_kill(self) -> None:
        trials = self.run_fleet("--fleet", "100", "--trials", "kill,queue", "--extra-clients", "20")
        self.assertEqual(list(trials), ["ramp", "steady", "kill", "queue"])
        connections = [trials["steady"][f"n{node}_connections"] for node in range(3)]
        self.assertGreater(min(connections), 10)
        self.assertGreaterEqual(sum(connections), 100)
        kill = trials["kill"]
        self.assertEqual((kill["holders"], kill["locks_lost"]), (100, 0))
        self.assertGreater(kill["displaced"], 30)
        self.assertGreater(kill["new_connections"], 30)
        self.assertTrue(0 < kill["least_lease_left_s"] < 21, kill)
        self.assertEqual((trials["queue"]["waiters"], trials["queue"]["order_kept"]), (20, 1))

    def test_a_lost_lock_fails_its_trial(self) -> None:
        generator = pathlib.Path(self.folder, "generator")
        generator.write_text(f"#!{sys.executable}\n{LOSING_GENERATOR}", encoding="utf-8")
        generator.chmod(0o700)
        trials = self.run_fleet("--fleet", "10", "--generator", str(generator), "--balancer", code=1)
        self.assertEqual(trials["steady"]["shortcomings"], [])
        self.assertEqual(trials["kill"]["shortcomings"], ["holders lost their locks"])
        self.assertEqual((trials["kill"]["holders"], trials["kill"]["locks_lost"]), (9, 1))

    def test_invalid_options_are_named(self) -> None:
        for options, text in ((("--fleet", "0"), "fleet"), (("--balancer",), "fleet"),
                              (("--fleet", "1", "--trials", "flood"), "no trial flood"),
                              (("--fleet", "1", "--etcd-peer"), "generator")):
            with self.subTest(options):
                answer = harness.run("bench", "capacity", *options)
                self.assertEqual(answer.code, 64, answer)
                self.assertIn(text, answer.err)


if __name__ == "__main__":
    harness.main()
