"""Tests waits that meet an outage, and responses that are not from Holdfast."""

import math
from concurrent.futures import ThreadPoolExecutor

import holdfast
from fake_server import DEADLINE, Reply, TestCase, events, problem, refusal, wait_until

PAGES = [Reply(b"404 page not found", 404), Reply({"detail": "Not Found"}, 404), Reply({"reason": "NOT_FOUND"}, 404),
         Reply(b"", 302), Reply({"reason": "too fast"}, 429), Reply({"message": "no route", "request_id": "1"}, 400),
         Reply(b"<html>", 502), Reply(b"<html>"), Reply({"state": "ok", "done": True, "allowed": "GET"})]


class ForeignResponses(TestCase):
    def test_every_call_goes_on(self):
        client = self.client()
        for page in PAGES:
            for operation in "acquire", "release", "describe", "check-period", "check-run", "record-run", "watch":
                self.server.script(f"locks/{operation}", page)
            self.server.script("locks/watch", events(("started", {"started_at": "1"}, 1)))
            self.server.received.clear()
            self.assertTrue(client.run_once("a", lambda *_: None, per=3600).ran)
            self.assertEqual(client.describe("a").state, "FREE")
            client.watch().close()
            self.assertEqual(len(self.server.received), 14)

    def test_a_rate_limit_is_sent_once_and_its_error_names_the_status(self):
        client = self.client()
        for page in PAGES:
            self.server.script("allow", page, page)
            decision = client.allow("api", on_unavailable="allow")
            self.assertEqual((decision.allowed, decision.counted), (True, False))
            with self.assertRaisesRegex((holdfast.Unavailable, holdfast.UnknownOutcome), f"status {page.status}"):
                client.allow("api")
        self.assertEqual(len(self.server.received), 2 * len(PAGES))

    def test_the_error_of_a_stream_names_the_status(self):
        self.server.script("locks/watch", *[Reply(b"<html>")] * 100)
        attempts = []
        client = self.client(timeout=600, on_attempt=lambda each: attempts.append(each) or self.skip_time(600))
        self.assertRaisesRegex(holdfast.Unavailable, "status 200", client.watch)
        self.assertNotEqual(attempts[0].result, "OK")

    def test_a_refusal_of_credentials_is_no_outage(self):
        client = self.client()
        for status, kind in {401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED", 407: "UNAUTHENTICATED"}.items():
            cut_off = Reply(b"no chunk\r\n", status, {"Transfer-Encoding": "chunked"})
            for page in Reply({"message": "log in", "request_id": "1"}, status), cut_off:
                self.server.script("allow", page)
                self.server.script("elections/campaign", page)
                for call in lambda: client.allow("api", on_unavailable="allow"), lambda: client.campaign("a"):
                    with self.assertRaises(holdfast.HoldfastError) as caught:
                        call()
                    self.assertEqual(caught.exception.code, kind)


class Waits(TestCase):
    def test_a_wait_outlasts_the_timeout_and_warns_once(self):
        client = self.client(on_attempt=lambda each: each.result == "OK" or self.skip_time(20))
        for wait in 600, math.inf:
            warnings = self.record_warnings()
            for operation in "check-period", "acquire", "check-run":
                self.server.script(f"locks/{operation}", problem(503, "UNAVAILABLE"), Reply(b"", 404))
            self.assertTrue(client.run_once("a", lambda *_: None, per=3600, wait=wait, ttl=600, max_hold=30).ran)
            self.assertEqual(len(warnings), 1, warnings)

    def test_a_request_that_an_outage_has_delayed_does_not_extend_the_wait(self):
        self.server.script("locks/acquire", problem(503, "UNAVAILABLE"))
        self.server.hold_back("locks/acquire")
        self.server.script("locks/acquire", refusal("WAIT_TIMEOUT"))
        with ThreadPoolExecutor() as threads:
            call = threads.submit(self.client(timeout=600, attempt_timeout=600).lock, "a", wait=4)
            self.server.wait_for("locks/acquire", 2)
            self.skip_time(4)
            self.assertEqual(call.exception(DEADLINE).code, "WAIT_TIMEOUT")
        self.assertEqual([(request.operation, request.body.get("wait")) for request in self.server.received[1:]],
                         [("locks/acquire", "4s"), ("locks/cancel", None), ("locks/acquire", "0.001s")])

    def test_a_long_retry_after_does_not_end_a_wait(self):
        self.server.script("locks/acquire", Reply(b"", 429, {"Retry-After": "3600"}))
        warnings = self.record_warnings()
        with ThreadPoolExecutor() as threads:
            call = threads.submit(self.client(timeout=600).lock, "a", wait=60)
            wait_until(lambda: warnings, "the outage")
            wait_until(lambda: self.skip_time(1) or call.done(), "the end of the wait")
            self.assertTrue(call.result().token)
