"""Tests `holdfast-orders --store dynamodb`. Each request and response is checked against botocore's service model."""

import concurrent.futures
import json
import pathlib
import re
import threading
import uuid

from lib import dynamodb_model
from lib import harness
from lib import orders

REPOSITORY = pathlib.Path(orders.REPOSITORY)
TABLES = ("operations", "stock", "orders", "ledger", "events", "audit")
TRANSACT = "TransactWriteItems"
TRACEPARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
# With these settings the store gets only the requests that the test causes, even on a slow machine.
QUIET_SETTINGS = {"store_timeout": "25s", "retry_timeout": "25s", "reconcile_after": "10m", "poll_interval": "10m"}


class Checker(harness.TestCase):
    def test_objects_to_wrong_requests(self):
        self.assertEqual([], dynamodb_model.request_faults("Scan", {"TableName": "abc", "Limit": 1}))
        self.assertEqual(["Scan: TableName is required"], dynamodb_model.request_faults("Scan", {}))
        self.assertEqual(["unknown operation Skim"], dynamodb_model.request_faults("Skim", {}))
        for wrong, fault in (({"limit": 1}, "unknown member"), ({"Limit": "1"}, "no integer"),
                             ({"Limit": True}, "no integer"), ({"Limit": 0}, "range"), ({"Select": "ALL"}, "enum"),
                             ({"IndexName": "x" * 256}, "range"), ({"IndexName": "abc d"}, "pattern"),
                             ({"AttributesToGet": []}, "range"), ({"AttributesToGet": [None]}, "no string"),
                             ({"ExclusiveStartKey": {"pk": {"N": 1}}}, "no string"),
                             ({"ExclusiveStartKey": {"pk": {"B": "?"}}}, "base64"),
                             ({"ExclusiveStartKey": {"pk": {}}}, "one type")):
            with self.subTest(wrong):
                self.assertIn(fault, str(dynamodb_model.request_faults("Scan", {"TableName": "abc"} | wrong)))

    def test_objects_to_wrong_responses(self):
        cancelled = {"__type": "x#TransactionCanceledException", "CancellationReasons": [{"Code": "None"}]}
        self.assertEqual([], dynamodb_model.response_faults(TRANSACT, 400, cancelled))
        for *wrong, fault in ((TRANSACT, 200, {"ConsumedCapacity": {}}, "no list"), (TRANSACT, 400, {}, "no error"),
                              (TRANSACT, 400, cancelled | {"CancellationReasons": [{"code": ""}]}, "unknown member"),
                              (TRANSACT, 500, cancelled, "status"), ("GetItem", 400, cancelled, "no error")):
            with self.subTest(wrong):
                self.assertIn(fault, str(dynamodb_model.response_faults(*wrong)))

    def test_objects_to_wrong_signatures(self):
        def faults(more, body=b"{}"):
            headers = dynamodb_model.signed_headers(1, "Scan", b"{}") | more
            return dynamodb_model.signature_faults(headers, body, lambda key: "any")

        self.assertEqual([], faults({}))
        self.assertEqual(["wrong signature of any"], faults({}, b"{ }"))
        self.assertEqual(["wrong signature of any"], faults({"x-amz-target": "other"}))
        self.assertEqual(["x-amz-security-token is not signed"], faults({"x-amz-security-token": "t"}))
        self.assertEqual(["no signature of version 4"], faults({"authorization": "Basic YTpi"}))

    def test_the_proxy_notes_what_is_wrong(self):
        proxy = dynamodb_model.checked_store(self, secret_of=lambda key: "other")
        with self.assertRaisesRegex(AssertionError, "ValidationException"):
            dynamodb_model.call(proxy, "ListTables", Limit=0)
        self.assertEqual(["ListTables.Limit: 0 is out of range", "wrong signature of any",
                          "'ValidationException' is no error of ListTables"], proxy.faults)
        proxy.faults.clear()


class OnDynamoDb(orders.TestCase):
    def setUp(self):
        super().setUp()
        self.proxy = dynamodb_model.checked_store(self)
        self.store = self.proxy.store
        self.options = ("--store", "dynamodb", "--endpoint", self.proxy.url)
        self.first_setup = self.tool("setup", *self.options, "--store-timeout", "25s")

    def serve(self, **settings):
        flags = (f"--{name.replace('_', '-')}={value}" for name, value in (QUIET_SETTINGS | settings).items())
        return self.service("serve", *self.options, *flags)

    def stocked_service(self, units=5, **settings):
        """Starts a service that has `units` of rope in stock."""
        service = self.serve(**settings)
        self.commit(service, "/v1/items/rope/receipts", {"quantity": units})
        return service

    def commit(self, service, path="/v1/orders", body=None, **more):
        """Commits an operation, by default an order for one rope, and returns its id."""
        reply = service.post(path, orders.order("rope") if body is None else body, **more)
        self.assertIn(reply.status, (200, 201), reply)
        return reply.json["operation"]

    def crowd(self, *services):
        """Places 24 orders, 6 at a time."""
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            list(pool.map(lambda n: self.commit(services[n % len(services)], key=f"crowd-{n}"), range(24)))

    def fault(self, rule):
        self.store.admin("POST", "faults", {"rule": rule})

    def records(self, table):
        return {item["pk"]["S"]: item for item in dynamodb_model.call(self.store, "Scan", TableName=table)["Items"]}

    def put(self, table, item):
        dynamodb_model.call(self.store, "PutItem", TableName=table, Item=item)

    def assert_sold(self, service, units):
        books = service.get("/v1/books").json
        self.assertEqual((True, 0, units, units),
                         (books["balanced"], books["pending"], books["orders"], books["items"][0]["sold"]), books)


class Requests(OnDynamoDb):
    def test_setup_twice(self):
        for created, answer in ((True, self.first_setup), (False, self.tool("setup", *self.options))):
            self.assertCountEqual([{"table": f"holdfast-{name}", "created": created} for name in TABLES],
                                  answer["tables"])
            self.assertEqual([{"table": "holdfast-movements", "created": created}], answer["index_tables"])
        self.assertEqual(1, len(self.proxy.seen("UpdateTimeToLive")))

    def test_the_template_is_what_setup_sends(self):
        sent = {}
        for exchange in self.proxy.seen("CreateTable") + self.proxy.seen("UpdateTimeToLive"):
            sent.setdefault(exchange.request["TableName"], {}).update(exchange.request)
        self.proxy.exchanges.clear()
        resources = self.tool("setup", "--cloudformation", *self.options)["Resources"].values()
        self.assertCountEqual(sent.values(), [resource["Properties"] for resource in resources])
        self.assertEqual({"AWS::DynamoDB::Table"}, {resource["Type"] for resource in resources})
        self.assertEqual([], self.proxy.exchanges)

    def test_all_kinds_of_operations_and_all_that_the_adapter_sends(self):
        service = self.stocked_service(10, events=self.path("events"), poll_interval="300ms")
        self.commit(service, "/v1/reservations", orders.order("rope", hold_seconds=1))
        self.commit(service, "/v1/items/rope/adjustments", {"quantity": -1, "note": 'naß "#pk" \\ :v0 🪢'})
        sold = self.commit(service)
        self.commit(service, f"/v1/orders/{sold}/cancel", {})
        for end in ("confirm", "release"):
            self.commit(service, f"/v1/reservations/{self.commit(service, '/v1/reservations')}/{end}", {})
        held = self.commit(service, "/v1/reservations", orders.order("rope", 2, metadata={"long": "x" * 256}))
        self.commit(service, f"/v1/reservations/{held}/extend", {"hold_seconds": 1000})
        self.commit(service, f"/v1/reservations/{held}/change", {"lines": orders.order("rope", 3)["lines"]})
        self.commit(service, f"/v1/reservations/{held}/confirm", {})
        self.commit(service, f"/v1/orders/{held}/returns", {"restock": False})
        self.commit(service, "/v1/items/rope/counts", {"quantity": 10})
        self.assertEqual("FAILED", service.post("/v1/orders", orders.order("rope", 99)).json["state"])
        for item in "ab":  # more shards than a transaction has actions
            self.commit(service, f"/v1/items/{item}/receipts", {"quantity": 50, "shards": 50})
        self.commit(service, body=orders.order("a", lines=[orders.order(item, 50)["lines"][0] for item in "ab"]))
        for path in ("/v1/orders?customer=c-1&limit=1", "/v1/ledger?limit=1", "/v1/items?limit=1",
                     "/v1/orders?since=2020-01-01&limit=1", "/v1/ledger?item=rope&limit=1"):
            self.assertEqual(200, service.get(f"{path}&page={service.get(path).json['next_page']}").status)
        self.assertEqual("COMMITTED", service.get(f"/v1/operations/{sold}").json["state"])
        harness.wait_until(lambda: service.get("/v1/items/rope").json["reserved"] == 0, "the expiry")
        harness.wait_until(lambda: service.metric("unsent_events") == 0, "all events are marked")
        self.assertTrue(self.tool("check", *self.options)["balanced"])
        self.assertEqual({"receive", "adjust", "buy", "cancel", "reserve", "confirm", "release", "expire", "gather",
                          "extend", "change", "return", "count"},
                         {entry["kind"] for entry in service.get("/v1/ledger").json["entries"]})
        source = "".join(path.read_text("utf-8") for path in REPOSITORY.glob("src/orders/store/*.cc")
                         if not path.name.endswith("_test.cc"))
        dynamodb_model.call(self.store, "UpdateTable", TableName="holdfast-ledger",
                            GlobalSecondaryIndexUpdates=[{"Delete": {"IndexName": "by_time"}}])
        harness.wait_until(lambda: self.tool("setup", *self.options) and self.proxy.seen("UpdateTable"), "the index")
        self.serve(retain_events="1s")
        harness.wait_until(lambda: not self.records("holdfast-events"), "the events are removed")
        self.assertEqual({name for name in dynamodb_model.model()["operations"] if f'"{name}"' in source},
                         {exchange.operation for exchange in self.proxy.exchanges})

    def test_capacity_is_as_documented(self):
        page = (REPOSITORY / "docs/operating/orders.md").read_text("utf-8")
        rows = re.findall(r"^\| `(\w+)` \| (\d+) \| (\d+) \|", page, re.M)
        self.assertEqual(["begin", "commit", "mark"], [row[0] for row in rows])
        settings = {"events": self.path("events"), "poll_interval": "200ms"}
        first = self.stocked_service(**settings)
        harness.wait_until(lambda: first.metric("unsent_events") == 0, "the receipt's event is marked")
        first.kill()
        service = self.serve(**settings)
        self.commit(service, key=str(uuid.uuid4()), headers={"traceparent": TRACEPARENT})
        harness.wait_until(lambda: service.metric("capacity_units_total", cause="mark"), "the event is marked")
        for cause, tables, indexes in rows:
            whole = service.metric("capacity_units_total", cause=cause, kind="write")
            of_tables = service.metric("capacity_units_total", cause=cause, kind="write", index="")
            self.assertEqual((int(tables), int(indexes)), (of_tables, whole - of_tables), cause)

    def test_only_a_failed_record_goes_after_30_days(self):
        service = self.stocked_service(1)
        self.commit(service, key="won")
        self.assertEqual(422, service.post("/v1/orders", orders.order("rope"), key="lost").status)
        for advance, statuses in (("719h", [200, 200]), ("2h", [200, 404])):
            self.store.admin("POST", "clock", {"advance": advance})
            self.assertEqual(statuses, [service.get(f"/v1/operations?idempotency_key={key}").status
                                        for key in ("won", "lost")])
        self.assert_sold(service, 1)


class Faults(OnDynamoDb):
    def order_with_fault(self, rule=None, tamper=None, **settings):
        """Buys the last unit while the first attempt of the transaction hits a fault."""
        service = self.stocked_service(1)
        if settings:
            service = self.serve(**settings)
        self.proxy.exchanges.clear()
        if rule:
            self.fault(f"{rule} op={TRANSACT} times=1")
        self.proxy.once[TRANSACT] = tamper
        self.commit(service)
        copies = self.proxy.seen(TRANSACT)
        self.assertGreater(len(copies), 1)
        self.assertEqual(1, len({(copy.body, copy.request["ClientRequestToken"]) for copy in copies}))
        self.assert_sold(service, 1)
        return service

    def assert_replays(self, service, token=0, guard=0):
        self.assertEqual([token, guard], [service.metric("replays_total", layer=one) for one in ("token", "guard")])

    def test_reply_dropped_after_the_commit(self):
        self.assert_replays(self.order_with_fault("drop-after"), token=1)

    def test_request_dropped(self):
        self.assert_replays(self.order_with_fault("drop"))

    def test_token_forgotten_and_no_unit_left(self):
        def forget(_):
            self.store.admin("POST", "clock", {"advance": "11m"})
            raise ConnectionResetError

        self.assert_replays(self.order_with_fault(tamper=forget), guard=1)
        reasons = json.loads(self.proxy.seen(TRANSACT)[-1].response_body)["CancellationReasons"]
        self.assertEqual(["ConditionalCheckFailed"] * 2, [reason["Code"] for reason in reasons[:2]])

    def test_500_before_the_commit(self):
        service = self.order_with_fault("error")
        self.assert_replays(service)
        self.assertEqual(1, service.metric("store_answers_total", cause="commit", answer="unknown"))

    def test_500_after_the_commit(self):
        self.assert_replays(self.order_with_fault("error-after"), token=1)

    def test_500_after_the_first_put(self):
        service = self.stocked_service()
        self.fault("error-after op=PutItem table=holdfast-operations times=1")
        self.commit(service)
        self.assertEqual(1, service.metric("store_answers_total", cause="begin", answer="guard_failed"))
        self.assert_sold(service, 1)

    def test_timeout(self):
        ended = threading.Event()
        self.addCleanup(ended.set)
        service = self.order_with_fault(tamper=lambda _: ended.wait(), store_timeout="700ms")
        self.assert_replays(service, token=1)
        self.assertRegex(service.logged(), "step=commit attempt=1 answer=unknown .*(timed out|Timeout)")

    def test_wrong_checksum(self):
        service = self.order_with_fault(tamper=lambda exchange: exchange.response_headers.update({"x-amz-crc32": "1"}))
        self.assert_replays(service, token=1)
        self.assertRegex(service.logged(), "answer=unknown .*x-amz-crc32")

    def test_conflict_is_counted_by_key(self):
        service = self.order_with_fault('conflict table=holdfast-stock key=pk="rope/0"')
        self.assertEqual(1, service.metric("conflicts_total", key="stock/rope/0"))
        self.assertEqual(1, service.metric("conflicts_total"))

    def test_throttle(self):
        service = self.order_with_fault("throttle")
        self.assertEqual(1, service.metric("store_answers_total", cause="commit", answer="throttled"))

    def test_a_hot_item_has_conflicts(self):
        service = self.stocked_service(24)
        self.fault("hold times=1")  # It is held until another one conflicts with it, however slow the machine is.
        self.fault("hold=5ms")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            crowd = pool.submit(self.crowd, service)
            harness.wait_until(lambda: any(copy.status == 400 for copy in self.proxy.seen(TRANSACT)), "a conflict")
            self.store.admin("POST", "held/release")
            crowd.result()
        self.assertEqual(sum(copy.status == 400 for copy in self.proxy.seen(TRANSACT)),
                         service.metric("conflicts_total", key="stock/rope/0"))
        self.assert_sold(service, 24)

    def test_a_queued_item_has_none(self):
        service = self.stocked_service(24, queue="rope")
        self.fault("hold=5ms")
        self.crowd(service)
        self.assertEqual([200] * 25, [copy.status for copy in self.proxy.seen(TRANSACT)])
        self.assert_sold(service, 24)

    def test_a_missing_table_needs_manual_review(self):
        service = self.stocked_service()
        receipt, = self.records("holdfast-ledger").values()
        dynamodb_model.call(self.store, "DeleteTable", TableName="holdfast-ledger")
        reply = service.post("/v1/orders", orders.order("rope"), headers={"traceparent": TRACEPARENT})
        self.assertEqual(202, reply.status, reply)
        operation = reply.headers["Location"].rpartition("/")[2]
        row, = harness.wait_until(
            lambda: [row for row in self.tool("list", "--server", service.url)["rows"] if row["evidence"]], "evidence")
        self.assertEqual((operation, "PENDING"), (row["id"], row["state"]))
        self.assertIn("ResourceNotFoundException", row["why"])
        expected = {"step": "commit", "attempt": 1, "answer": "rejected", "key": f"operations/{operation[:32]}",
                    "condition": f"id = {operation} and state = PENDING",
                    "request_id": self.proxy.seen(TRANSACT)[-1].response_headers["x-amzn-requestid"]}
        self.assertEqual(expected, {name: row["evidence"][0]["attempts"][0][name] for name in expected})
        line = harness.wait_until(lambda: re.search(".*answer=rejected.*\n", service.logged()), service.logged)[0]
        for name, value in (expected | {"operation": operation, "traceparent": TRACEPARENT}).items():
            self.assertIn(f" {name}={value}", line.replace('"', ""))
        self.assertEqual(1, service.metric("attention"))

        self.tool("setup", *self.options)
        self.put("holdfast-ledger", receipt)
        self.tool("resolve", operation, "--resume", "--reason", "the table is back", "--server", service.url)
        self.assertEqual([], self.tool("list", "--server", service.url)["rows"])
        self.assert_sold(service, 1)


class Consistency(OnDynamoDb):
    def add_to_rope(self, table, **amounts):
        shard = self.records(table)["rope/0"]
        self.put(table, shard | {name: {"N": str(int(shard[name]["N"]) + by)} for name, by in amounts.items()})

    def test_restored_tables_serve_only_after_a_repair(self):
        service = self.stocked_service()
        before = {table: self.records(f"holdfast-{table}") for table in TABLES}
        first = service.post("/v1/orders", orders.order("rope"), key="torn")
        before["operations"]["pending"] = self.proxy.seen("PutItem")[-1].request["Item"]
        service.kill()
        for ahead in ("operations", "ledger", "orders", "events"):
            with self.subTest(has_the_transaction=ahead):
                prefix = f"with-{ahead}"
                options = (*self.options, "--tables", prefix)
                self.tool("setup", *options)
                for table, records in (before | {ahead: self.records(f"holdfast-{ahead}")}).items():
                    for record in records.values():
                        self.put(f"{prefix}-{table}", record)
                refusal = self.tool("serve", *options, "--listen", f"127.0.0.1:{harness.free_port()}", code=65)
                self.assertIn("holdfast-orders repair", refusal["error"]["message"])
                # Only the ledger and the order hold the entry. Without it, the transaction is removed.
                completed = ahead in ("ledger", "orders")
                repaired = self.tool("repair", *options)
                self.assertEqual((4 if completed else 1, True), (repaired["mended"], repaired["expiry_paused"]))
                restored = self.serve(tables=prefix, reconcile_after="1ms")
                again = restored.post("/v1/orders", orders.order("rope"), key="torn")
                self.assertEqual((201, completed), (again.status, first.text == again.text))
                self.assertEqual(2, len(restored.get("/v1/ledger?item=rope").json["entries"]))
                self.assert_sold(restored, 1)

    def test_check_finds_doubled_and_different(self):
        sold = self.commit(self.stocked_service())
        self.assertEqual([], self.tool("check", *self.options)["flaws"])
        self.add_to_rope("holdfast-stock", available=-1, sold=1, entries=1)
        order = self.records("holdfast-orders")[sold]
        self.put("holdfast-orders", order | {"entry": {"S": order["entry"]["S"].replace("c-1", "c-2")}})
        flaws = self.tool("check", *self.options, code=65)["flaws"]
        self.assertCountEqual([("doubled", "stock/rope/0"), ("different", f"orders/{sold}")],
                              [(flaw["is"], flaw["key"]) for flaw in flaws])

    def test_compare_finds_doubled_and_different(self):
        self.tool("setup", *self.options, "--tables", "mirror")
        mirror = self.service("follow", *self.options, "--tables", "mirror")
        home = self.stocked_service(events=f"{mirror.url}/v1/events", poll_interval="200ms")
        sold = self.commit(home)
        harness.wait_until(lambda: home.metric("unsent_events") == 0, "the mirror has all")
        self.assertEqual(2, self.tool("compare", home.url, mirror.url)["same"])
        self.add_to_rope("mirror-stock", available=-1, sold=1, entries=1)
        for table in ("mirror-orders", "mirror-ledger"):
            for record in self.records(table).values():  # all copies, so that only the home store differs
                self.put(table, record | {"entry": {"S": record["entry"]["S"].replace("c-1", "c-2")}})
        found = self.tool("compare", home.url, mirror.url, code=1)["differences"]
        self.assertCountEqual([("mirror", "doubled", "stock/rope/0"), ("mirror", "different", f"ledger/{sold}")],
                              [(one["in"], one["is"], one["key"]) for one in found])

    def test_drift_comes_and_goes(self):
        service = self.stocked_service(check_every="100ms")
        harness.wait_until(lambda: service.metric("checked_timestamp_seconds"), "a check")
        self.assertEqual(0, service.metric("drift_units"))
        self.add_to_rope("holdfast-stock", received=3, available=3)
        harness.wait_until(lambda: service.metric("drift_units") == 3, "drift")
        harness.wait_until(lambda: 'drift=3 key="stock/rope/0"' in service.logged(), service.logged)
        self.add_to_rope("holdfast-stock", received=-3, available=-3)
        harness.wait_until(lambda: service.metric("drift_units") == 0, "no drift")


class TwoServices(OnDynamoDb):
    ELECTED = "this service is now the reconciler"

    def pair(self, **settings):
        """Starts and returns a Holdfast server, the leading order service and a second order service."""
        holdfast = self.server()
        first = self.stocked_service(24, holdfast=holdfast.address, **settings)
        harness.wait_until(lambda: self.ELECTED in first.logged(), first.logged)
        second = self.serve(holdfast=holdfast.address, **settings)
        harness.wait_until(lambda: (first.metric("leader"), second.metric("leader")) == (1, 0), "one leads")
        return holdfast, first, second

    def test_the_other_finishes_what_a_killed_leader_began(self):
        _, first, second = self.pair(poll_interval="300ms", reconcile_after="1s")
        self.proxy.once["PutItem"] = lambda _: first.kill()
        with self.assertRaises(ConnectionError):
            self.commit(first, key="orphan")
        harness.wait_until(lambda: self.ELECTED in second.logged(), second.logged)
        harness.wait_until(lambda: "state=COMMITTED" in second.logged(), second.logged)
        self.assertEqual("reconciler", second.get("/v1/operations?idempotency_key=orphan").json["history"][-1]["by"])
        self.assertEqual(1, second.metric("leader"))
        self.assert_sold(second, 1)

    def test_work_goes_on_without_holdfast(self):
        holdfast, first, second = self.pair(poll_interval="300ms", queue="rope", events=self.path("events"))
        holdfast.kill()
        first.kill()
        sold = self.commit(second)
        harness.wait_until(lambda: sold in pathlib.Path(self.path("events")).read_text("utf-8"), second.logged)
        harness.wait_until(lambda: "reconciles on its own" in second.logged(), second.logged)
        self.assert_sold(second, 1)

    def test_one_queue_for_both(self):
        _, first, second = self.pair(queue="rope")
        self.fault("hold=5ms")
        self.crowd(first, second)
        self.assertEqual([200] * 25, [copy.status for copy in self.proxy.seen(TRANSACT)],
                         first.logged() + second.logged())
        self.assert_sold(first, 24)


if __name__ == "__main__":
    harness.main()
