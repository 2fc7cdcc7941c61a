"""Defines the tests for the contract of docs/guides/guards.md, which every guard must pass."""

import concurrent.futures
import contextlib
import hashlib
import itertools
import re
import threading

from lib import harness
from lib.large_tokens import BOUNDARIES, LARGEST
from guard.guard_stores import Refused

REASONS = ("FENCE_MISSING", "FENCE_MALFORMED", "FENCE_OTHER_LOCK", "FENCE_STALE")
KEYS = itertools.count(100)


def escaped(key):
    """Returns the escaped name of a key whose slashes and dots need no escapes."""
    return re.sub(rb"[^a-z0-9/._:-]", lambda byte: b"%%%02x" % byte[0][0], key.encode()).decode()


def digest(key):
    return "sha256:" + hashlib.sha256(key.encode()).hexdigest()


class Refusals:
    """A mixin that checks refusals. `codes` has the store's code for each of the reasons."""

    codes = (None,) * len(REASONS)

    @contextlib.contextmanager
    def refused(self, reason, detail=""):
        with self.assertRaisesRegex(Refused, reason) as raised:
            yield
        self.assertIn(detail, str(raised.exception))
        self.assertEqual(raised.exception.code, self.codes[REASONS.index(reason)])


class Contract(Refusals):
    """A mixin for a test case that has `put(fence, data)`, `get()` and `crash()`. `put` raises Refused. `put` and `get`
    act on the resource `self.key`, whose lock is `self.lock`. `store_released(*fences)` gives that resource the data
    "old", and stores the fences as release 98848d7 did."""

    rounds = 40

    def setUp(self):
        super().setUp()
        self.threads = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.next_resource()

    def next_resource(self, suffix=""):
        self.key = next(KEYS)
        self.value = f"{self.key}{suffix}"
        self.lock = f"items/{self.value}"

    def write(self, token, data):
        self.put(f"{token}@{self.lock}", data)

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

    def assert_one_lock(self, highest, *names):
        """Checks that the names share the highest token, and that each of them can raise it."""
        for token, name in enumerate(names, highest):
            for other in names:
                with self.refused("FENCE_STALE", f"is below {max(highest, token - 1)}"):
                    self.put(f"{max(highest, token - 1) - 1}@{other}", "late")
            self.put(f"{token}@{name}", f"by {token}")
            self.assertEqual(self.get(), f"by {token}")
        for name in names:
            with self.refused("FENCE_STALE"):
                self.put(f"{token - 1}@{name}", "late")
            self.put(f"{token}@{name}", "equal")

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

    def test_large_tokens(self):
        self.write(9, "before a restore")
        for token in BOUNDARIES:
            self.write(token - 1, "A")
            self.write(token, "B")
            for lower in token - 1, 9:
                self.assert_stale(lower, token, "B")
        self.write(LARGEST, "equal")

    def test_kill_and_restart(self):
        self.write(41, "A")
        self.write(42, "B")
        self.crash()
        self.assert_stale(41, 42, "B")
        self.write(42, "again")
        self.assertEqual(self.get(), "again")

    def test_spellings_are_one_lock(self):
        for suffix in "J-1", " Я🔒@'", "%", "%4g%4":
            for first in str, escaped:
                self.next_resource(suffix)
                self.put(f"42@{first(self.lock)}", "first")
                upper_case = re.sub("%..", lambda escape: escape[0].upper(), escaped(self.lock))
                self.assert_one_lock(42, self.lock, escaped(self.lock), "%69" + upper_case[1:])

    def test_names_are_decoded_once_and_keep_their_case(self):
        self.next_resource("A")
        start = self.lock[:-1]
        self.assert_refuses("FENCE_OTHER_LOCK", *(f"43@{start}{end}" for end in (
            "a", "%61", "%2541", "%4", "%", "%41%00", "%41%0a", "%41%20", "%ff")))

    def test_both_spellings_at_once(self):
        start = threading.Barrier(2, timeout=harness.DEADLINE)

        def race(token, name):
            start.wait()
            with contextlib.suppress(*([Refused] if token == 41 else [])):
                self.put(f"{token}@{name}", f"by {token}")

        for turn in range(self.rounds):
            self.next_resource("A")
            names = (self.lock, escaped(self.lock))[::1 if turn % 2 else -1]
            if turn % 4 < 2:  # Otherwise they race for the first write.
                self.write(40, "before")
            list(self.threads.map(race, (41, 42), names))
            self.assert_stale(41, 42, "by 42")

    def test_released_fence_counts_for_both_spellings(self):
        for stored in str, escaped:
            self.next_resource("Aé")
            self.store_released(f"42@{stored(self.lock)}")
            self.assert_one_lock(42, self.lock, escaped(self.lock))

    def test_released_fence_with_a_literal_escape_stays_valid(self):
        self.next_resource("%41")
        self.store_released(f"42@{self.lock}")
        self.assert_stale(41, 42, "old")
        self.write(42, "equal")
        self.write(43, "higher")
        self.assert_stale(42, 43, "higher")

    def test_long_names(self):
        for suffix, form in ("я" * 120, str), ("я" * 507, digest), ("🔒" * 253, digest):
            self.next_resource(suffix)
            self.put(f"42@{form(self.lock)}", "first")
            self.assert_one_lock(42, form(self.lock), form(self.lock))
            with self.refused("FENCE_OTHER_LOCK"):
                self.put(f"50@{form(self.lock + 'x')}", "wrong")


class FirstFenceContract(Contract):
    """The contract of the guards that learn their lock from the first fence. `stored()` returns the stored fence."""

    def test_stored_name_keeps_its_spelling_for_released_writers(self):
        for stored, other in (str, escaped), (escaped, str):
            self.next_resource("A")
            self.store_released(f"9@{stored(self.lock)}")
            self.put(f"10@{other(self.lock)}", "B")
            self.assertEqual(self.stored(), f"10@{stored(self.lock)}")


class PatternContract(Contract):
    """The contract of the guards that derive the lock from a row or a path. After `use_escaped_pattern()`, the pattern
    of the resources is %49tems/{id}."""

    def test_digest_form_shares_the_token(self):
        for suffix in "", "Aé", "%41", "%" * 60:
            self.next_resource(suffix)
            self.put(f"42@{digest(self.lock)}", "first")
            self.assert_one_lock(42, digest(self.lock), escaped(self.lock), self.lock)

    def test_value_is_not_decoded(self):
        self.next_resource("A")
        self.write(50, "of A")
        other_lock, self.value = self.lock, f"{self.key}%41"
        self.lock = f"items/{self.value}"
        with self.refused("FENCE_OTHER_LOCK"):
            self.put(f"60@{other_lock}", "wrong")
        self.put(f"42@{escaped(self.lock)}", "first")
        self.assert_one_lock(42, escaped(self.lock), self.lock)

    def test_key_with_a_control_character(self):
        self.next_resource("\t")
        self.put(f"42@{escaped(self.lock)}", "first")
        self.crash()
        for name in escaped(self.lock), digest(self.lock):
            with self.refused("FENCE_STALE"):
                self.put(f"41@{name}", "late")

    def test_largest_token_survives_a_crash(self):
        self.write(LARGEST, "B")
        self.crash()
        self.assert_stale(LARGEST - 1, LARGEST, "B")

    def test_highest_released_spelling_counts(self):
        for tokens in (42, 7, 8), (7, 42, 8), (7, 8, 42):
            self.next_resource("J")
            names = self.lock, self.lock[:-1] + "%4a", self.lock[:-1] + "%4A"
            self.store_released(*(f"{token}@{name}" for token, name in zip(tokens, names)))
            self.assert_one_lock(42, *names, digest(self.lock))

    def test_released_fence_with_a_literal_escape_counts_for_its_key(self):
        self.next_resource("%41")
        self.store_released(f"42@{self.lock}")
        self.assert_one_lock(42, escaped(self.lock), digest(self.lock), self.lock)

    def test_escaped_pattern(self):
        self.use_escaped_pattern()
        self.next_resource("A")
        self.store_released(f"42@%49tems/{self.value}")
        key = f"Items/{self.value}"
        self.assert_one_lock(42, f"%49tems/{self.value}", key, escaped(key), digest(key))

    def test_escaped_pattern_with_an_escaped_value(self):
        self.use_escaped_pattern()
        self.next_resource("%41")
        verbatim = f"%49tems/{self.value}"
        self.store_released(f"42@{verbatim}")
        with self.refused("FENCE_STALE"):
            self.put(f"41@{verbatim}", "late")
        self.put(f"42@{verbatim}", "equal")
        self.assert_one_lock(42, verbatim, escaped(f"Items/{self.value}"))
