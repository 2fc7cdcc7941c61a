"""Tests that a failing or hanging end-to-end test says what went wrong."""

import subprocess
import sys

from lib import harness

HANGING = """
import signal
from lib import harness

class Hanging(harness.TestCase):
    def test_that_hangs(self):
        assert 0 < signal.alarm(0) < 900, "the alarm is set"
        signal.raise_signal(signal.SIGALRM)

harness.main()
"""


class Failures(harness.TestCase):
    def test_long_lists_are_compared_up_to_their_first_difference(self):
        replies = [[0, 16, 15]] * 1000 + [[1, 16, 0]] * 1000
        self.assertEqual(replies, list(replies))
        with self.assertRaisesRegex(AssertionError, r"^item 1000 of 2000 is \[1, 16, 0\], and not \[0, 16, 15\]$"):
            self.assertEqual(replies, [[0, 16, 15]] * 2000)
        with self.assertRaisesRegex(AssertionError, "2000 != 1999"):
            self.assertEqual(replies, replies[:-1])

    def test_a_hanging_test_prints_where_it_is(self):
        done = subprocess.run([sys.executable, "-c", HANGING, harness.BINARY], text=True, capture_output=True,
                              timeout=harness.DEADLINE, check=True)
        self.assertIn("line 8 in test_that_hangs", done.stderr)


if __name__ == "__main__":
    harness.main()
