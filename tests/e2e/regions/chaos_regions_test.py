"""Tests regions that are cut off under load, also in one direction only, and tests that the checker finds violations.
`./dev chaos regions` runs all fault classes, for longer."""

import unittest

from lib import harness
from regions.chaos_regions import ADVISORY, FENCED, Grant, run, violations


class ChaosOfRegions(unittest.TestCase):
    def test_regions_that_are_cut_off_or_frozen_break_nothing(self):
        result = run(seconds=0, seed=19, only=["cut_off", "frozen"])
        self.assertFalse(result["violations"], "\n".join(result["violations"]))
        self.assertEqual([1, 1, 1, 1], list(result["faults"].values()), result)

    def test_the_check_finds_tokens_that_repeat_or_fall_and_two_holders(self):
        def rules(namespace, *grants):
            found = violations([Grant(namespace, "r", token, at, at + 1, at + 5, "n") for token, at in grants])
            return [text.partition(":")[0] for text in found]
        self.assertEqual([], rules(ADVISORY, (1, 0), (2, 10)))
        self.assertEqual([], rules(FENCED, (1, 0), (2, 2)))
        self.assertEqual(["I1"], rules(ADVISORY, (1, 0), (2, 2)))
        self.assertEqual(["I2"], rules(FENCED, (1, 0), (1, 10)))
        self.assertEqual(["I13"], rules(FENCED, (2, 0), (1, 10)))


if __name__ == "__main__":
    harness.main()
