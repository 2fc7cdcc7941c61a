"""Defines the tests for the contract of docs/guides/guards.md, which every guard must pass."""

import concurrent.futures
import contextlib
import itertools
import threading

from lib import harness
from guard.guard_stores import Refused

REASONS = ("FENCE_MISSING", "FENCE_MALFORMED", "FENCE_OTHER_LOCK", "FENCE_STALE")
LARGEST = 2 ** 53 - 1
KEYS = itertools.count(100)


class Contract:
    """A mixin for a test case that has `put(fence, data)`, `get()` and `crash()`. `put` raises Refused. `put` and `get`
    act on the resource `self.key`, whose lock is `self.lock`."""

    codes = (None,) * len(REASONS)
    rounds = 40

    def setUp(self):
        super().setUp()
        self.threads = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.next_resource()

    def next_resource(self):
        self.key = next(KEYS)
        self.lock = f"items/{self.key}"

    def write(self, token, data):
        self.put(f"{token}@{self.lock}", data)

    @contextlib.contextmanager
    def refused(self, reason, detail=""):
        with self.assertRaisesRegex(Refused, reason) as raised:
            yield
        self.assertIn(detail, str(raised.exception))
        self.assertEqual(raised.exception.code, self.codes[REASONS.index(reason)])

    def assert_stale(self, token, highest, data):
        with self.refused("FENCE_STALE", f"token {token} of {self.lock} is below {highest}"):
            self.write(token, "late")
        self.assertEqual(self.get(), data)

    def assert_refuses(self, reason, *fences):
        """Checks that each fence is refused and leaves neither data nor a token behind."""
        self.write(42, "B")
        for fence in fences:
            with self.subTest(fence=fence), self.refused(reason):
                self.put(fence, "wrong")
        self.assert_stale(41, 42, "B")

    def test_first_equal_and_higher_tokens_are_accepted(self):
        for token, data in (9, "first"), (9, "equal"), (10, "higher"):
            self.write(token, data)
            self.assertEqual(self.get(), data)

    def test_lower_token_changes_nothing(self):
        self.write(41, "A")
        self.write(42, "B")
        for token in 41, 41, 5:
            self.assert_stale(token, 42, "B")

    def test_each_resource_has_its_own_highest(self):
        self.write(42, "B")
        self.next_resource()
        self.write(1, "A")
        self.assertEqual(self.get(), "A")

    def test_both_at_once(self):
        start = threading.Barrier(2, timeout=harness.DEADLINE)

        def race(token):
            start.wait()
            self.write(token, f"by {token}")

        for turn in range(self.rounds):
            self.next_resource()
            if turn % 4 < 2:  # Otherwise they race for the first write.
                self.write(40, "before")
            writes = {token: self.threads.submit(race, token) for token in ((41, 42) if turn % 2 else (42, 41))}
            writes[42].result()
            if writes[41].exception():
                with self.refused("FENCE_STALE"):
                    writes[41].result()
            self.assert_stale(41, 42, "by 42")

    def test_missing(self):
        self.assert_refuses("FENCE_MISSING", "")

    def test_malformed(self):
        tokens = "", "0", "043", "-43", "+43", "43.0", "1e3", "0x43", "43 ", "４３", LARGEST + 1, 2 ** 64 + 43
        self.assert_refuses("FENCE_MALFORMED", "43", "43@", "43@a\tb", "43@" + "x" * 256, "43@" + "é" * 128,
                            *(f"{token}@{self.lock}" for token in tokens))

    def test_other_lock(self):
        others = self.lock.upper(), self.lock[:-1], self.lock + "@x", "*", "x" * 255, "é 🔒", "\u2028a\u0085\u200db"
        self.assert_refuses("FENCE_OTHER_LOCK", "1@other", *(f"43@{lock}" for lock in others))

    def test_largest_token(self):
        self.write(LARGEST - 1, "A")
        self.write(LARGEST, "B")
        self.assert_stale(LARGEST - 1, LARGEST, "B")

    def test_kill_and_restart(self):
        self.write(41, "A")
        self.write(42, "B")
        self.crash()
        self.assert_stale(41, 42, "B")
        self.write(42, "again")
        self.assertEqual(self.get(), "again")
