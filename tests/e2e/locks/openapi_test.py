"""Checks docs/reference/holdfast.openapi.yaml against a server: its routes, requests, responses and events."""

import copy
import functools
import json
import os
import subprocess
import urllib.parse

from lib import harness
from lib import openapi
from locks import access_test
from locks import http_test

FILE = openapi.load("docs/reference/holdfast.openapi.yaml")
OPERATIONS = openapi.operations_of(FILE)
FAMILIES = ("/v1/locks/", "/v1/sessions/", "/v1/elections/", "/v1/quota/")
# The file omits the protocol between agents and servers.
AGENT_PATHS = {"/v1/quota/renew", "/v1/quota/leave"}
# The table lists gRPC methods, and these two paths have none of their own.
RATE_LIMIT_PATHS = {"/v1/allow", "/v1/check", "/v1/check/headers"}
TRANSPORT_HEADERS = {"Cache-Control", "Connection", "Content-Length", "Content-Type", "Date", "X-Content-Type-Options"}
LIMIT = {"tokens": "2000", "period_seconds": "86400", "burst": "2000"}


def query_of(fields):
    return urllib.parse.urlencode({name: value if isinstance(value, str) else json.dumps(value)
                                   for name, value in fields.items()})


def check_event(schema, kind, data, position):
    openapi.validate({"event": kind, "data": json.dumps(data)} | ({"id": position} if position else {}), schema)
    members = next(one["properties"] for one in schema["oneOf"] if kind in one["properties"]["event"]["enum"])
    return kind, openapi.validate(data, members["data"]["contentSchema"])


class OpenApiCase(http_test.HttpCase):
    """Every request that `send` or `stream` makes is checked against the file, and so is its response."""

    write, tokens = access_test.Access.write, access_test.Access.tokens

    def setUp(self):
        super().setUp()
        self.operations = copy.deepcopy(OPERATIONS)
        self.succeeded = {}  # The fields of the last successful request of each operation.

    def start(self, *words):
        self.holdfast = self.server(*words)
        self.port = self.holdfast.port

    def send(self, method, path, fields, status=200, headers=None):
        operation, headers = self.operations[method, path], headers or {}
        body, query = (None, query_of(fields)) if method == "GET" else (fields, "")
        reply = (self.call(method, f"{path}?{query}", None, headers) if method == "GET"
                 else self.call(method, path, json.dumps(body), http_test.JSON | headers))
        self.assertEqual(status, reply.status, reply)
        openapi.check_response(operation, reply, set(reply.headers) - TRANSPORT_HEADERS)
        if status == 200:
            openapi.check_request(operation, body, query, headers)
            self.succeeded[method, path] = fields
        return reply

    def post(self, path, status=200, **fields):
        return self.send("POST", path, fields, status).json

    def read(self, path, **fields):
        """Sends a request with both methods."""
        self.send("GET", path, fields)
        return self.post(path, **fields)

    def stream(self, path, headers=None, **fields):
        """Opens a stream, and returns an iterator over the type and data of its events."""
        operation, query = self.operations["GET", path], query_of(fields)
        openapi.check_request(operation, None, query, headers)
        events = self.events(f"{path}?{query}", **(headers or {}))
        self.succeeded["GET", path] = fields
        schema = operation["responses"]["200"]["content"]["text/event-stream"]["schema"]["items"]
        return (check_event(schema, *event) for event in iter(events.next, None))


class Operations(OpenApiCase):
    def test_every_operation_matches_the_file(self):
        self.start()
        self.use_locks()
        self.use_shared_locks()
        self.use_sessions()
        self.use_elections()
        self.use_leased_pools()
        self.use_central_pools()
        self.assertEqual(set(OPERATIONS), set(self.succeeded))
        self.omit_each_required_field()

    def use_locks(self):
        lock = {"namespace": "default", "resource": "orders/42"}
        watch = self.stream("/v1/locks/watch", namespace="default", prefix="orders/42", exact=True, after_index="0")
        self.assertEqual("started", next(watch)[0])
        # The second entry is what an agent adds, and gives the holder a `process`.
        metadata = {"host": "a", "holdfast.process": "web-1 1000 42 worker"}
        request = lock | {"request_id": "r1", "owner": "ann", "ttl": "59.5s", "metadata": metadata,
                          "client": {"client_id": "c", "sequence": "1", "answered_below": "1"}}
        grant = self.send("POST", "/v1/locks/acquire", request, headers={"Holdfast-Linger": "5s"}).json["granted"]
        lease = lock | {"lease_id": grant["lease_id"]}
        self.assertEqual("GRANTED", next(watch)[1]["event"]["kind"])
        self.assertEqual("HELD", self.post("/v1/locks/acquire", **lock)["refused"]["code"])
        self.assertIn("renewed", self.post("/v1/locks/renew", **lease))

        waiter = self.later(self.post, "/v1/locks/acquire", **lock, request_id="r2", owner="bob", wait="30s")
        self.assertEqual("WAITING", next(watch)[1]["event"]["kind"])
        self.assertEqual("bob", self.read("/v1/locks/describe", **lock)["queue"][0]["owner"])
        self.assertEqual(1, self.read("/v1/locks/list", prefix="orders/", page_size=10)["items"][0]["queue_length"])
        found = self.read("/v1/locks/search", namespace="default", prefix="orders/", owner="an", order="QUEUE_LENGTH")
        self.assertEqual("worker", found["locks"][0]["holder"]["process"]["program"])
        self.assertEqual("bob", self.read("/v1/locks/waits", page_size=10)["waits"][0]["waiter"]["owner"])
        self.post("/v1/locks/cancel", **lock, request_id="r2", owner="bob")
        self.assertEqual("ACQUIRE_CANCELLED", waiter()["refused"]["code"])

        self.assertTrue(self.read("/v1/locks/check-token", **lock, fencing_token=grant["fencing_token"])["current"])
        self.assertIn("refused", self.post("/v1/locks/allot-token", **lock))
        self.assertIn("fencing_token", self.post("/v1/locks/allot-token", resource="elsewhere"))
        due = self.post("/v1/locks/check-run", **lock, period="86400s")["due"]
        self.assertTrue(self.post("/v1/locks/record-run", **lease, **due)["recorded"])
        self.assertEqual(due["key"], self.post("/v1/locks/check-run", **lock, **due)["done"]["key"])
        self.assertEqual(due["key"], self.read("/v1/locks/describe", **lock)["last_success"]["key"])
        self.assertEqual(due["key"], self.read("/v1/locks/runs")["runs"][0]["key"])
        self.post("/v1/locks/forget-run", **lock, key=due["key"])
        self.assertIn("time_left", self.post("/v1/locks/check-period", **lock, calendar="DAY", time_zone="UTC")["due"])
        self.assertEqual("REVOKING_STARTED", self.post("/v1/locks/break", **lock, reason="stuck")["outcome"])
        self.assertEqual("REVOKING", self.post("/v1/locks/renew", **lease)["not_renewed"]["cause"])
        self.post("/v1/locks/release", **lease)
        self.assertEqual(["WAITER_LEFT", "REVOKED", "ENDED"], [next(watch)[1]["event"]["kind"] for _ in range(3)])

    def use_shared_locks(self):
        lock = {"namespace": "default", "resource": "gpus"}
        grants = [self.post("/v1/locks/acquire-shared", **lock, limit=3, **more)["granted"]
                  for more in ({}, {"permits": 2, "request_id": "g2", "owner": "bob", "ttl": "60s"})]
        self.assertIn("refused", self.post("/v1/locks/acquire-shared", **lock, limit=3))
        self.assertEqual(2, len(self.read("/v1/locks/describe", **lock)["holders"]))
        first = self.read("/v1/locks/holders", **lock, page_size=1)
        second = self.read("/v1/locks/holders", **lock, page_token=first["next_page_token"])
        self.assertEqual([grant["fencing_token"] for grant in grants],
                         [holder["fencing_token"] for holder in first["holders"] + second["holders"]])
        broken = self.post("/v1/locks/break-holder", **lock, fencing_token=grants[1]["fencing_token"], reason="stuck")
        self.assertEqual("REVOKING_STARTED", broken["outcome"])
        for grant in grants:
            self.post("/v1/locks/release", **lock, lease_id=grant["lease_id"])

    def use_sessions(self):
        request = {"request_id": "s1", "owner": "ann", "ttl": "60s"}
        session = self.post("/v1/sessions/open", **request)["opened"]["session_id"]
        self.assertIn("granted", self.post("/v1/locks/acquire", resource="jobs/1", session_id=session))
        self.assertTrue(self.post("/v1/sessions/keep-alive", session_id=session)["alive"])
        self.assertEqual(1, self.post("/v1/sessions/describe", session_id=session)["holds"])
        (listed,) = self.read("/v1/sessions/list", owner="ann", agents=False)["sessions"]
        found = self.read("/v1/locks/search", order="AGE", session_number=listed["session_number"])
        self.assertEqual("jobs/1", found["locks"][0]["name"])
        self.assertTrue(self.post("/v1/sessions/close", session_id=session)["closed"])
        self.assertFalse(self.post("/v1/sessions/keep-alive", session_id=session)["alive"])
        self.assertEqual("OPEN_ENDED", self.post("/v1/sessions/open", **request)["refused"]["reason"])

    def use_elections(self):
        leaders = self.stream("/v1/elections/observe", resource="primary")
        self.assertTrue(next(leaders)[1]["vacant"])
        grant = self.post("/v1/elections/campaign", acquire={"resource": "primary", "ttl": "60s"}, value="a")["granted"]
        lease = {"resource": "primary", "lease_id": grant["lease_id"]}
        self.assertEqual("a", next(leaders)[1]["value"])
        self.assertTrue(self.post("/v1/elections/proclaim", **lease, value="b")["proclaimed"])
        self.assertEqual("b", self.read("/v1/elections/leader", resource="primary")["value"])
        self.assertTrue(self.post("/v1/elections/resign", **lease)["released"])

    def use_leased_pools(self):
        spec = {"limit": {"rate": "100000", "burst": "100000"}, "lease": "60s",
                "regions": [{"name": "eu", "weight": 2, "floor": {"rate": "1000", "burst": "1000"}}]}
        self.assertTrue(self.post("/v1/quota/set", pool="shared", spec=spec, reason="launch")["accepted"])
        # An agent's renewal gives the pool a lease and usage to describe.
        demand = {"pool": "shared", "rate": "5000", "last_refusal": {"reason": "NO_LEASE", "cost": "1000", "ago": "1s"}}
        renewal = {"agent": "a1", "region": "eu", "start": "1", "first": True, "demand": [demand]}
        self.assertIn("renewed", self.call("POST", "/v1/quota/renew", json.dumps(renewal), http_test.JSON).json)
        harness.wait_until(lambda: all(map(self.read("/v1/quota/describe", pool="shared").get, ("leases", "usage"))),
                           "the pool has a lease and usage")
        self.assertEqual(1, len(self.read("/v1/quota/list", prefix="sh")["pools"]))
        self.assertTrue(self.post("/v1/quota/drop", pool="shared")["existed"])

    def use_central_pools(self):
        spec = LIMIT | {"per_key": True, "max_debt": "1000", "allow_refund": True, "timeout": "0.25s"}
        self.assertTrue(self.post("/v1/quota/central/set", pool="api", spec=spec)["accepted"])
        window = {"tokens": "1000", "window": "CALENDAR_MONTH", "window_offset_seconds": "-3600"}
        prices = [{"pool": "api", "key": "ann", "cost": "2000", "action": "TAKE"},
                  {"pool": "auto/monthly", "group": 1, "definition": window}]
        self.assertTrue(self.post("/v1/quota/take", prices=prices)["admitted"])
        self.assertEqual("EMPTY", self.post("/v1/quota/take", prices=prices)["results"][0]["verdict"])

        self.post("/v1/allow", namespace="default", pool="api", key=42, cost=0.5)
        for action in FILE["components"]["schemas"]["AllowRequestAction"]["enum"]:
            reply = self.send("POST", "/v1/allow", {"pool": "api", "key": "bob", "action": action})
            self.assertIn("RateLimit", reply.headers)
        self.assertEqual(["rate"], self.post("/v1/allow", 429, pool="api", key="ann")["violated-policies"])
        self.post("/v1/allow", 404, pool="missing")
        turn = {"pool": "api", "key": 7, "cost": 2, "hash_key": True}
        self.post("/v1/allow", prices=[turn, {"pool": "auto/monthly", "cost": 0}])
        self.assertIn("wait_ms", self.post("/v1/allow", **turn | {"cost": 1}, wait="86400s"))
        self.assertEqual("EMPTY", self.post("/v1/allow", 429, prices=[turn])["results"][0]["reason"])

        check = functools.partial(self.send, "GET", "/v1/check")
        check({"namespace": "default", "pool": "api", "key": "eve", "cost": 0.5, "action": "check"})
        check({"pool": "api", "key_header": "X-User"}, headers={"X-User": "eve"})
        check({"pool": "api", "key_from": "address", "proxies": 0})
        check({}, headers={"X-Holdfast-Pool": "api", "X-Holdfast-Key": "eve", "X-Holdfast-Cost": "0"})
        for status in (401, 403, 429):
            self.assertEqual("", check({"pool": "api", "key": "ann", "refuse": status}, status).text)
            self.assertEqual("key", check({"pool": "api", "refuse": status}, status).json["field"])
        check({"pool": "api"}, 400)
        self.send("GET", "/v1/check/headers", {}, headers={
            "X-Holdfast-Pool": "api", "X-Holdfast-Key": "eve", "X-Holdfast-Cost": "0", "X-Holdfast-Refuse": "403"})

        self.assertEqual("EMPTY", self.read("/v1/quota/central/describe", pool="api", key="ann")["bucket"]["verdict"])
        self.assertEqual(1, len(self.read("/v1/quota/central/list", prefix="api")["pools"]))
        plan = {"tokens": "0", "period_seconds": "1"}
        self.post("/v1/quota/central/set-plans", pool="api", changes=[{"key": "ann", "plan": plan}, {"key": "bob"}])
        self.assertEqual("ann", self.read("/v1/quota/central/usage", pool="api", only_plans=True)["keys"][0]["key"])
        self.assertTrue(self.post("/v1/quota/central/drop", pool="api")["existed"])

    def omit_each_required_field(self):
        for (method, path), fields in list(self.succeeded.items()):
            operation = OPERATIONS[method, path]
            required = ([one["name"] for one in operation["parameters"] if one.get("required")] if method == "GET" else
                        operation["requestBody"]["content"]["application/json"]["schema"].get("required", []))
            for name in required:
                with self.subTest(method=method, path=path, omitted=name):
                    self.send(method, path, {key: value for key, value in fields.items() if key != name}, 400)

    def test_gap_and_problem_events(self):
        self.start()
        for name in "abc":
            self.post("/v1/locks/acquire", resource=name)
        self.holdfast.stop()
        self.holdfast.start()
        watch = self.stream("/v1/locks/watch", {"Last-Event-ID": "1"})
        leaders = self.stream("/v1/elections/observe", resource="primary")
        self.assertEqual(["started", "gap", "leader"], [next(events)[0] for events in (watch, watch, leaders)])
        self.holdfast.stop()
        for events in (watch, leaders):
            self.assertEqual([("problem", "UNAVAILABLE")], [(kind, data["reason"]) for kind, data in events])


class Errors(OpenApiCase):
    def test_invalid_requests_and_overload(self):
        port = harness.free_port()
        self.start("--http", f"127.0.0.1:{port}", "--set", "http.max_watches=1")
        self.port = port
        self.assertEqual("ttl", self.post("/v1/locks/acquire", 400, resource="a", ttl="soon")["field"])
        self.post("/v1/locks/acquire", 404, resource="a", namespace="missing")
        self.post("/v1/allow", 404, pool="api")
        self.send("POST", "/v1/locks/acquire", {"resource": "a"}, 415, {"Content-Type": "text/plain"})
        next(self.stream("/v1/locks/watch"))
        self.assertIn("retry_after", self.send("GET", "/v1/locks/watch", {}, 429).json)

    def test_bearer_tokens(self):
        self.start("--config", self.tokens())
        for method, path in OPERATIONS:
            self.send(method, path, {}, 401)
        for identity, status in (("worker", 403), ("root", 200)):
            self.send("POST", "/v1/locks/acquire", {"resource": "a"}, status,
                      {"Authorization": f"Bearer the-token-of-{identity}-0123456789abcdef"})


class Routes(OpenApiCase):
    def assert_has_the_routes_of_the_server(self):
        table = json.loads(subprocess.check_output([os.path.join(os.path.dirname(harness.BINARY), "api_table")]))
        paths = [method["path"] for method in table["methods"]] + list(table["feeds"].values())
        served = set()
        for path in {path for path in paths if path.startswith(FAMILIES)} - AGENT_PATHS | RATE_LIMIT_PATHS:
            reply = self.call("DELETE", path)
            self.assertEqual(405, reply.status, reply)
            served |= {(method, path) for method in reply.headers["Allow"].split(", ")}
        self.assertEqual(served, set(self.operations))

    def test_the_file_has_the_routes_of_the_server(self):
        self.start()
        self.assert_has_the_routes_of_the_server()

    def test_a_missing_or_extra_route_is_noticed(self):
        self.start()
        for route in (("GET", "/v1/locks/watch"), ("GET", "/v1/locks/acquire"), ("POST", "/v1/locks/steal")):
            self.operations = set(OPERATIONS) ^ {route}
            self.assertRaisesRegex(AssertionError, route[1], self.assert_has_the_routes_of_the_server)


class WrongFile(OpenApiCase):
    """Plants a mistake in a copy of the file, to show that the checks can fail."""

    def schema(self, method, path, *keys):
        self.operations = copy.deepcopy(OPERATIONS)
        node = self.operations[method, path]
        for key in keys:
            node = node[key]
        return node

    def assert_noticed(self, text, function, *arguments, **fields):
        self.assertRaisesRegex(AssertionError, f"against the OpenAPI file: .*{text}", function, *arguments, **fields)

    def test_wrong_bodies_are_noticed(self):
        self.start()
        acquire, body = "/v1/locks/acquire", ("content", "application/json", "schema")
        grant = ("POST", acquire, "responses", "200", *body, "properties", "granted")
        del self.schema(*grant)["properties"]["lease_fp"]
        self.assert_noticed("'lease_fp' was unexpected", self.post, acquire, resource="a")
        self.schema(*grant)["properties"]["fencing_token"] = {"type": "integer"}
        self.assert_noticed("not of type 'integer'", self.post, acquire, resource="b")
        self.schema(*grant)["required"].append("colour")
        self.assert_noticed("'colour' is a required", self.post, acquire, resource="c")
        del self.schema("POST", acquire, "requestBody", *body)["properties"]["owner"]
        self.assert_noticed("'owner' was unexpected", self.post, acquire, resource="d", owner="ann")

    def test_wrong_parameters_headers_and_events_are_noticed(self):
        self.start()
        self.schema("GET", "/v1/locks/list", "parameters").clear()
        self.assert_noticed("prefix", self.read, "/v1/locks/list", prefix="a")
        self.post("/v1/quota/central/set", pool="api", spec=LIMIT)
        del self.schema("POST", "/v1/allow", "responses", "200", "headers")["RateLimit"]
        self.assert_noticed("RateLimit in", self.post, "/v1/allow", pool="api")
        events = self.schema("GET", "/v1/locks/watch", "responses", "200", "content", "text/event-stream", "schema")
        del events["items"]["oneOf"][0]["properties"]["data"]["contentSchema"]["properties"]["started_at"]
        self.assert_noticed("'started_at' was unexpected", next, self.stream("/v1/locks/watch"))


if __name__ == "__main__":
    harness.main()
