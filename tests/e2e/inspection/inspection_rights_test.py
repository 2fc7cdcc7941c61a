"""Tests that searches, activity and `whoami` show each identity what it may read, and nothing else."""

import json

from lib import harness
from lib import inspection
from lib.inspection import ORDERS, ROWS, SEARCH, SESSIONS, WAITS, pick

IDENTITIES = {
    "root": 'role = "admin"',
    "reader": 'role = "reader"',
    "team": 'namespaces = ["ours", "not-created"]',
    "app": 'allow = [{ prefix = "app/", verbs = "lock" }, { prefix = "app/1", verbs = "lock" }, '
           '{ prefix = "stock/", verbs = "look" }]',
    "narrow": 'role = "reader"\nnamespaces = ["ours"]\nallow = [{ prefix = "app/", verbs = "lock" }]',
}
# In the order of their grants. Locks that an identity may not read lie between the others in every order.
LOCKS = [("ours", "app/1"), ("theirs", "app/classified"), ("ours", "hidden/1"), ("ours", "app/2"),
         ("theirs", "hidden/2"), ("ours", "stock/1"), ("ours", "vault")]
VISIBLE = {
    "root": LOCKS,
    "reader": LOCKS,
    "team": [lock for lock in LOCKS if lock[0] == "ours"],
    "app": [lock for lock in LOCKS if lock[1].startswith(("app/", "stock/"))],
    "narrow": [("ours", "app/1"), ("ours", "app/2")],
}
LOCK_SEARCHES = [(SEARCH, {"order": order}) for order in ORDERS] + [(WAITS, {})]


class Case(inspection.TestCase):
    def setUp(self):
        super().setUp()
        self.service = self.server(*self.identities(**IDENTITIES), "--audit-log", self.path("audit"))
        self.clients = {name: inspection.Client(self, self.service, name) for name in IDENTITIES}
        self.root = self.clients["root"]
        for namespace in ("ours", "theirs"):
            self.root.post("/v1/namespaces/create", name=namespace)


class Searches(Case):
    def fill(self):
        for namespace, name in LOCKS:
            self.root.acquire(name, namespace=namespace)
            self.root.enqueue(name, namespace)

    def test_rows_and_page_tokens_name_only_what_the_caller_may_read(self):
        self.fill()
        for identity, visible in VISIBLE.items():
            hidden = {word for lock in LOCKS for word in lock} - {word for lock in visible for word in lock}
            for path, fields in LOCK_SEARCHES:
                with self.subTest(identity=identity, path=path, **fields):
                    pages = self.clients[identity].pages(path, page_size=1, **fields)
                    rows = [row for page in pages for row in page[ROWS[path]]]
                    self.assertCountEqual(pick(rows, "namespace", "name"), visible)
                    seen = json.dumps(pages).encode() + b"".join(
                        inspection.decode_base64(page["next_page_token"]) for page in pages)
                    self.assertEqual([word for word in hidden if word.encode() in seen], [])
            for command, key in (("search", "locks"), ("waits", "waits")):
                self.assertCountEqual(pick(self.clients[identity].cli(command)[key], "namespace", "name"), visible)

    def test_a_page_token_does_not_point_at_a_hidden_lock(self):
        """Such a token would contain that lock's fencing token or the length of its queue."""
        self.fill()
        for path, fields in LOCK_SEARCHES:
            with self.subTest(path=path, **fields):
                token = self.clients["narrow"].get(path, page_size=1, **fields)["next_page_token"]
                target = self.root.get(path, page_size=1, page_token=token, **fields)[ROWS[path]]
                self.assertIn(pick(target, "namespace", "name")[0], VISIBLE["narrow"])

    def test_a_prefix_or_the_token_of_another_caller_does_not_widen_a_search(self):
        self.fill()
        narrow = self.clients["narrow"]
        for prefix, names in (("a", ["app/1", "app/2"]), ("app/2", ["app/2"]), ("hidden/", []), ("v", [])):
            for order in ORDERS:
                self.assertCountEqual(narrow.names(prefix=prefix, order=order), names, (prefix, order))
        for path, fields in LOCK_SEARCHES:
            for token in pick(self.root.pages(path, page_size=1, **fields), "next_page_token"):
                rows = narrow.get(path, page_token=token, **fields)[ROWS[path]]
                self.assertLessEqual(set(pick(rows, "namespace", "name")), set(VISIBLE["narrow"]))

    def test_a_forbidden_namespace_is_denied_whether_or_not_it_exists(self):
        for path in ROWS:
            for namespace in ("theirs", "missing"):
                self.assertEqual(self.clients["team"].get(path, 403, namespace=namespace)["field"], "namespace")
            self.clients["team"].get(path, 404, namespace="not-created")
        self.clients["team"].cli("search", "-n", "theirs", code=77)
        lines = harness.wait_audit(self.path("audit"), lambda line: line["kind"] == "denied", "the denials", 7)
        self.assertEqual(set(pick(lines, "principal", "verb")),
                         {("team", verb) for verb in ("SearchLocks", "ListWaits", "ListSessions")})

    def test_an_allow_list_limits_the_sessions_to_those_of_the_caller(self):
        opened = {owner: self.clients[identity].open_session(namespace=namespace, owner=owner)
                  for identity, namespace, owner in (("root", "ours", "a"), ("root", "theirs", "b"),
                                                     ("app", "theirs", "c"), ("team", "ours", "d"))}
        for identity, owners in (("root", "abcd"), ("reader", "abcd"), ("team", "ad"), ("app", "c"), ("narrow", "")):
            self.assertEqual(pick(self.clients[identity].rows(SESSIONS, page_size=1), "owner"), list(owners), identity)

        for name in ("app/1", "vault"):
            self.root.acquire(name, namespace="ours", session_id=opened["a"]["session_id"])
        number = self.root.rows(SESSIONS, owner="a")[0]["session_number"]
        for fields in ({"session_number": number}, {"session_fp": opened["a"]["session_fp"]}):
            self.assertEqual(self.clients["app"].rows(SESSIONS, **fields), [])
        self.assertEqual(self.clients["app"].names(order="AGE", session_number=number), ["app/1"])


class Identity(Case):
    def test_whoami(self):
        self.assertEqual(self.root.get("/v1/whoami"),
                         {"principal": "root", "role": "ADMIN", "namespaces": [], "allow": [], "audit_log": True})
        self.assertEqual(self.clients["narrow"].get("/v1/whoami"),
                         {"principal": "narrow", "role": "READER", "namespaces": ["ours"],
                          "allow": [{"prefix": "app/", "may_lock": False}], "audit_log": True})
        app = self.clients["app"].cli("whoami")
        self.assertEqual(pick([app], "principal", "role", "all_namespaces", "all_names"),
                         [("app", "user", True, False)])
        self.assertEqual(pick(app["allow"], "prefix", "may_lock"), [("app/", True), ("app/1", True), ("stock/", False)])
        self.assertIn(("rights", "root has the role admin and may acquire locks in this namespace"),
                      pick(self.root.cli("doctor")["checks"], "check", "found"))

    def test_every_path_needs_an_identity(self):
        for identity in (None, "unknown"):
            for path in (*ROWS, "/v1/whoami", "/v1/activity", "/v1/leader-changes"):
                inspection.Client(self, self.service, identity).get(path, 401)


class Activity(Case):
    def test_counters(self):
        self.root.post("/v1/namespaces/set", name="default", policy={"ttl_min": "0.1s"})
        before = self.root.get("/v1/activity")
        self.root.acquire("a")
        self.root.enqueue("a")
        self.root.acquire("b", ttl="0.1s")
        harness.wait_until(lambda: self.root.get("/v1/activity")["expiries"] == "1", "the expiry")
        after = self.root.get("/v1/activity")
        self.assertEqual(pick([before, after], "grants", "waits"), [("0", "0"), ("2", "1")])
        self.assertGreaterEqual(int(after["commands"]), int(before["commands"]) + 3)
        self.assertEqual(len(after["latency_counts"]), len(after["latency_bounds_seconds"]) + 1)
        self.assertGreaterEqual(sum(map(int, after["latency_counts"])), sum(map(int, before["latency_counts"])) + 2)
        self.assertEqual(after["throttled"], [])

    def test_throttled_tenants_by_cause_and_by_who_asks(self):
        team, app = self.clients["team"], self.clients["app"]
        self.root.post("/v1/namespaces/set", name="ours",
                       policy={"holds_per_tenant": 1, "sessions_per_tenant": 0, "waiters_per_resource": 1})
        self.root.cli("quota", "create", "app/pool", "--mode", "central", "--limit", "1/month", "-n", "theirs")
        team.acquire("app/1", namespace="ours")
        self.root.enqueue("app/1", "ours")
        # A lock that is merely held is not a limit.
        self.assertEqual(self.root.post("/v1/locks/acquire", namespace="ours", resource="app/1")["refused"]["code"],
                         "HELD")
        for _ in range(20):
            team.post("/v1/locks/acquire", namespace="ours", resource="app/2")
        team.post("/v1/sessions/open", namespace="ours")
        app.post("/v1/locks/acquire", namespace="ours", resource="app/1", wait="1s")
        for _ in range(3):
            app.post("/v1/quota/take", namespace="theirs", prices=[{"pool": "app/pool"}])

        def throttled(identity):
            return pick(self.clients[identity].get("/v1/activity")["throttled"], "namespace", "principal", "cause")
        everything = [("ours", "team", "TENANT_LIMIT"), ("ours", "team", "SESSION_LIMIT"),
                      ("ours", "app", "QUEUE_FULL"), ("theirs", "app", "RATE_LIMIT")]
        harness.wait_until(lambda: len(throttled("root")) == 4, lambda: f"four rows in {throttled('root')}")
        self.assertEqual(throttled("root")[0], everything[0])
        for identity, rows in (("root", everything), ("reader", everything), ("team", everything[:3]),
                               ("app", everything[2:]), ("narrow", [])):
            self.assertCountEqual(throttled(identity), rows, identity)
        self.assertEqual(self.root.get("/v1/quota/central/describe", namespace="theirs", pool="app/pool")["decisions"],
                         {"paid": "1", "empty": "2", "key_limit": "0", "invalid": "0"})


class Reasons(Case):
    POOLS = (("/v1/quota/set", "SET_POOL", {"limit": {"rate": 100_000, "burst": 100_000}, "regions": [{"name": "a"}]}),
             ("/v1/quota/central/set", "SET_CENTRAL_POOL", {"tokens": 1000, "period_seconds": 1, "burst": 1000}))

    def test_the_reason_for_a_change_of_a_pool_precedes_its_command(self):
        reason = "<b>sale</b> \u05e9\u05dc\u05d5\u05dd".ljust(252, ".")  # 256 bytes
        expected = []
        for path, verb, spec in self.POOLS:
            request = {"namespace": "ours", "pool": verb.lower(), "spec": spec}
            self.assertEqual(self.root.post(path, 400, **request, reason=reason + ".")["field"], "reason")
            self.clients["team"].post(path, 403, **request, reason="not permitted")
            self.assertTrue(self.root.post(path, **request)["accepted"])
            self.assertTrue(self.root.post(path, **request, reason=reason)["accepted"])
            expected += [(kind, verb, "root", "ours", verb.lower(), text)
                         for kind, text in (("command", None), ("reason", reason), ("command", None))]
        self.root.post("/v1/quota/central/set-plans", 400, namespace="ours", pool="set_central_pool", reason=reason,
                       changes=[{"key": "a-customer"}])
        expected += [(kind, "SET_KEY_PLANS", "root", "ours", "set_central_pool", text)
                     for kind, text in (("reason", reason), ("command", None))]
        self.service.stop()
        lines = [{"reason": None} | line for line in harness.audit_lines(self.path("audit"))
                 if line.get("verb") in ("SET_POOL", "SET_CENTRAL_POOL", "SET_KEY_PLANS")]
        self.assertNotIn("a-customer", str(lines))
        self.assertEqual(pick(lines, "kind", "verb", "principal", "namespace", "resource", "reason"), expected)


if __name__ == "__main__":
    harness.main()
