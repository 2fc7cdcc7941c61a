"""Tests the searches for locks, waits and sessions on one server, over HTTP and with the command line."""

import json

from lib import harness
from lib import inspection
from lib import resp
from lib.inspection import ORDERS, ROWS, SEARCH, SESSIONS, WAITS, pick


class Case(inspection.TestCase):
    def setUp(self):
        super().setUp()
        self.resp_address = f"127.0.0.1:{harness.free_port()}"
        self.service = self.server("--resp", self.resp_address, "--set", "failover_grace=0s")
        self.api = inspection.Client(self, self.service)

    def fill(self):
        """Takes locks whose orders by name, by age and by queue length all differ."""
        self.api.post("/v1/namespaces/create", name="billing")
        self.grants = {name: self.api.acquire(name, namespace=namespace, owner=owner) for namespace, name, owner in (
            ("default", "orders/2", "worker@web-1"), ("billing", "run", "cron@web-1"),
            ("default", "stock/1", "Worker@web-2"), ("default", "orders/1", "worker@web-3"))}
        for namespace, name, owner in (("billing", "run", "w1"), ("default", "stock/1", "w2"),
                                       ("default", "orders/1", "w3"), ("default", "stock/1", "w4"),
                                       ("default", "stock/1", "w5"), ("default", "orders/1", "w6")):
            self.api.enqueue(name, namespace, owner=owner)

    def release(self, name):
        self.assertTrue(self.api.post("/v1/locks/release", resource=name,
                                      lease_id=self.grants[name]["lease_id"])["released"])


class Locks(Case):
    def test_an_empty_service(self):
        for path, key in ROWS.items():
            self.assertEqual(self.api.get(path), {key: [], "next_page_token": ""})
        self.assertEqual(self.api.cli("search"), {"locks": [], "more": False})
        self.assertEqual(self.api.cli("waits"), {"waits": [], "more": False})
        self.assertEqual(self.api.cli("session", "list"), {"sessions": [], "more": False})
        self.assertEqual(self.api.cli("node", "history"), {"changes": []})
        self.assertEqual(self.api.cli("status")["node_alarms"], [])

    def test_orders_with_every_page_size(self):
        self.fill()
        expected = {"NAME": ["run", "orders/1", "orders/2", "stock/1"],
                    "AGE": ["orders/2", "run", "stock/1", "orders/1"],
                    "QUEUE_LENGTH": ["stock/1", "orders/1", "run"]}
        for (order, names), sort in zip(expected.items(), ("name", "age", "queue")):
            for page_size in range(6):
                pages = self.api.pages(SEARCH, order=order, page_size=page_size)
                self.assertEqual([row["name"] for page in pages for row in page["locks"]], names, (order, page_size))
                self.assertEqual(len(pages[0]["locks"]), min(page_size or 100, len(names)))
            self.assertEqual(pick(self.api.post(SEARCH, order=order)["locks"], "name"), names)
            self.assertEqual(pick(self.api.cli("search", "--sort", sort)["locks"], "name"), names)

    def test_filters_in_every_order(self):
        self.fill()
        for fields, words, names in (
                ({"namespace": "billing"}, ("-n", "billing"), {"run"}),
                ({"prefix": "orders/"}, ("orders/",), {"orders/1", "orders/2"}),
                ({"owner": "web-1"}, ("--owner", "web-1"), {"orders/2", "run"}),
                ({"owner": "Worker"}, ("--owner", "Worker"), {"stock/1"}),
                ({"prefix": "orders/", "owner": "web-3"}, ("orders/", "--owner", "web-3"), {"orders/1"}),
                ({"namespace": "billing", "prefix": "orders/"}, ("orders/", "-n", "billing"), set()),
                ({"prefix": "rders"}, ("rders",), set()),
                ({"owner": "w1"}, ("--owner", "w1"), set())):
            with self.subTest(fields):
                self.assertCountEqual(pick(self.api.cli("search", *words)["locks"], "name"), names)
                for order in ORDERS:
                    self.assertCountEqual(self.api.names(order=order, page_size=1, **fields),
                                          names - {"orders/2"} if order == "QUEUE_LENGTH" else names)

    def test_a_row_describes_the_holder(self):
        self.fill()
        grant = self.grants["stock/1"]
        (row,) = self.api.rows(SEARCH, prefix="stock/")
        self.assertEqual(pick([row], "namespace", "state", "queue_length"), [("default", "TAKEN", 3)])
        self.assertEqual(pick([row["holder"]], "owner", "fencing_token", "lease_fp"),
                         [("Worker@web-2", grant["fencing_token"], grant["lease_fp"])])
        self.assertNotIn("process", row["holder"])
        self.assertEqual(pick(self.api.cli("search", "stock/")["locks"], "owner", "fencing_token", "queue_length"),
                         [("Worker@web-2", grant["fencing_token"], 3)])
        self.assertRegex(self.service.run("search", "stock/").out, r"default +stock/1 +TAKEN +3 +Worker@web-2")

    def test_a_prefix_may_be_readable_or_escaped(self):
        name = "User:<b>\u05e9\u05dc\u05d5\u05dd</b>"
        self.api.acquire(name)
        self.api.acquire("user:1")
        for prefix in ("User:", "%55ser:", name[:10]):
            (row,) = self.api.rows(SEARCH, prefix=prefix)
            self.assertEqual(row["name"], name)
            self.assertEqual(row["resource"], self.api.get("/v1/locks/describe", resource=name)["resource"])

    def test_a_hand_over_and_a_restart_keep_the_orders_right(self):
        self.fill()
        self.release("orders/2")
        self.assertEqual(self.api.names(order="AGE"), ["run", "stock/1", "orders/1"])
        self.release("stock/1")
        self.assertEqual(self.api.names(order="AGE"), ["run", "orders/1", "stock/1"])
        self.assertEqual(self.api.names(owner="w2"), ["stock/1"])
        self.service.restart()
        self.assertEqual(self.api.names(order="AGE")[:2], ["run", "orders/1"])

    def test_a_lock_in_delay_is_listed_only_by_name(self):
        self.api.post("/v1/namespaces/set", name="default", policy={"ttl_min": "0.1s", "lock_delay": "60s"})
        self.api.acquire("expires", ttl="0.1s", owner="gone")
        harness.wait_until(lambda: pick(self.api.rows(SEARCH), "state") == ["IN_DELAY"], "the lock-delay")
        self.assertNotIn("holder", self.api.rows(SEARCH)[0])
        self.assertEqual(pick(self.api.cli("search")["locks"], "state", "owner"), [("IN_DELAY", "")])
        for fields in ({"order": "AGE"}, {"order": "QUEUE_LENGTH"}, {"owner": "gone"}):
            self.assertEqual(self.api.names(**fields), [], fields)

    def test_an_election_is_a_lock_whose_holder_has_a_value(self):
        self.api.acquire("plain")
        grant = self.api.post("/v1/elections/campaign", acquire={"resource": "leader"}, value="a:80")["granted"]
        lease = {"resource": "leader", "lease_id": grant["lease_id"]}
        for name in ("plain", "leader"):
            self.api.enqueue(name)
        for value in ("b:80", "", "c:80"):
            self.api.post("/v1/elections/proclaim", **lease, value=value)
            expected = [("leader", value)] if value else []
            for order in ORDERS:
                self.assertEqual(pick(self.api.rows(SEARCH, elections=True, order=order), "name", "value"), expected)
            self.assertEqual(pick(self.api.cli("search", "--elections")["locks"], "name", "value"), expected)
        self.api.post("/v1/elections/resign", **lease)
        self.assertEqual(self.api.names(elections=True), [])

    def test_the_next_page_survives_the_release_of_its_first_lock(self):
        self.grants = {name: self.api.acquire(name) for name in "abcd"}
        tokens = {order: self.api.get(SEARCH, order=order, page_size=1)["next_page_token"] for order in ORDERS[:2]}
        self.release("b")
        self.api.acquire("e")
        for order, token in tokens.items():
            self.assertEqual(pick(self.api.get(SEARCH, order=order, page_token=token)["locks"], "name"), list("cde"))

    def test_one_call_examines_at_most_10000_locks(self):
        connection = resp.Resp(self.resp_address)
        self.addCleanup(connection.close)
        for first in range(0, 10_500, 500):
            connection.raw(b"".join(resp.command("HOLDFAST.ACQUIRE", f"bulk/{number:05}", "TTL", 300_000)
                                    for number in range(first, first + 500)))
            for _ in range(500):
                self.assertIn("GRANTED", connection.reply())
        self.api.acquire("last", owner="needle")
        for order in ORDERS[:2]:
            pages = self.api.pages(SEARCH, order=order, owner="needle")
            self.assertEqual([pick(page["locks"], "name") for page in pages], [[], ["last"]])
        self.assertEqual(len(self.api.pages(SEARCH, prefix="last")), 1)
        self.assertEqual(len(self.api.get(SEARCH)["locks"]), 100)
        self.assertEqual(pick(self.api.cli("search", "--owner", "needle")["locks"], "name"), ["last"])
        for words, count, more in (((), 100, True), (("--limit", "1001"), 1001, True),
                                   (("--limit", "0"), 10_501, False)):
            found = self.api.cli("search", *words)
            self.assertEqual((len(found["locks"]), len(set(pick(found["locks"], "name"))), found["more"]),
                             (count, count, more))


class WaitsAndSessions(Case):
    def test_the_longest_wait_is_first(self):
        self.fill()
        owners = [f"w{number}" for number in range(1, 7)]
        for page_size in (0, 1, 4):
            self.assertEqual([row["waiter"]["owner"] for row in self.api.rows(WAITS, page_size=page_size)], owners)
        self.assertEqual(pick(self.api.rows(WAITS)[:2], "namespace", "name", "holder_owner", "queue_length"),
                         [("billing", "run", "cron@web-1", 1), ("default", "stock/1", "Worker@web-2", 3)])
        self.assertEqual(self.api.names(WAITS, namespace="billing"), ["run"])
        found = self.api.cli("waits", "--limit", "2", "-n", "default")
        self.assertEqual((pick(found["waits"], "owner", "holder"), found["more"]),
                         ([("w2", "Worker@web-2"), ("w3", "worker@web-3")], True))
        self.release("stock/1")
        self.assertEqual(pick(self.api.cli("waits")["waits"], "owner"), owners[:1] + owners[2:])

    def test_a_waiter_without_a_connection_is_detached(self):
        self.api.acquire("a")
        connection = self.api.enqueue("a")
        self.assertFalse(self.api.rows(WAITS)[0]["waiter"]["detached"])
        connection.close()
        harness.wait_until(lambda: self.api.rows(WAITS)[0]["waiter"]["detached"], "the waiter is detached")

    def test_sessions_with_their_locks_and_waits(self):
        self.api.post("/v1/namespaces/create", name="billing")
        first = self.api.open_session(owner="importer@a")
        second = self.api.open_session(owner="exporter@a", namespace="billing")
        self.api.acquire("alone")
        for name in ("z", "y", "x"):
            self.api.acquire(name, session_id=first["session_id"])
        self.api.enqueue("alone", owner="no session")
        self.api.enqueue("alone", owner="on the session", session_id=first["session_id"])

        rows = self.api.rows(SESSIONS, page_size=1)
        fields = ("namespace", "session_fp", "owner", "holds", "waits")
        expected = [("default", first["session_fp"], "importer@a", 3, 1),
                    ("billing", second["session_fp"], "exporter@a", 0, 0)]
        self.assertEqual(pick(rows, *fields), expected)
        self.assertEqual(pick(self.api.cli("session", "list")["sessions"], *fields), expected)
        for wanted in ({"owner": "export"}, {"namespace": "billing"}, {"session_fp": second["session_fp"]},
                       {"session_number": rows[1]["session_number"]}):
            self.assertEqual(pick(self.api.rows(SESSIONS, **wanted), *fields), expected[1:], wanted)
        for wanted in ({"owner": "Export"}, {"agents": True}, {"session_fp": "0" * 12}, {"session_number": 99}):
            self.assertEqual(self.api.rows(SESSIONS, **wanted), [], wanted)
        self.assertEqual(pick(self.api.cli("session", "list", "--owner", "export")["sessions"], *fields), expected[1:])

        number = rows[0]["session_number"]
        self.assertEqual(self.api.names(order="AGE", session_number=number, page_size=1), ["z", "y", "x"])
        self.assertEqual(pick(self.api.cli("search", "--session", first["session_fp"])["locks"], "name"), list("zyx"))
        self.assertEqual([row["waiter"]["owner"] for row in self.api.rows(WAITS, session_number=number)],
                         ["on the session"])

        self.api.post("/v1/sessions/close", session_id=first["session_id"])
        self.assertEqual(pick(self.api.rows(SESSIONS), *fields), expected[1:])
        self.assertEqual(self.api.names(order="AGE", session_number=number), [])
        self.assertIn("no open session",
                      self.api.cli("search", "--session", first["session_fp"], code=64)["error"]["message"])

    def test_no_response_contains_a_lease_session_or_request_id(self):
        session = self.api.open_session(request_id="secret-of-the-open")
        grants = [self.api.acquire("a", request_id="secret-of-a"),
                  self.api.acquire("b", request_id="secret-of-b", session_id=session["session_id"])]
        self.api.open_session()
        self.api.enqueue("a", request_id="secret-of-a-wait", session_id=session["session_id"])
        self.api.enqueue("b", request_id="secret-of-b-wait")
        ids = [session["session_id"], *pick(grants, "lease_id")]

        pages = [page for order in ORDERS for page in self.api.pages(SEARCH, order=order, page_size=1)]
        pages += self.api.pages(WAITS, page_size=1) + self.api.pages(SESSIONS, page_size=1)
        others = [self.api.get(path) for path in ("/v1/whoami", "/v1/activity", "/v1/leader-changes", "/v1/status")]
        others += [self.api.cli(*words) for words in (("search",), ("waits",), ("session", "list"), ("describe", "b"))]
        tokens = b"".join(inspection.decode_base64(page["next_page_token"]) for page in pages)
        seen = json.dumps(pages + others).encode() + tokens
        for fingerprint in (session["session_fp"], *pick(grants, "lease_fp")):
            self.assertIn(fingerprint.encode(), seen)
        for secret in (b"secret-of", *(one.encode() for one in ids), *map(bytes.fromhex, ids)):
            self.assertNotIn(secret, seen)


class BadInput(Case):
    def test_each_invalid_field_is_named(self):
        self.fill()
        token = self.api.get(SEARCH, page_size=1)["next_page_token"]
        common = [("page_size", 1001), ("page_size", -1), ("namespace", "Not Valid"), ("session_number", "x"),
                  *(("page_token", bad) for bad in ("!", "AAAA", token[:-4], token + "AAAA", "_" * 200))]
        for path, own in ((SEARCH, [("order", "SIZE"), ("order", 7), ("owner", "x" * 129), ("prefix", "x" * 4000),
                                    ("prefix", "a\nb"), ("host", "x" * 2000)]),
                          (WAITS, [("host", "x" * 2000)]),
                          (SESSIONS, [("owner", "x" * 129), ("session_fp", "abc"), ("session_fp", "A" * 12),
                                      ("session_fp", "0" * 32)])):
            for field, value in common + own:
                with self.subTest(path=path, field=field, value=value):
                    self.assertEqual(self.api.post(path, 400, **{field: value})["field"], field)
            self.assertEqual(self.api.get(path, 404, namespace="missing")["reason"], "NOT_FOUND")
            self.api.get(path, 400, colour="red")
            self.api.get(path, page_size=1000)
        self.assertEqual(self.api.get(SEARCH, 400, session_number=1)["field"], "order")

    def test_a_token_of_another_search_does_no_harm(self):
        self.fill()
        for _ in range(2):
            self.api.open_session()
        searches = [(SEARCH, {"order": order}) for order in ORDERS] + [(WAITS, {}), (SESSIONS, {})]
        tokens = [self.api.get(path, page_size=1, **fields)["next_page_token"] for path, fields in searches]
        for path, fields in searches:
            for token in tokens:
                response = self.api.request("POST", path, json.dumps(fields | {"page_token": token}), inspection.JSON)
                self.assertIn(response.status, (200, 400), response)
        self.assertEqual(len(self.api.names()), 4)

    def test_the_command_line(self):
        for words in (("search", "--sort", "size"), ("search", "--limit", "-1"), ("search", "--session", "abc"),
                      ("search", "-n", "missing"), ("waits", "-n", "missing"), ("waits", "extra"),
                      ("session", "list", "--owner", "x" * 129), ("step-down", "--reason", "x" * 257),
                      ("search", "--session", self.api.open_session()["session_fp"], "--sort", "name")):
            self.assertEqual(self.service.run(*words).code, 64, words)


if __name__ == "__main__":
    harness.main()
