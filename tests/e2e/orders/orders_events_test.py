"""Tests how `holdfast-orders` delivers events to a webhook, a file and a mirror, and tests the operator tools."""

import base64
import collections
import email.utils
import http.server
import json
import os
import pathlib
import re
import subprocess
import threading
import time

from lib import harness
from lib import node
from orders import orders_openapi as openapi
from lib.orders import order

Call = collections.namedtuple("Call", "event headers status body at")


class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        event = json.loads(body)
        status = self.server.answer(event)
        self.server.calls.append(Call(event, self.headers, status, body, time.time()))
        if status:
            self.send_response_only(status)
            for name, value in {"Content-Length": "0", **self.server.fields()}.items():
                self.send_header(name, value)
            self.end_headers()


class Webhook(http.server.HTTPServer):
    """A webhook receiver. `answer` returns the status for an event, or None to close the connection."""

    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", harness.free_port()), Hook)
        self.url = f"http://127.0.0.1:{self.server_port}/hook"
        self.calls = []
        self.answer = lambda event: 200
        self.fields = dict  # Returns further header fields for a response.
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def calls_of(self, aggregate):
        return [(call.event["seq"], call.status) for call in self.calls if call.event["aggregateid"] == aggregate]


class Case(openapi.TestCase):
    def start_stocked(self, *words):
        self.serve("--poll-interval", "20ms", *words)
        return self.receive("rope", 100)

    def full_order(self):
        """Reserves, confirms and cancels an order, which produces three events. Returns its id."""
        held = self.commit("/v1/reservations", order("rope"))
        self.assert_reply(self.api.post(f"/v1/reservations/{held}/confirm"))
        self.assert_reply(self.api.post(f"/v1/orders/{held}/cancel"))
        return held

    def until_sent(self, refused=0):
        wanted = {"unsent": 0, "refused": refused}
        harness.wait_until(lambda: wanted.items() <= self.assert_read("/v1/status").items(),
                           lambda: f"{wanted}: {self.api.logged()}")

    def events_in(self, name):
        lines = pathlib.Path(self.path(name)).read_bytes().splitlines()
        return [openapi.validate(json.loads(line), openapi.SCHEMAS["Event"]) for line in lines]


class WebhookCase(Case):
    def setUp(self):
        super().setUp()
        self.hook = self.enterContext(Webhook())
        self.addCleanup(self.hook.shutdown)
        self.events = ("--events", self.hook.url)


class ToWebhook(WebhookCase):
    def test_events_wait_for_a_webhook_and_come_in_their_order(self):
        self.start_stocked("--region", "north")
        order_ids = [self.full_order() for _ in range(7)]
        self.assert_reply(self.api.post("/v1/orders", order("rope", 101)), 422)
        self.assert_read("/v1/status", unsent=22)
        self.api.restart(*self.events, "--events-token-file", self.write("token", "0123456789abcdef\n"))
        self.until_sent()
        self.assertEqual([[(1, 200), (2, 200), (3, 200)]] * 7, [self.hook.calls_of(order_id) for order_id in order_ids])
        self.assertCountEqual(self.assert_read("/v1/ledger")["entries"],
                              [call.event["payload"] for call in self.hook.calls])
        for event, headers, *_ in self.hook.calls:
            openapi.validate(event, openapi.SCHEMAS["Event"])
            self.assert_has(event, id="{aggregateid}/{seq}".format(**event), region="north")
            self.assertEqual([f'"{event["id"]}"', "Bearer 0123456789abcdef", "application/json"],
                             [headers[name] for name in ("Idempotency-Key", "Authorization", "Content-Type")])

    def test_an_event_comes_again_and_later_ones_wait(self):
        failures = [500, None, 503, 429, 401, 404, 409, 302]
        answers = iter(failures)
        self.hook.answer = lambda event: next(answers, 204) if event["type"] == "confirm" else 200
        self.start_stocked(*self.events)
        order_id = self.full_order()
        self.until_sent()
        self.assertEqual([(1, 200), *((2, one) for one in failures), (2, 204), (3, 200)], self.hook.calls_of(order_id))
        self.assertEqual(len(failures), self.api.metric("events_total", result="failed"))

    def test_lag_shows_until_the_webhook_is_back(self):
        self.hook.answer = lambda event: 503
        receipt = self.start_stocked(*self.events)
        harness.wait_until(lambda: self.hook.calls and self.api.metric("outbox_lag_seconds") > 0.1, "lag")
        self.assertEqual(1, self.api.metric("unsent_events"))
        row, = self.tool("list", "events", "--server", self.api.url)["rows"]
        self.assert_has(row, id=receipt + "/1", state="UNSENT")
        self.assert_read("/v1/lists/attention", count=0)
        self.hook.answer = lambda event: 200
        self.until_sent()
        self.assert_read("/v1/status", lag_ms=0)

    def test_a_refusal_holds_up_one_order_until_it_is_resent(self):
        self.start_stocked(*self.events)
        server = ("--server", self.api.url)
        for status in (400, 413, 422):
            self.hook.answer = lambda event: status if event["type"] == "confirm" else 200
            order_id, other = self.full_order(), self.commit("/v1/orders", order("rope"))
            self.until_sent(refused=2)
            self.assertEqual([(1, 200)], self.hook.calls_of(other))
            self.assertEqual({(1, 200), (2, status)}, set(self.hook.calls_of(order_id)))
            self.assertEqual(2, self.api.metric("refused_events"))
            rows = {row["id"]: row for row in self.tool("list", *server)["rows"]}
            self.assertIn(f"HTTP {status}", self.assert_has(rows[order_id + "/2"], state="REFUSED")["why"])
            self.assertIn(order_id + "/2", rows[order_id + "/3"]["why"])
            self.hook.answer = lambda event: 200
            self.assert_has(self.tool("resolve", order_id + "/2", "--resend", "--reason", "mended", *server), resent=2)
            self.until_sent()
            self.assertEqual([(2, 200), (3, 200)], self.hook.calls_of(order_id)[-2:])
            self.assert_has(self.assert_read("/v1/operations/" + order_id)["evidence"][0],
                            decision="resend", why="mended")

    def test_retry_after_is_obeyed_in_seconds_and_as_a_date(self):
        fields = iter([lambda: "1", lambda: email.utils.formatdate(time.time() + 2, usegmt=True)])
        statuses = iter([429, 503])
        self.hook.fields = lambda: {"Retry-After": next(fields, str)()}
        self.hook.answer = lambda event: next(statuses, 200)
        self.start_stocked(*self.events)
        self.until_sent()
        first, second, third = (call.at for call in self.hook.calls)
        self.assertGreaterEqual(min(second - first, third - second), 1)

    def test_a_request_ends_at_the_configured_timeout(self):
        release = threading.Event()
        self.addCleanup(release.set)
        self.hook.answer = lambda event: release.wait() and None
        self.start_stocked(*self.events, "--events-timeout", "50ms", "--events-max-concurrency", "1")
        harness.wait_until(lambda: re.search(r"timed out after \d{2,3} milli", self.api.logged()), "a timeout")


class Signatures(WebhookCase):
    OLD, NEW = ("whsec_" + base64.b64encode(bytes(range(size))).decode() for size in (24, 64))

    def next_call(self):
        self.receive("Tau \u2693", 1)
        self.until_sent()
        return self.hook.calls[-1]

    def test_the_library_of_the_specification_verifies_them_during_a_rotation(self):
        folder = node.install(os.path.join(os.path.dirname(os.path.abspath(__file__)), "standard_webhooks"))
        self.start_stocked(*self.events, "--events-secret-file", self.write("secrets", self.OLD))
        old = self.next_call()
        self.write("secrets", f"{self.NEW}\n{self.OLD}\n")
        both = self.next_call()
        self.write("secrets", self.NEW)
        new = self.next_call()
        self.assertEqual(new.event["id"], new.headers["webhook-id"])
        requests = [{"secret": secret, "body": call.body, "headers": dict(call.headers)}
                    for call in (old, both, new, new._replace(body=old.body)) for secret in (self.OLD, self.NEW)]
        done = subprocess.run(["node", os.path.join(folder, "verify.mjs")], input=json.dumps(requests), text=True,
                              stdout=subprocess.PIPE, timeout=harness.DEADLINE, check=True)
        good, bad = "valid", "No matching signature found"
        self.assertEqual([good, bad, good, good, bad, good, bad, bad], done.stdout.splitlines())

    def test_events_wait_while_the_secret_file_is_damaged(self):
        self.start_stocked(*self.events, "--events-secret-file", self.write("secrets", self.OLD))
        self.until_sent()
        self.write("secrets", self.NEW[:-1])
        self.receive("rope", 1)
        harness.wait_until(lambda: "padded Base64" in self.api.logged(), "a warning")
        self.assertEqual(1, len(self.hook.calls))
        self.write("secrets", self.NEW)
        self.until_sent()
        self.assertNotIn(self.NEW[6:20], self.api.logged())

    def test_mistakes_stop_the_start(self):
        for events, file, named in ((self.hook.url, "missing", "cannot read missing"),
                                    (self.hook.url, self.OLD, "name of a file"),
                                    (self.hook.url, self.write("bare", self.OLD[6:]), "does not start with whsec_"),
                                    ("./events", self.write("secrets", self.OLD), "needs a webhook")):
            error = self.tool("serve", "--data-dir", "home", "--listen", f"127.0.0.1:{harness.free_port()}",
                              "--events", events, "--events-secret-file", file, code=64)["error"]
            self.assertIn(named, error["message"])
            self.assertNotIn(self.OLD[6:20], str(error))


class ToFile(Case):
    def setUp(self):
        super().setUp()
        os.mkdir(self.path("out"))
        self.receipt = self.start_stocked("--events", self.path("out/events"))
        self.until_sent()

    def operations_in(self, name):
        return [event["payload"]["operation"] for event in self.events_in(name)]

    def test_a_torn_last_line_goes_and_a_whole_one_stays(self):
        line = pathlib.Path(self.path("out/events")).read_text(encoding="utf-8")
        for text in (line + line[:3], line + line[:-2], line[:-1]):
            self.api.kill()
            self.write("out/events", text)
            self.api.start()
            sold = self.commit("/v1/orders", order("rope"))
            self.until_sent()
            self.assertEqual([self.receipt, sold], self.operations_in("out/events"))

    def test_the_file_may_be_moved_away_and_events_wait_for_its_folder(self):
        os.rename(self.path("out/events"), self.path("out/events.1"))
        first = self.commit("/v1/orders", order("rope"))
        self.until_sent()
        os.rename(self.path("out"), self.path("old"))
        second = self.commit("/v1/orders", order("rope"))
        harness.wait_until(lambda: "cannot append" in self.api.logged(), "a warning")
        os.mkdir(self.path("out"))
        self.until_sent()
        self.assertEqual([[self.receipt], [first], [second]],
                         [self.operations_in(name) for name in ("old/events.1", "old/events", "out/events")])

    def test_kills_lose_no_event(self):
        for _ in range(4):
            for _ in range(3):
                self.full_order()
            self.api.restart()
        self.until_sent()
        self.assert_has(self.tool("follow", "--data-dir", "mirror", "--from", "out/events"), applied=37, too_early=0)
        self.assert_has(self.tool("compare", self.api.url, "mirror"), equal=True, same=37)


class ToMirror(Case):
    def history(self):
        """Returns the events of a receipt, and of an order that is reserved, confirmed and cancelled."""
        self.start_stocked("--events", self.path("events"))
        self.until_sent()
        self.full_order()
        self.until_sent()
        return self.events_in("events")

    def apply(self, *events, tail="", code=0):
        self.write("some", "".join(json.dumps(event) + "\n" for event in events) + tail)
        return self.tool("follow", "--data-dir", "mirror", "--from", "some", code=code)

    def test_a_mirror_catches_up_answers_reads_and_sells_nothing(self):
        mirror = self.follow()
        self.start_stocked("--events", mirror.url + "/v1/events")
        mirror.restart("--faults", "drop-after=100%", "--retry-timeout", "1ms")
        order_id, sold = self.full_order(), self.commit("/v1/orders", order("rope"))
        self.receive("rope", 8, shards=4)
        mirror.restart()
        self.until_sent()
        for path, body in (("/v1/orders", order("rope")), ("/v1/reservations", order("rope")),
                           (f"/v1/orders/{sold}/cancel", None), ("/v1/items/rope/receipts", {"quantity": 1})):
            self.assert_reply(mirror.post(path, body), 403)
        for path in ("/v1/items/rope", "/v1/orders/" + order_id, "/v1/orders?customer=c-1",
                     "/v1/ledger?order=" + order_id):
            self.assertEqual(self.assert_read(path), mirror.get(path).json)
        self.assert_reply(mirror.get("/v1/status"), role="mirror", unsent=0)
        self.assert_has(self.tool("compare", self.api.url, mirror.url), equal=True, same=6, differences=[])

    def test_a_store_keeps_its_role(self):
        self.apply(*self.history())
        self.api.kill()
        for words in (("serve", "--data-dir", "mirror", "--listen", f"127.0.0.1:{harness.free_port()}"),
                      ("follow", "--data-dir", "home", "--from", "events")):
            self.assertRegex(self.tool(*words, code=64)["error"]["message"], "^this store ")

    def test_events_that_are_early_repeated_or_wrong(self):
        receipt, held, confirmed, cancelled = self.history()
        mirror = self.follow()
        self.assert_reply(mirror.post("/v1/events", confirmed), 409, reason="TOO_EARLY")
        self.assert_reply(mirror.post("/v1/events", held), result="applied")  # before its stock is there
        self.assert_reply(mirror.post("/v1/events", cancelled), 409, reason="TOO_EARLY")
        for event in (confirmed, receipt, cancelled):
            self.assert_reply(mirror.post("/v1/events", event), result="applied", event=event["id"])
        for event in (held, receipt, cancelled):
            self.assert_reply(mirror.post("/v1/events", event), result="repeated")
        for change, status, field in (({"schema_version": 4}, 400, "schema_version"),
                                      ({"payload": held["payload"] | {"changes": []}}, 400, "payload.changes"),
                                      ({"payload": held["payload"] | {"note": "other"}}, 422, "id")):
            self.assert_reply(mirror.post("/v1/events", held | change), status, field=field)
        self.assertEqual([4, 3, 2], [mirror.metric("events_total", result=result)
                                     for result in ("applied", "repeated", "too_early")])
        self.assert_has(self.tool("compare", self.api.url, mirror.url), equal=True)

    def test_a_file_that_is_out_of_order_needs_a_second_run(self):
        receipt, held, confirmed, cancelled = self.history()
        self.assert_has(self.apply(receipt, held, cancelled, confirmed, code=75), applied=3, too_early=1)
        self.assert_has(self.apply(receipt, held, cancelled, confirmed), applied=1, too_early=0)

    def test_a_file_is_applied_as_far_as_it_can_be(self):
        receipt, held, confirmed, cancelled = events = self.history()
        self.assert_has(self.apply(receipt, held, held, cancelled, code=75), applied=2, repeated=1, too_early=1)
        self.assert_has(self.apply(confirmed, tail='{"id":"', code=75), applied=1, last_line_unfinished=True)
        self.assertIn("some:2", self.apply(held, tail="no event\n", code=64)["error"]["message"])
        self.assert_has(self.apply(*events), applied=1, repeated=3, too_early=0)
        self.api.kill()
        self.assert_has(self.tool("compare", "home", self.write("m.toml", "data_dir = 'mirror'")), equal=True, same=4)

    def test_compare_names_what_is_missing_or_different(self):
        receipt, held, confirmed, cancelled = self.history()
        receipt["payload"]["note"] = "changed on its way"
        self.apply(receipt, held, confirmed)
        found = self.tool("compare", self.api.url, "mirror", code=1)
        self.assert_has(found, equal=False, same=2, missing=1, different=1, doubled=0)
        self.assertCountEqual([("mirror", what, "ledger/" + event["payload"]["operation"])
                               for what, event in (("missing", cancelled), ("different", receipt))],
                              [(one["in"], one["is"], one["key"]) for one in found["differences"]])


class Tools(Case):
    def setUp(self):
        super().setUp()
        self.serve("--poll-interval", "1h", "--hold", "1ms")
        self.receive("rope", 100)

    def test_through_a_service(self):
        pending = self.leave_pending(2)
        held = self.commit("/v1/reservations", order("rope"))
        self.assert_tools_work(pending, held, "--server", self.api.url)
        self.assert_reply(self.api.post("/v1/orders", order("rope"), pending[1][0]), 422, reason="GIVEN_UP")

    def test_through_the_store(self):
        pending = self.leave_pending(3)
        held = self.commit("/v1/reservations", order("rope"))
        self.api.kill()
        self.assert_tools_work(pending, held, "--data-dir", "home", "--reconcile-after", "30m")
        reconcile = ("reconcile", "--data-dir", "home", "--reconcile-after", "1ms", "--limit", "1")
        for words, state in ((("--dry-run",), None), ((), "COMMITTED")):
            decision, = self.tool(*reconcile, *words)["decisions"]
            self.assert_has(decision, action="go_on", state=state)
        self.assert_has(self.tool("check", "--data-dir", "home"), pending=len(pending) - 3)

    def assert_tools_work(self, pending, held, *where):
        def tool(schema, *words, code=0):
            return openapi.validate(self.tool(*words, *where, code=code), openapi.SCHEMAS[schema])

        first, second, *_ = ids = [operation for _, operation in pending]
        self.assertCountEqual(ids, [row["id"] for row in tool("OpenList", "list", "operations")["rows"]])
        self.assert_has(tool("OpenList", "list", "operations", "--limit", "1"), count=1, more=True)
        self.assert_has(tool("Operation", "show", first), state="PENDING", idempotency_key=pending[0][0])
        decision, = tool("Pass", "reconcile", "--dry-run")["decisions"]
        self.assert_has(decision, action="expire", id=held, state=None)
        self.assert_has(tool("OpenList", "list", "reservations")["rows"][0], id=held, state="HELD")
        self.assert_has(tool("Pass", "reconcile")["decisions"][0], id=held, state="COMMITTED")
        self.assert_has(tool("Operation", "resolve", first, "--resume", "--reason", "now"), state="COMMITTED")
        self.assert_has(tool("Operation", "resolve", first, "--fail", "--reason", "no", code=75), state="COMMITTED")
        failed = tool("Operation", "resolve", second, "--fail", "--reason", "called")
        self.assert_has(failed, state="FAILED", failure={"reason": "GIVEN_UP", "detail": "called"})
        self.assertIn(("fail", "called"), [(row.get("decision"), row.get("why")) for row in failed["evidence"]])
        self.assert_has(tool("Books", "check"), balanced=True, failed=1, pending=len(ids) - 2)

    def test_mistakes(self):
        server = ("--server", self.api.url)
        for words, code, named in ((("check", "--data-dir", "home"), 69, "running service"),
                                   (("check", "--data-dir", "typo"), 64, "no store in typo"),
                                   (("check", "--data-dir", "home", *server), 64, "either"),
                                   (("list", "orders", *server), 64, "reservations"),
                                   (("show", openapi.NO_ID, *server), 64, "no such operation"),
                                   (("resolve", openapi.NO_ID, "--reason", "r", *server), 64, "--resume")):
            with self.subTest(words):
                self.assertIn(named, self.tool(*words, code=code)["error"]["message"])
        self.assertFalse(os.path.exists(self.path("typo")))


if __name__ == "__main__":
    harness.main()
