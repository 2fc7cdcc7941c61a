"""Tests the search for words in names, holders and waiters, and what a break says about its effect and its reason."""

import unicodedata

from lib import harness
from lib import inspection
from lib.inspection import ORDERS, SEARCH, SESSIONS, WAITS, pick

EXPORT = "Tenants/acme/nightly-export"


class Words(inspection.TestCase):
    def setUp(self):
        super().setUp()
        self.api = inspection.Client(self, self.server(*self.identities(
            root='role = "admin"', limited='allow = [{ prefix = "stock/", verbs = "look" }]')), "root")

    def fill(self):
        self.api.acquire(EXPORT, owner="Exporter-1")
        self.api.acquire("stock/100%", owner="importer")
        for name, owner in ((EXPORT, "first"), (EXPORT, "My-Job-42"), ("stock/100%", "my-job-7")):
            self.api.enqueue(name, owner=owner)

    def test_names_holders_and_waiters_in_any_case(self):
        self.fill()
        stock = "stock/100%25"
        for words, expected in (("NIGHTLY", {EXPORT}), ("tenants/", {EXPORT}), ("%54enants", {EXPORT}),
                                ("100%", {stock}), (stock, {stock}), ("exporter-1", {EXPORT}), ("my-job-42", {EXPORT}),
                                ("MY-JOB", {EXPORT, stock}), (" job  acme porter ", {EXPORT}), (" ", {EXPORT, stock}),
                                ("54", set()), ("acme importer", set()), ("first job-42", set())):
            with self.subTest(words):
                for order in ORDERS:
                    self.assertCountEqual(self.api.names(contains=words, order=order, page_size=1), expected)

    def test_a_row_names_the_waiter_that_matches(self):
        self.fill()
        self.assertEqual(self.api.rows(SEARCH, contains="job-42")[0]["match"]["waiter"]["owner"], "My-Job-42")
        self.assertEqual(pick(self.api.rows(SEARCH, contains="acme"), "match"), [{}])
        self.assertEqual(pick(self.api.cli("search", "--contains", "JOB")["locks"], "owner", "matching_waiter"),
                         [("Exporter-1", "My-Job-42"), ("importer", "my-job-7")])
        self.assertNotIn("matching_waiter", self.api.cli("search")["locks"][0])

    def test_waits_and_sessions(self):
        self.fill()
        for words, owners in (("JOB", ["My-Job-42", "my-job-7"]), ("acme EXPORTER", ["first", "My-Job-42"])):
            self.assertEqual(pick(pick(self.api.rows(WAITS, contains=words), "waiter"), "owner"), owners)
        for owner in ("Worker@web-1", "cron@web-1"):
            self.api.open_session(owner=owner)
        self.assertEqual(pick(self.api.rows(SESSIONS, contains="WEB worker"), "owner"), ["Worker@web-1"])

    def test_other_filters_and_rights_still_apply(self):
        self.fill()
        self.assertEqual(self.api.names(contains="job", owner="Exporter"), [EXPORT])
        self.assertEqual(self.api.names(contains="job", owner="exporter"), [])
        limited = inspection.Client(self, self.api.server, "limited")
        for path in (SEARCH, WAITS):
            self.assertEqual(limited.names(path, contains="job"), ["stock/100%25"])

    def test_every_script_that_has_cases(self):
        # The old version of Unicode keeps the list the same with every version of Python.
        letters = [letter for letter in map(chr, range(0x80, 0x20000))
                   if unicodedata.ucd_3_2_0.category(letter) in ("Lu", "Ll", "Lt")
                   and len(letter.casefold()) == 1 and letter.casefold() != letter]
        self.assertGreater(len(letters), 600)
        pairs = [("Stra\u00dfe", "STRASSE"), ("\u0130stanbul", "istanbul")]
        for start in range(0, len(letters), 200):
            name = "".join(letters[start:start + 200])
            pairs.append((name, name.casefold()))
        for name, words in pairs:
            self.api.acquire(name)
            self.assertEqual(self.api.names(contains=words), [name])

    def test_bad_input(self):
        for words, cause in (("a b c d e f g h i", "more than 8 words"), ("a" * 1025, "contains"),
                             ("a\tb", "contains")):
            for path in (SEARCH, WAITS, SESSIONS):
                self.assertIn(cause, self.api.get(path, status=400, contains=words)["detail"])


class Break(inspection.TestCase):
    def test_the_next_owner_and_the_reason_at_a_standby(self):
        etcd = self.etcd()
        for name in ("n0", "n1"):
            node = inspection.Client(self, self.node(name, etcd))
            node.wait_no_alarms()
        self.assertEqual((node.get("/v1/activity")["node"], node.get("/v1/whoami")["audit_log"]), ("n1", True))
        claim = {"holdfast.break_reason": "written by the holder"}
        node.acquire("a", ttl="200s", metadata=claim)
        node.enqueue("a", owner="hasty", wait="100s")
        self.assertEqual(node.cli("break", "a", "--reason", "why", "--dry-run")["next_owner"], "")
        self.assertNotIn("break_reason", node.cli("describe", "a")["holder"])

        node.enqueue("a", owner="patient")
        self.assertEqual(node.cli("break", "a", "--reason", "it hangs")["next_owner"], "patient")
        for holder in (node.cli("describe", "a")["holder"], node.get("/v1/locks/describe", resource="a")["holder"]):
            self.assertEqual((holder["break_reason"], holder["metadata"]), ("it hangs", claim))


if __name__ == "__main__":
    harness.main()
