"""Tests the HTTP API of `holdfast-orders` on the embedded store. Each response is checked against the OpenAPI file."""

import collections
import json
import re
import subprocess
from urllib.parse import quote

from lib import harness
from orders import orders_openapi as openapi
from lib.orders import order
from orders.orders_openapi import NO_ID, at_once, basket, line


class Documents(openapi.TestCase):
    def test_the_routes_are_those_of_the_file(self):
        routes = re.findall(r'{"([A-Z]+)",\s+"(/[^"]*)",\s+For::\w+,\s+\w+(?:,\s+"([^"]*)")?',
                            openapi.source("src/orders/api/api.cc"))
        routes += [("GET", "/healthz", ""), ("GET", "/readyz", "")]  # These precede authentication.
        self.assertEqual({(method, path): set(query.split()) for method, path, query in routes},
                         {route: {one["name"] for one in operation["parameters"] if one["in"] == "query"}
                          for route, operation in openapi.OPERATIONS.items()})

    def test_the_check_refuses_what_the_file_does_not_say(self):
        row = {"at": "2030-01-01T00:00:00Z", "service": "s", "by": "b"}
        openapi.validate(row, openapi.SCHEMAS["AuditRow"])
        for wrong in ({"more": 1}, {"at": "today"}, {"state": "LOST"}, {"attempts": [{}]}):
            self.assertRaises(AssertionError, openapi.validate, row | wrong, openapi.SCHEMAS["AuditRow"])

    def test_every_operation_of_the_file_succeeds(self):
        api, mirror = self.serve("--events", self.path("events")), self.follow()
        api.restart("--events", mirror.url + "/unused")  # This registers a destination that can be dropped.
        api.restart()
        self.receive("typo", 1)
        receipt = self.receive("rope", 9)
        self.commit("/v1/items/rope/adjustments", {"quantity": -1})
        self.commit("/v1/items/rope/counts", {"quantity": 7})
        sold = self.commit("/v1/orders", order("rope"), key="cart")
        kept, dropped = (self.commit("/v1/reservations", order("rope")) for _ in range(2))
        for path in ("orders?customer=c-1", f"orders/{sold}", f"reservations/{kept}", "items", "items/rope",
                     "operations?idempotency_key=cart", f"operations/{sold}", "ledger", "books", "status",
                     "lists/attention", "lists/operations", "lists/events", "lists/reservations"):
            self.assert_read("/v1/" + path)
        for path in ("/", "/metrics", "/healthz", "/readyz"):
            self.assert_read(path)
        for path, body in ((f"orders/{sold}/refunds", {"amount": 1}), ("items/typo/remove", None),
                           ("destinations/file/resume", {"reason": "r"}),
                           ("destinations/webhook/drop", {"reason": "r"}),
                           (f"orders/{sold}/cancel", None), (f"reservations/{kept}/extend", {"hold_seconds": 60}),
                           (f"reservations/{kept}/change", {"reference": "r"}), (f"reservations/{kept}/confirm", {}),
                           (f"orders/{kept}/returns", {"restock": True}),
                           (f"reservations/{dropped}/release", {"note": "n"}), ("reconcile", {"limit": 5}),
                           (f"operations/{sold}/resolve", {"action": "go_on", "reason": "r"}),
                           (f"events/{sold}/resend", {"reason": "r"}), ("events/replay", {"reason": "r"}),
                           ("backup", {"folder": self.path("copy")}), ("expiry/resume", {"reason": "r"}),
                           ("demote", {"reason": "r"})):
            self.assert_reply(api.post("/v1/" + path, body))
        event = {"id": receipt + "/1", "aggregatetype": "stock", "aggregateid": receipt, "type": "receive", "seq": 1,
                 "region": "local", "schema_version": 1, "payload": self.assert_read("/v1/ledger/" + receipt)}
        self.assert_reply(mirror.post("/v1/events", event), result="applied")
        self.assertEqual({one["operationId"] for one in openapi.OPERATIONS.values()}, api.succeeded | mirror.succeeded)

    def test_the_example_prints_what_its_comments_say(self):
        block = re.search(r"```sh\n(.*?)```", openapi.source("docs/reference/orders-api.md"), re.DOTALL)[1]
        block = block.replace("http://127.0.0.1:7450", self.serve().url)
        self.assertEqual({self.api.url}, set(re.findall(r"https?://[\w.:-]+", block)))
        comment = re.compile(r" +# (.*)")
        done = subprocess.run(["sh", "-ec", comment.sub("; echo ====", block)], env=self.environment(), text=True,
                              capture_output=True, timeout=harness.DEADLINE, check=True)
        self.assertTrue(comment.findall(block))
        for wanted, printed in zip(comment.findall(block), done.stdout.split("====")[:-1], strict=True):
            self.assertIn(wanted, printed)


class WithRope(openapi.TestCase):
    def setUp(self):
        super().setUp()
        self.serve("--poll-interval", "50ms")
        self.receive("rope", 100, currency="EUR")

    def tearDown(self):
        self.assert_read("/v1/books", balanced=True, drift=0, flaws=[])

    def ended(self, operation):
        path = "/v1/operations/" + operation
        harness.wait_until(lambda: self.assert_read(path)["state"] in ("COMMITTED", "FAILED"), "it has ended")
        return self.assert_read(path)


class Keys(WithRope):
    def test_repeats_get_the_same_bytes_also_after_a_kill(self):
        sold = self.commit("/v1/orders", order("rope"))
        kept, dropped = (self.commit("/v1/reservations", order("rope")) for _ in range(2))
        requests = [("/v1/orders", order("rope", note="für \"Zoë\"\n"), "buy"),
                    ("/v1/orders", order("rope", 200), "big"),
                    ("/v1/reservations", order("rope"), "reserve"), (f"/v1/orders/{sold}/cancel", None, "cancel"),
                    (f"/v1/reservations/{kept}/confirm", None, "confirm"),
                    (f"/v1/reservations/{dropped}/release", None, "release"),
                    ("/v1/items/rope/receipts", {"quantity": 500, "shards": 2}, "receive"),
                    ("/v1/items/rope/adjustments", {"quantity": -1}, "adjust")]

        def answers(replayed):
            replies = [self.api.post(*request) for request in requests]
            self.assertEqual({replayed}, {reply.headers["Idempotent-Replayed"] for reply in replies})
            return [(reply.status, reply.headers["Location"], reply.text) for reply in replies]

        first = answers(None)
        self.assertEqual([201, 422, 201, 200, 200, 200, 201, 201], [answer[0] for answer in first])
        self.receive("rope", 1, shards=4)  # as new requests, "big" would now succeed and "receive" would not
        books = self.assert_read("/v1/books")
        self.assertEqual(first, answers("true"))
        self.api.restart()
        self.assertEqual(first, answers("true"))
        self.assertEqual(len(requests), self.api.metric("replays_total", layer="record"))
        self.assertEqual(books, self.assert_read("/v1/books"))

    def test_requests_are_compared_by_what_they_say(self):
        first = self.commit("/v1/orders", order("rope"), key="k")
        spelled = json.dumps(order("rope", currency="eur"), indent=3, sort_keys=True).replace("rope", r"\u0072ope")
        self.assertEqual(first, self.commit("/v1/orders", spelled.encode(), key='"k"'))
        self.assertEqual(first, self.commit("/v1/orders", order("rope", 1.0, charges=[], metadata={}), key="k"))
        for path, body in (("/v1/orders", order("rope", 2)), ("/v1/orders", order("rope", note="n")),
                           ("/v1/orders", order("unknown")), ("/v1/reservations", order("rope"))):
            self.assert_reply(self.api.post(path, body, "k"), 422, reason="KEY_REUSED", operation=first, state=None)
        self.assertEqual(4, self.api.metric("mismatches_total", of="key"))
        self.assert_read("/v1/items/rope", available=99)

    def test_parameters_are_not_part_of_a_key(self):
        first = self.commit("/v1/orders", order("rope"), key='"k";try=1')
        for key in ("k", '"k"', '"k";try=2', '"k"; try=3;by="a;b"', '"k", "k"'):
            self.assertEqual(first, self.commit("/v1/orders", order("rope"), key=key), key)
            self.assert_read("/v1/operations?idempotency_key=" + quote(key), operation=first, idempotency_key="k")
        for key in ("k;try=2", '"k;try=3"'):
            self.assertNotEqual(first, self.commit("/v1/orders", order("rope"), key=key))
        self.assert_read("/v1/items/rope", sold=3)

    def test_one_key_from_many_callers_sells_once(self):
        replies = at_once(lambda: self.api.post("/v1/orders", order("rope"), "k"), 16)
        self.assertLessEqual({reply.status for reply in replies}, {201, 409})
        self.assertEqual(1, len({reply.text for reply in replies if reply.status == 201}))
        self.assert_read("/v1/items/rope", sold=1)

    def test_202_ends_without_the_caller(self):
        self.api.restart("--faults", "in-progress=100%", "--retry-timeout", "20ms")
        reply = self.api.post("/v1/orders", order("rope"), "k")
        operation = self.assert_reply(reply, 202, kind="buy")["operation"]
        self.assertEqual(1, self.api.metric("unknown_outcomes_total"))
        evidence = harness.wait_until(lambda: self.assert_read(reply.headers["Location"])["evidence"], "evidence")
        self.assertIn("in_progress", [attempt["answer"] for attempt in evidence[0]["attempts"]])
        self.api.restart("--reconcile-after", "1ms")
        self.assert_has(self.ended(operation), state="COMMITTED")
        self.assertEqual(operation, self.commit("/v1/orders", order("rope"), key="k"))
        self.assert_read("/v1/items/rope", sold=1)

    def test_409_while_it_is_pending_and_422_when_it_is_too_late(self):
        key, operation = self.leave_pending(1)[0]
        reply = self.api.post("/v1/orders", order("rope"), key)
        self.assert_reply(reply, 409, reason="STILL_RUNNING", operation=operation)
        self.assert_read(reply.headers["Location"], state="PENDING", idempotency_key=key)
        self.api.restart("--reconcile-after", "1ms", "--give-up-after", "2ms")
        self.assertEqual(["PENDING", "RECONCILING", "FAILED"], [at["state"] for at in self.ended(operation)["history"]])
        self.assert_reply(self.api.post("/v1/orders", order("rope"), key), 422, reason="TOO_LATE", state="FAILED")
        self.assert_reply(self.api.get("/v1/orders/" + operation), 404)

    def test_504_is_resolved_by_a_retry_with_the_same_key(self):
        self.api.restart("--faults", "drop=100%", "--retry-timeout", "20ms")
        self.assert_reply(self.api.post("/v1/orders", order("rope"), "k"), 504, reason="UNKNOWN_OUTCOME", state=None)
        self.assert_reply(self.api.get("/v1/items/rope"), 503)
        self.assert_read("/healthz")
        self.assertIn("\nholdfast_orders_store_up 0\n", self.api.get("/metrics").text)
        self.api.restart("--faults", "drop-after=100%", "--retry-timeout", "20ms")
        self.assert_reply(self.api.post("/v1/orders", order("rope"), "k"), 504)
        self.api.restart("--reconcile-after", "1ms")
        self.commit("/v1/orders", order("rope"), key="k")
        self.assert_read("/v1/items/rope", sold=1)


class Orders(WithRope):
    def test_an_order_and_its_cancellation(self):
        trace = f"00-{'a' * 32}-{'b' * 16}-01"
        reply = self.api.post("/v1/orders", basket(line(), line(quantity=2), line(unit_price=100)),
                              headers={"traceparent": trace})
        created = self.assert_read(reply.headers["Location"], state="SOLD", total=850, id=reply.json["operation"])
        self.assertEqual([(3, 250), (1, 100)], [(one["quantity"], one["unit_price"]) for one in created["lines"]])
        sold = created["id"]
        self.assert_read("/v1/operations/" + sold, traceparent=trace, result=self.assert_read("/v1/ledger/" + sold))
        self.assert_has(self.assert_reply(self.api.post(f"/v1/orders/{sold}/cancel"))["order"], state="BACK", seq=2)
        self.assert_reply(self.api.post(f"/v1/orders/{sold}/cancel"), 422, reason="WRONG_STATE")
        self.assertEqual([{"receivable": 850, "sales": -850}, {"receivable": -850, "sales": 850}],
                         [{one["account"]: one["amount"] for one in entry["postings"]}
                          for entry in self.assert_read("/v1/ledger?order=" + sold)["entries"]])
        self.assert_read("/v1/items/rope", available=100, sold=4, returned=4)

    def test_what_the_stock_does_not_cover_takes_nothing(self):
        self.receive("tent", 1)
        for path, body in (("/v1/orders", basket(line(), line("tent"), line("tent", unit_price=1))),
                           ("/v1/reservations", order("tent", 2)), ("/v1/items/tent/adjustments", {"quantity": -2})):
            self.assert_reply(self.api.post(path, body), 422, reason="OUT_OF_STOCK", item="tent", state="FAILED")
        self.assert_read("/v1/books", failed=3, entries=2, orders=0)

    def test_reservations_are_confirmed_released_or_expire(self):
        forgotten = self.commit("/v1/reservations", order("rope", 7, hold_seconds=1))
        kept, dropped = (self.commit("/v1/reservations", order("rope", units)) for units in (2, 3))
        harness.wait_until(lambda: self.assert_read("/v1/reservations/" + forgotten)["state"] == "BACK", "expiry")
        self.assert_has(self.assert_read("/v1/ledger?order=" + forgotten)["entries"][1], kind="expire", principal="")
        self.assert_read("/v1/items/rope", available=95, reserved=5)
        self.assertIn("expires", self.assert_read("/v1/reservations/" + kept, state="HELD"))
        self.assert_reply(self.api.post(f"/v1/orders/{kept}/cancel"), 422, reason="WRONG_STATE")
        self.assert_reply(self.api.post(f"/v1/reservations/{kept}/confirm"))
        self.assert_reply(self.api.post(f"/v1/reservations/{dropped}/release"), postings=[])
        for path in (f"{kept}/release", f"{dropped}/confirm", f"{forgotten}/release"):
            self.assert_reply(self.api.post("/v1/reservations/" + path), 422, reason="WRONG_STATE")
        for action, body in (("confirm", None), ("extend", {"hold_seconds": 9}), ("change", {"lines": [line()]})):
            self.assert_reply(self.api.post(f"/v1/reservations/{forgotten}/{action}", body), 422, reason="EXPIRED")
        self.assert_read("/v1/orders/" + kept, state="SOLD", expires=None)
        self.assert_read("/v1/items/rope", available=98, reserved=0, sold=2)

    def test_a_late_confirmation_fails_before_the_reconciler_has_looked(self):
        self.api.kill()
        self.serve("--poll-interval", "1h", "--hold", "1ms")
        held, _ = (self.commit("/v1/reservations", order("rope")) for _ in range(2))
        harness.wait_until(lambda: self.api.post("/v1/reconcile", {"dry_run": True}).json["count"] == 2, "both due")
        self.assert_reply(self.api.post(f"/v1/reservations/{held}/confirm"), 422, reason="EXPIRED")
        self.assert_reply(self.api.post("/v1/reconcile", {}), count=2)
        self.assert_read("/v1/items/rope", available=100)

    def test_pages_have_everything_once(self):
        receipt = self.receive("tent", 9, shards=5)
        sold = [self.commit("/v1/orders", order("tent")) for _ in range(7)]
        self.commit("/v1/orders", order("rope", customer="c-10"))
        listed = list(self.pages("/v1/orders?customer=c-1&", "orders"))
        self.assertCountEqual(sold, [one["id"] for one in listed])
        self.assertEqual(sorted(listed, key=lambda one: one["created"], reverse=True), listed)
        self.assertCountEqual(["rope", "tent"], [one["item"] for one in self.pages("/v1/items?", "items")])
        self.assertEqual(10, len(list(self.pages("/v1/ledger?", "entries"))))
        self.assertCountEqual([receipt, *sold],
                              [one["operation"] for one in self.pages("/v1/ledger?item=tent&", "entries")])

    def test_the_last_units_of_all_shards_are_sold(self):
        self.receive("ticket", 24, shards=8)
        self.assertEqual([3] * 8, [shard["available"] for shard in self.assert_read("/v1/items/ticket")["shards"]])
        replies = at_once(lambda: self.api.post("/v1/orders", order("ticket", 2)), 24)
        self.assertEqual({(201, None): 12, (422, "OUT_OF_STOCK"): 12},
                         collections.Counter((reply.status, reply.json.get("reason")) for reply in replies))
        self.assertEqual([3] * 8, [shard["sold"] for shard in self.assert_read("/v1/items/ticket")["shards"]])

    def test_units_of_too_many_shards_are_gathered(self):
        for item in "ab":
            self.receive(item, 64, shards=64)
        sold = self.commit("/v1/orders", basket(line("a", 64), line("b", 64)))
        self.assertIn("gather", [entry["kind"] for entry in self.assert_read("/v1/ledger")["entries"]])
        self.assert_reply(self.api.post(f"/v1/orders/{sold}/cancel"))
        for item in "ab":
            self.assert_read("/v1/items/" + item, received=64, sold=64, returned=64, available=64)


BAD_BODIES = {
    "/v1/orders": {
        "body": [b"{", b"[]", b"null", b"{} {}", b"a=1", b'{"note": "\xe4"}', "{}".encode("utf-16"), b"[" * 5000],
        "customer": [b'{"customer": "a", "customer": "b"}',
                     *(order("rope", customer=name) for name in ("", " c", "c ", "a\nb", "\0", "ä" * 65, 17))],
        "currency": [{}, *(order("rope", currency=code) for code in ("USD", "EURO", "€", "", 978))],
        "lines": [basket(), basket(*[line()] * 65), order("rope", lines=line())],
        "lines[0]": [basket("rope")],
        "lines[0].quantity": [order("rope", units) for units in (0, -1, 1.5, "1", True, None, 10**9 + 1, 10**30)],
        "lines[0].unit_price": [basket(line("rope", 2, price)) for price in (-1, 19.99, 19.0, "19", 2**52, 2**64)],
        "lines[0].price": [basket(line(price=1))],
        "lines[1].item": [basket(line(), line(item)) for item in ("unknown", "Rope", "")],
        "lines[1].quantity": [basket(line(quantity=10**9), line())],
        "lines[1].currency": [basket(line(), line(currency="USD"))],
        "note": [order("rope", note="n" * 257)],
        "reference": [order("rope", reference=text) for text in ("r" * 257, 17)],
        "metadata": [order("rope", metadata=data)
                     for data in ([], {"": "v"}, {"k" * 41: "v"}, {str(key): "v" for key in range(21)})],
        "metadata.k": [order("rope", metadata={"k": value}) for value in (1, None, {}, "v" * 257)],
        "charges": [order("rope", charges=[{"type": "fee", "name": str(name), "amount": 1} for name in range(17)])],
        "charges[0].type": [order("rope", charges=[{"type": "tip", "amount": 1}])],
        "charges[0].amount": [order("rope", charges=[{"type": "tax", "amount": amount}]) for amount in (-1, 4.9, None)],
        "charges[1].name": [order("rope", charges=[{"type": "tax", "amount": 1}] * 2)],
        "hold_seconds": [order("rope", hold_seconds=5)]},
    f"/v1/orders/{NO_ID}/cancel": {"lines": [{"lines": []}], "charges": [{"charges": []}],
                                   "lines[0].quantity": [{"lines": [{"item": "rope"}]}],
                                   "restock": [{"restock": False}]},
    f"/v1/orders/{NO_ID}/returns": {"restock": [None, {"restock": "yes"}]},
    f"/v1/reservations/{NO_ID}/confirm": {"lines": [{"lines": []}]},
    f"/v1/reservations/{NO_ID}/extend": {"hold_seconds": [None, {"hold_seconds": 0}]},
    f"/v1/reservations/{NO_ID}/change": {"body": [None, {"note": "n"}], "lines": [{"lines": []}],
                                         "lines[0].unit_price": [{"lines": [{"item": "rope", "quantity": 1}]}]},
    "/v1/items/rope/counts": {"quantity": [None, {"quantity": -1}], "shards": [{"quantity": 1, "shards": 1}]},
    "/v1/events/replay": {"reason": [{}], "since": [{"since": "today", "reason": "r"}],
                          "page": [{"page": "2", "reason": "r"}]},
    "/v1/backup": {"folder": [{}, {"folder": "copy"}]},
    "/v1/expiry/resume": {"reason": [{}]},
    "/v1/demote": {"reason": [{"reason": " "}]},
    "/v1/reservations": {"hold_seconds": [order("rope", hold_seconds=time) for time in (0, "5m", 30 * 86400 + 1)]},
    "/v1/items/rope/receipts": {"quantity": [None, {"quantity": 0}, {"quantity": -1}],
                                "currency": [{"quantity": 1, "currency": "USD"}],
                                "shards": [{"quantity": 1, "shards": count} for count in (0, 1, 65)]},
    "/v1/items/rope/adjustments": {"quantity": [{"quantity": 0}, {"quantity": -10**9 - 1}]},
    "/v1/items/unknown/adjustments": {"sku": [{"quantity": 1}]},
    **{f"/v1/items/{sku}/receipts": {"sku": [{"quantity": 1}]} for sku in ("50%", "%ff", "%00", "%20a", "a" * 129)},
    "/v1/orders?dry_run=true": {"query": [order("rope")]},
    "/v1/reconcile": {"limit": [{"limit": 0}], "dry_run": [{"dry_run": "yes"}]},
    f"/v1/operations/{NO_ID}/resolve": {"action": [{"action": "commit", "reason": "r"}],
                                        "reason": [{"action": "fail"}]},
}


class Input(WithRope):
    def test_bad_requests_name_their_field_and_store_nothing(self):
        self.receive("rope", 2, shards=2)
        books = self.assert_read("/v1/books")
        cases = [(400, field, path, body, {})
                 for path, fields in BAD_BODIES.items() for field, bodies in fields.items() for body in bodies]
        cases += [(400, "Idempotency-Key", "/v1/orders", order("rope"), {"Idempotency-Key": key})
                  for key in (None, "", '""', "k" * 256, "ä")]
        cases += [(415, "Content-Type", "/v1/orders", order("rope"), {"Content-Type": media})
                  for media in (None, "text/plain", "application/x-www-form-urlencoded")]
        cases += [(413, "body", "/v1/orders", b" " * (256 * 1024 + 1), {}), (405, "method", "/v1/items", {}, {}),
                  (404, "id", f"/v1/orders/{NO_ID}/cancel", None, {}), (404, "id", "/v1/orders/7/cancel", None, {}),
                  (404, "path", "/v1/items/a/b/receipts", {"quantity": 1}, {})]
        for status, field, path, body, headers in cases:
            with self.subTest(path=path, body=str(body)[:200], headers=headers):
                self.assert_reply(self.api.post(path, body, "k", headers), status, field=field)
        self.assertEqual(books, self.assert_read("/v1/books"))
        self.commit("/v1/orders", order("rope"), key="k")

    def test_bad_reads(self):
        for path, field in (("orders?customer=", "customer"), ("orders?customer=c&item=rope", "item"),
                            ("orders?sort=up", "sort"), ("orders?since=2030-02-30", "since"), ("orders?page=2", "page"),
                            ("ledger?until=2030-01-01T00:00:00", "until"),
                            (f"ledger?order={NO_ID}&sort=newest", "order"),
                            ("ledger?since=2030-01-02&until=2030-01-01", "until"),
                            ("operations", "idempotency_key"), ("items?limit=0", "limit"),
                            ("items?limit=1001", "limit"), ("items?limit=1&limit=2", "limit"), ("items?page=2", "page"),
                            ("ledger?order=7", "order"), ("ledger?sku=rope", "query"), ("ledger?item=", "item")):
            with self.subTest(path):
                self.assert_reply(self.api.get("/v1/" + path), 400, field=field)
        for path in ("items/tent", f"orders/{NO_ID}", f"ledger/{NO_ID}", f"operations/{NO_ID}", "lists/all",
                     "operations?idempotency_key=k"):
            self.assert_reply(self.api.get("/v1/" + path), 404, reason="NOT_FOUND")

    def test_odd_names_stay_as_they_are(self):
        names = ["rope/0", "rope#0", "Rope", "a b+c", "100%", "%2F", "?&=", '"\\', "<b>", "..", "0", "receipts",
                 "\u00e9", "e\u0301", "縄🪢", "ä" * 64]
        for name in names:
            with self.subTest(name):
                self.receive(name, 3, shards=2)
                sold = self.commit("/v1/orders", order(name, customer=name))
                self.assert_read("/v1/items/" + quote(name, safe=""), item=name, available=2)
                listed = self.assert_read("/v1/orders?customer=" + quote(name))["orders"]
                self.assertEqual([(sold, name)], [(one["id"], one["customer"]) for one in listed])
        self.assertCountEqual(["rope", *names], [one["item"] for one in self.assert_read("/v1/items")["items"]])
        for key in ("k" * 255, "a b+c&d=%", 'a"b\\', "expire/1"):
            sold = self.commit("/v1/orders", order("rope"), key=key)
            self.assert_read("/v1/operations?idempotency_key=" + quote(key), operation=sold, idempotency_key=key)

    def test_a_new_item_has_no_invisible_characters(self):
        for name, code in (("\ufeffrope", "U+FEFF"), ("rope\u00a0", "U+00A0"), ("ro\u200bpe", "U+200B")):
            for route in ("receipts", "counts"):
                reply = self.api.post(f"/v1/items/{quote(name)}/{route}", {"quantity": 1})
                self.assertIn(code, self.assert_reply(reply, 400, field="sku")["detail"])
        for name in ("5\u00a0m", "\U0001f469\u200d\U0001f680"):
            self.receive(name, 1)
        self.commit("/v1/orders", order("rope", customer="\ufeffc-1"))

    def test_a_new_currency_is_in_iso_4217_or_in_the_settings(self):
        for path in ("coin/receipts", "coin/counts", "rope/counts"):
            reply = self.api.post("/v1/items/" + path, {"quantity": 1, "currency": "BTC"})
            self.assertIn("--currencies", self.assert_reply(reply, 400, field="currency")["detail"])
        self.api.restart("--currencies", "ETH,btc")
        self.receive("coin", 1, currency="BTC")
        self.api.restart()  # An existing item keeps its currency without the setting.
        self.receive("coin", 1, currency="BTC")
        self.commit("/v1/items/coin/counts", {"quantity": 3, "currency": "BTC"})
        self.commit("/v1/orders", order("coin", 3, currency="BTC"))

    def test_values_at_their_limits(self):
        self.receive("sand", 10**9, note="n" * 256)
        self.commit("/v1/reservations", basket(line("sand", 10**9, 0)) | {"hold_seconds": 30 * 86400})
        self.commit("/v1/orders", basket(*(line(unit_price=price, currency="eur") for price in range(64))))
        self.commit("/v1/orders", json.dumps(basket(line(unit_price=2**53 - 1))).encode().ljust(256 * 1024))
        self.assertIn({"account": "receivable", "currency": "EUR", "balance": str(2**53 - 1 + sum(range(64)))},
                      self.assert_read("/v1/books")["accounts"])


if __name__ == "__main__":
    harness.main()
