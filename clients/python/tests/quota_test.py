"""Tests what the conformance suite cannot show of rate limits: requests, agents and probes."""

import asyncio
import contextlib
import io
import logging
import math
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import holdfast
from fake_server import DEADLINE, Reply, TestCase, in_event_loop, problem, wait_until
from holdfast._core import MAX_LOOP_CALLS


def agent_refusal(reason):
    return problem(503, reason, type="https://iana.org/#temporary-reduced-capacity")


class Requests(TestCase):
    def test_only_the_options_that_are_used_are_sent(self):
        client = self.client()
        client.allow("api", cost=0.1 + 0.2)
        client.allow("api", 7, cost=1e-7, action="refund", window=60, hash_key=True, wait=math.inf)
        client.allow_all(holdfast.Price(pool, cost=123456789.123) for pool in "ab")
        self.assertEqual([request.body for request in self.server.received], [
            {"pool": "api", "cost": 0.3, "action": "take"},
            {"pool": "api", "key": "7", "cost": 0.001, "action": "refund", "window": 60, "hash_key": True,
             "wait": "86400s"},
            {"prices": [{"pool": pool, "cost": 123456789.123, "action": "take"} for pool in "ab"]}])

    def test_invalid_options_send_nothing(self):
        client = self.client()
        for options in {"wait": -1}, {"timeout": 0}, {"on_unavailable": True}:
            self.assertRaises(holdfast.InvalidArgument, client.allow, "api", **options)
        for prices in [], ["api"], "api":
            self.assertRaises(holdfast.InvalidArgument, client.allow_all, prices)
        self.assertEqual(self.server.received, [])

    def test_the_times_of_a_refusal_are_exact(self):
        body = {"reason": "EMPTY", "retry_after_ms": 100, "capacity": 5, "remaining": 0.5, "used": 4.5,
                "reset_after_ms": 1250, "window": 60}
        self.server.script("allow", Reply(body, 429, {"Retry-After": "1"}))
        self.assertEqual(vars(self.client().allow("api")), vars(holdfast.Decision(
            False, "EMPTY", 0.1, 0, limit=5, used=4.5, reset_after=1.25, window=60, headers={"Retry-After": "1"})))


class Turns(TestCase):
    def test_a_sleep_ends_when_the_time_is_advanced_or_the_client_is_closed(self):
        service, threads = self.memory_service(), ThreadPoolExecutor()
        service.set_pool("api", 1, per=3600)
        client = service.client()
        client.allow("api", "ann")
        call = threads.submit(client.allow, "api", "ann", wait=3600)
        wait_until(lambda: client.allow("api", "ann", cost=0).used > 1, "the turn")
        wait_until(lambda: service.advance(3600) or call.done(), "the end of the sleep")
        self.assertGreater(call.result().waited, 3500)

        client.allow("api", "bob")
        call = threads.submit(client.allow, "api", "bob", wait=3600)
        wait_until(lambda: client.allow("api", "bob", cost=0).used > 1, "the turn")
        client.close()
        self.assertRaises(holdfast.ClientClosed, call.result, DEADLINE)

    @in_event_loop
    async def test_sleeping_tasks_do_not_delay_other_calls(self):
        count = MAX_LOOP_CALLS + 1
        self.server.script("allow", *[Reply({"allowed": True, "wait_ms": 3_600_000})] * count)
        async with holdfast.AsyncClient(self.server.address) as client:
            sleepers = [asyncio.create_task(client.allow("api", wait=3600)) for _ in range(count)]
            await asyncio.to_thread(self.server.wait_for, "allow", count)
            self.assertTrue(await client.allow("api"))
            self.assertTrue(all([sleeper.cancel() for sleeper in sleepers]))


class Restarts(TestCase):
    def setUp(self):
        super().setUp()
        self.stop_clock()

        async def skip(seconds, cancel):
            self.skip_time(seconds)

        pauses = mock.patch("holdfast._quota.sleep", skip)
        pauses.start()
        self.addCleanup(pauses.stop)

    def time_until_failure(self, client, **options):
        started = holdfast.now()
        self.assertRaises(holdfast.Unavailable, client.allow, "api", **options)
        return holdfast.now() - started

    def test_a_request_that_was_refused_without_effect_is_retried_but_not_in_an_overload(self):
        client = self.client()
        client.describe("a")
        self.server.script("allow", problem(503, "UNAVAILABLE"), Reply(), problem(503, "OVERLOADED"),
                           problem(503, "UNAVAILABLE"), problem(503, "UNKNOWN_OUTCOME"))
        self.assertTrue(client.allow("api"))
        self.assertEqual(self.time_until_failure(client), 0)
        self.assertRaises(holdfast.UnknownOutcome, client.allow, "api")
        self.assertEqual(len(self.server.requests("allow")), 5)

    def test_all_calls_share_the_two_seconds_and_keep_their_own_timeouts(self):
        client = self.client()
        client.describe("a")
        self.skip_time(100)
        self.server.script("allow", *[problem(503, "UNAVAILABLE")] * 100)
        self.assertTrue(0.25 <= self.time_until_failure(client, timeout=0.5) < 0.5)
        self.time_until_failure(client)
        self.assertAlmostEqual(holdfast.now(), 102)
        self.assertEqual(self.time_until_failure(client), 0)

    def test_a_client_that_has_never_had_a_response_retries_only_on_request(self):
        client = self.client(self.dead_address())
        self.assertEqual(self.time_until_failure(client), 0)
        self.assertTrue(4.75 <= self.time_until_failure(client, timeout=5, on_unavailable="retry") < 5)

    def test_in_memory_only_retry_waits(self):
        service = self.memory_service()
        service.set_pool("api", 10)
        client = service.client(on_attempt=lambda _: holdfast.now() > 3 and service.set_available(True))
        client.allow("api", "ann")
        service.set_available(False)
        self.assertEqual(self.time_until_failure(client, key="ann"), 0)
        self.assertTrue(client.allow("api", "ann", on_unavailable="retry"))


class UncheckedRequests(TestCase):
    def test_admissions_and_dropped_charges_and_refunds_count(self):
        client, away = self.client(), problem(503, "UNAVAILABLE")
        uncounted = Reply({"allowed": True, "counted": False, "reason": "UNAVAILABLE"})
        for reply, policy, action, count in [
                (Reply(), "allow", "take", 0), (away, "allow", "take", 1), (away, "deny", "take", 0),
                (away, "deny", "charge", 1), (away, "allow", "charge", 1), (away, "allow", "refund", 1),
                (uncounted, None, "take", 1), (uncounted, "retry", "take", 1), (uncounted, "deny", "take", 0),
                (agent_refusal("NO_LEASE"), "allow", "take", 1), (problem(503, "OVERLOADED"), "allow", "take", 0)]:
            before = client.unchecked_requests
            self.server.script("allow", reply)
            client.allow("api", action=action, on_unavailable=policy)
            self.assertEqual(client.unchecked_requests - before, count, (reply, policy, action))

    def test_the_warnings_are_rare_and_add_up_to_the_total(self):
        self.stop_clock()
        client, warnings = self.client(), self.record_warnings()

        def counts_after(seconds, failures):
            self.skip_time(seconds)
            self.server.script("allow", *[problem(503, "UNAVAILABLE", detail="no bucket for ann")] * failures)
            for _ in range(failures or 1):
                client.allow("api", "ann", on_unavailable="allow")
            return [int(warning.split()[0]) for warning in warnings]

        self.assertEqual([counts_after(*step) for step in [(0, 3), (10, 2), (9, 0), (1, 0), (0, 2)]],
                         [[1], [1, 3], [1, 3], [1, 3, 1], [1, 3, 1]])
        client.close()
        self.assertEqual((len(warnings), client.unchecked_requests), (4, 7))
        self.assertRegex(warnings[-1], "^2 .* pool api: UNAVAILABLE$")

    def test_only_this_warning_goes_to_standard_error_and_only_if_logging_is_not_configured(self):
        logger = logging.getLogger("holdfast")
        logger.propagate = True
        for handlers, lines in ([], 1), ([logging.NullHandler()], 0):
            out = io.StringIO()
            with mock.patch.object(logging.root, "handlers", handlers), contextlib.redirect_stderr(out):
                logger.warning("another warning")
                self.client(self.dead_address()).allow("api", on_unavailable="allow")
            self.assertEqual(["refused" in line for line in out.getvalue().splitlines()], [True] * lines)


class Outages(TestCase):
    def time_out(self, client, server):
        """Lets one call time out, and returns the gate that holds back its response and that of the first probe."""
        gate = server.hold_back("allow", 2)
        with ThreadPoolExecutor() as threads:
            call = threads.submit(client.allow, "api", "secret", hash_key=True, action="refund", window=60)
            server.wait_for("allow")
            self.skip_time(1000)
            self.assertRaises(holdfast.UnknownOutcome, call.result)
        return gate

    def time_out_after_half_a_second(self, client, server):
        call = self.threads.submit(client.allow, "api", timeout=0.5, on_unavailable="deny")
        wait_until(lambda: any(request.body["cost"] for request in server.received), "the request")
        self.skip_time(0.5)
        self.assertFalse(call.result(DEADLINE))

    def test_each_endpoint_that_refuses_connections_gets_one_attempt(self):
        attempts = []
        client = self.client([self.dead_address(), self.dead_address()], on_attempt=attempts.append)
        self.assertRaises(holdfast.Unavailable, client.allow, "api")
        self.assertEqual(len(attempts), 2)

    def test_the_choice_also_overrules_an_agent_but_not_an_overload(self):
        uncounted = Reply({"allowed": True, "counted": False, "reason": "UNAVAILABLE"})
        client = self.client()
        for reply, policy, expected in [
                (agent_refusal("NO_LEASE"), "allow", (True, "NO_LEASE", False)),
                (agent_refusal("UNAVAILABLE"), None, (False, "UNAVAILABLE", False)),
                (uncounted, None, (True, "UNAVAILABLE", False)),
                (uncounted, "deny", (False, "UNAVAILABLE", False)),
                (Reply(drop=True), "allow", (True, "UNAVAILABLE", False)),
                (problem(429, "OVERLOADED"), "allow", (False, "OVERLOADED", True)),
                (problem(503, "OVERLOADED"), "allow", (False, "OVERLOADED", False))]:
            self.server.script("allow", reply)
            decision = client.allow("api", on_unavailable=policy)
            self.assertEqual((decision.allowed, decision.reason, decision.counted), expected)

    def test_one_probe_replaces_all_calls_until_it_gets_a_response(self):
        client = self.client(timeout=600, attempt_timeout=600)
        gate = self.time_out(client, self.server)
        probe = self.server.wait_for("allow", 2)[1]
        self.assertEqual(probe.body, {"pool": "api", "key": "secret", "hash_key": True, "action": "check", "cost": 0})
        for _ in range(3):
            self.assertRaisesRegex(holdfast.Unavailable, "was not sent", client.allow, "api")
        self.assertEqual(len(self.server.received), 2)
        gate.set()
        wait_until(lambda: client.allow("api", on_unavailable="deny"), "the recovery")

    def test_one_silent_endpoint_is_no_outage(self):
        other = self.start_server()
        client = self.client([self.server.address, other.address], timeout=600, attempt_timeout=600)
        other.hold_back("allow")
        self.time_out(client, self.server)
        other.wait_for("allow")
        self.assertTrue(client.allow("api"))

    def test_calls_that_time_out_at_each_endpoint_need_not_wait_for_the_probes(self):
        servers = [self.server, self.start_server(), self.start_server()]
        for server in servers:
            server.hold_back("allow", 9)
        client = self.client([server.address for server in servers])
        self.stop_clock()
        for server in servers:
            self.time_out_after_half_a_second(client, server)
        self.assertRaisesRegex(holdfast.Unavailable, "was not sent", client.allow, "api", timeout=0.5)

    def test_a_short_timeout_does_not_fail_the_calls_that_wait_longer(self):
        client = self.client(timeout=600, attempt_timeout=0.5)
        self.server.hold_back("allow", 2)
        self.stop_clock()
        self.time_out_after_half_a_second(client, self.server)
        self.server.wait_for("allow", 2)
        self.assertTrue(client.allow("api"))

    def test_an_outage_is_forgotten_while_the_process_is_frozen(self):
        client = self.client(timeout=600, attempt_timeout=600)
        self.time_out(client, self.server)
        self.server.wait_for("allow", 2)
        self.skip_time(10_000)
        self.assertTrue(client.allow("api"))

    @in_event_loop
    async def test_a_timeout_includes_the_wait_for_a_connection(self):
        gate = self.server.hold_back("locks/describe", MAX_LOOP_CALLS)
        async with holdfast.AsyncClient(self.server.address, timeout=600, attempt_timeout=600) as client:
            calls = asyncio.gather(*[client.describe("a") for _ in range(MAX_LOOP_CALLS)])
            await asyncio.to_thread(self.server.wait_for, "locks/describe", MAX_LOOP_CALLS)
            with self.assertRaisesRegex(holdfast.Unavailable, "before its request was sent"):
                await client.allow("api", timeout=0.01)
            gate.set()
            await calls
            self.assertEqual(client._core.loop_calls.get()._value, MAX_LOOP_CALLS)
