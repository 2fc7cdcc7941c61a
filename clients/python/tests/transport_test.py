"""Tests failover, errors, credentials, rate limit requests and the connections to an agent."""

import os
import pathlib
import pickle
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import holdfast
from fake_server import DEADLINE, Reply, TestCase, problem, wait_until
from holdfast._connection import Connection
from holdfast._endpoints import Endpoint
from holdfast._pool import Pool
from holdfast._steps import run_blocking


class Calls(TestCase):
    def test_a_lock_and_its_release_are_two_requests_on_one_connection(self):
        client = self.client()
        for _ in range(2):
            client.lock("a").release()
        self.assertEqual([(request.operation, request.connection) for request in self.server.received],
                         [("locks/acquire", 0), ("locks/release", 0)] * 2)
        self.assertEqual(self.server.received[2].body["client"]["answered_below"], "2")

    def test_all_calls_move_to_the_next_endpoint(self):
        attempts, dead = [], self.dead_address()
        client = self.client([dead, self.server.address], on_attempt=attempts.append)
        client.lock("a").release()
        self.assertEqual([(attempt.operation, attempt.endpoint, attempt.result) for attempt in attempts],
                         [("locks/acquire", dead, "UNAVAILABLE"), ("locks/acquire", self.server.address, "OK"),
                          ("locks/release", self.server.address, "OK")])

    def test_a_busy_client_follows_the_leader_and_reports_the_home(self):
        leader = self.start_server()
        reply = Reply(headers={"Holdfast-Leader": leader.address, "Holdfast-Home": "a@b"})
        self.server.script("locks/describe", *[reply] * 16)
        client = self.client([self.server.address, leader.address])
        with mock.patch("holdfast._time._read_clock", lambda: 0):
            for _ in range(17):
                client.describe("a")
        self.assertEqual((len(self.server.received), len(leader.received), client.home), (16, 1, "a@b"))

    def test_a_long_poll_leaves_a_stalled_endpoint(self):
        other = self.start_server()
        self.server.hold_back("locks/acquire")
        self.server.script("/healthz", Reply(drop=True))
        with ThreadPoolExecutor() as threads:
            waiter = threads.submit(self.client([self.server.address, other.address]).lock, "a", wait=600)
            first = self.server.wait_for("locks/acquire")[0]
            self.skip_time(6)
            self.assertTrue(waiter.result().held)
        self.assertEqual(other.requests("locks/acquire")[0].body, first.body)

    def test_a_failure_retires_every_connection_to_its_endpoint(self):
        client = self.client()
        for failure in (problem(503, "UNAVAILABLE"), Reply(b"<html>", 502), Reply(b"<html>", 504)):
            self.server.received.clear()
            with ThreadPoolExecutor() as threads:
                busy, idle = self.server.hold_back("locks/describe"), self.server.hold_back("locks/describe", 2)
                calls = []
                for count in (1, 2, 3):
                    calls.append(threads.submit(client.describe, "a"))
                    self.server.wait_for("locks/describe", count)
                idle.set()
                calls[1].result(), calls[2].result()
                old = {request.connection for request in self.server.received}
                self.server.script("locks/describe", failure)
                client.describe("a")
                self.assertNotIn(self.server.received[-1].connection, old)
                busy.set()
            wait_until(lambda: old <= self.server.ended, "the end of the old connections")

    def test_a_waiter_with_one_endpoint_is_sent_again_before_its_connection_is_closed(self):
        self.server.hold_back("locks/acquire")
        gate = self.server.hold_back("locks/acquire")
        with ThreadPoolExecutor() as threads:
            waiter = threads.submit(self.client().lock, "a", wait=600)
            self.server.wait_for("locks/acquire")
            self.skip_time(5)
            first, second = self.server.wait_for("locks/acquire", 2)
            self.assertRaises(BlockingIOError, self.server.connections[0].recv, 1, socket.MSG_DONTWAIT)
            gate.set()
            self.assertTrue(waiter.result().held)
        self.assertEqual((second.body, second.connection), (first.body, 1))
        self.assertEqual(self.server.connections[0].recv(1), b"")

    def test_a_waiter_that_lost_its_place_queues_again_unless_it_was_cancelled(self):
        def refused(code, **cause):
            return Reply({"refused": {"code": code, **cause}})

        client = self.client()
        self.server.script("locks/acquire", refused("ACQUIRE_CANCELLED"), refused("ENDED", cause="UNCONFIRMED"),
                           refused("ACQUIRE_CANCELLED", cause="DETACHED_TOO_LONG"), refused("SESSION_ENDED"))
        self.assertTrue(client.lock("a", wait=600).held)
        bodies = [request.body for request in self.server.requests("locks/acquire")]
        self.assertEqual(len({body["request_id"] for body in bodies}), 5)
        self.assertLess(float(bodies[-1]["wait"].removesuffix("s")), 600)
        for wait, cause in ((600, "CANCELLED"), (float("inf"), "CANCELLED"), (0, "DETACHED_TOO_LONG")):
            self.server.script("locks/acquire", refused("ACQUIRE_CANCELLED", cause=cause))
            self.assertRaises(holdfast.Refused, client.lock, "b", wait=wait)

    def test_each_error_has_its_class(self):
        client = self.client(timeout=30)
        for reply, kind, code in (
                (problem(400, "INVALID_ARGUMENT", field="ttl", limit="1s"), holdfast.InvalidArgument, None),
                (problem(401, "UNAUTHENTICATED"), holdfast.Unauthenticated, None),
                (problem(403, "PERMISSION_DENIED"), holdfast.PermissionDenied, None),
                (problem(404, "NOT_FOUND"), holdfast.NotFound, None),
                (problem(409, "FAILED_PRECONDITION"), holdfast.Unsupported, "UNSUPPORTED"),
                (problem(429, "OVERLOADED", retry_after="60s"), holdfast.Unavailable, None),
                (problem(500, "INTERNAL", retry_after="60s"), holdfast.UnknownOutcome, "UNKNOWN_OUTCOME")):
            self.server.script("locks/acquire", reply)
            with self.assertRaises(kind) as caught:
                client.lock("a")
            error = pickle.loads(pickle.dumps(caught.exception))
            self.assertEqual((error.code, error.field), (code or reply.body["reason"], reply.body.get("field", "")))

    def test_the_outcome_stays_unknown_after_a_later_rejection(self):
        self.server.script("locks/acquire", Reply(drop=True), problem(503, "UNAVAILABLE", retry_after="60s"))
        self.assertRaises(holdfast.UnknownOutcome, self.client().lock, "a")
        self.server.wait_for("locks/cancel")

    def test_an_unreachable_service_and_an_unanswered_read_are_unavailable(self):
        self.assertRaises(holdfast.Unavailable, self.client(self.dead_address(), timeout=0.05).lock, "a")
        self.server.hold_back("locks/describe")
        self.assertRaises(holdfast.Unavailable, self.client(timeout=0.05).describe, "a")

    def test_a_foreign_response_is_not_used_and_neither_is_its_connection(self):
        grant = {"lease_id": "foreign", "fencing_token": "7", "fence": "7@b", "ttl": "30s", "remaining": "30s"}
        self.server.script("locks/acquire", Reply({"resource": "b", "granted": grant}),
                           Reply({"resource": "%41", "request_id": "other", "granted": grant}),
                           Reply({"resource": "%41", "name": "A", "request_id": "",
                                  "granted": {**grant, "fencing_token": "8"}}))
        self.assertEqual(self.client().lock("A").token, 8)
        self.assertEqual([request.connection for request in self.server.received], [0, 1, 2])

    def test_a_response_that_has_arrived_during_a_pause_is_read(self):
        near, far = socket.socketpair()
        self.addCleanup(near.close)
        self.addCleanup(far.close)
        near.setblocking(False)
        connection = Connection(Endpoint(), pinned=False)
        connection.deadline, connection.awaits_response = holdfast.now() + 3, True

        def find_nothing_and_pause(size):
            connection._socket = near
            self.skip_time(5)
            far.send(b"HTTP/1.1 204 No Content\r\n\r\n")
            raise BlockingIOError

        connection._socket = mock.Mock(recv=find_nothing_and_pause, fileno=near.fileno)
        run_blocking(connection.receive(holdfast.Cancellation()))
        self.assertEqual(connection.response.head.status, 204)

    def test_a_connection_with_bytes_after_its_response_is_not_used_again(self):
        self.server.script("locks/describe", Reply(b'{"queue_length":0}HTTP', headers={"Content-Length": "18"}))
        client = self.client()
        self.assertEqual([client.describe("a").queue_length for _ in range(2)], [0, 0])
        self.assertEqual([request.connection for request in self.server.received], [0, 1])

    def test_a_pause_before_an_attempt_does_not_use_up_its_time(self):
        take, attempts = Pool.take, []
        with mock.patch.object(Pool, "take", lambda *arguments: self.skip_time(100) or take(*arguments)):
            self.client(timeout=1000, attempt_timeout=60, on_attempt=attempts.append).describe("a")
        self.assertEqual([attempt.result for attempt in attempts], ["OK"])

    def test_few_connections_stay_open_after_a_burst(self):
        client, gate = self.client(timeout=600, attempt_timeout=600), self.server.hold_back("locks/describe", 20)
        with ThreadPoolExecutor(20) as threads:
            threads.map(client.describe, ["a"] * 20)
            self.server.wait_for("locks/describe", 20)
            gate.set()
        self.skip_time(1)
        wait_until(lambda: len(self.server.ended) == 16, "the end of the surplus connections")
        self.assertEqual((client.describe("a").state, len(self.server.connections)), ("FREE", 20))

    def test_a_finalizer_on_the_thread_of_the_scheduler_cannot_deadlock_with_the_pool(self):
        def call_at(*_):
            finalizers.submit(pool.put_back, Connection(Endpoint(), pinned=False)).result(DEADLINE)

        pool = Pool(scheduler := mock.Mock(**{"call_at.side_effect": call_at}))
        with ThreadPoolExecutor() as finalizers:
            for _ in range(5):
                connection = Connection(Endpoint(), pinned=False)
                connection._socket = mock.Mock()
                pool.put_back(connection)
        scheduler.call_at.assert_called_once()

    def test_a_connection_error_says_if_the_port_was_not_given(self):
        with mock.patch.object(Connection, "connect", side_effect=ConnectionRefusedError("refused")):
            for endpoint, message in (("https://host", "^host:7420: refused .*no port.* host:443"),
                                      ("[::1]", "no port"), ("https://host:7420/", "^host:7420: refused$")):
                client = self.client(endpoint, timeout=0.01)
                self.assertRaisesRegex(holdfast.Unavailable, message, client.describe, "a")
                self.assertRaisesRegex(holdfast.Unavailable, message, client.watch)

    def test_redirects_and_proxy_variables_are_ignored(self):
        other = self.start_server()
        os.environ["http_proxy"] = os.environ["HTTP_PROXY"] = f"http://{other.address}"
        self.server.script("locks/describe", Reply(b"", 307, {"Location": f"http://{other.address}/"}), Reply(b"<p>"))
        self.assertEqual(self.client().describe("a").state, "FREE")
        self.assertEqual(other.connections, [])

    def test_failing_hooks_do_no_harm(self):
        with self.assertLogs("holdfast", "DEBUG") as logs:
            with self.client(on_attempt=lambda _: 1 / 0, on_state_change=lambda _: 1 / 0).lock("a") as lock:
                self.assertTrue(lock.held)
        self.assertIn("ZeroDivisionError", str(logs.output))
        self.assertNotIn("secret", str(logs.output))


class Options(TestCase):
    def test_the_environment_applies_unless_it_is_empty_or_overridden(self):
        os.environ.update(HOLDFAST_ENDPOINTS=self.server.address, HOLDFAST_NAMESPACE="jobs", HOLDFAST_TOKEN_FILE="",
                          HOLDFAST_CA="")
        for options in ({}, {"namespace": "other"}):
            with holdfast.Client(**options) as client:
                client.describe("a")
        self.assertEqual([request.body["namespace"] for request in self.server.received], ["jobs", "other"])

    def test_invalid_options_are_reported_at_once(self):
        missing = os.path.join(self.folder, "missing")
        for field, options in (("token_file", {"token_file": missing}), ("token", {"token": "a\r\nb: c"}),
                               ("ca", {"ca": missing}), ("cert", {"cert": missing}), ("cert", {"key": missing}),
                               ("tls", {"tls": False, "ca": missing}), ("timeout", {"timeout": 0})):
            with self.assertRaises(holdfast.InvalidArgument) as caught:
                self.client(**options)
            self.assertEqual(caught.exception.field, field)

    def test_a_token_file_is_read_again_after_a_rejection_and_after_a_while(self):
        path = pathlib.Path(self.folder, "token")
        path.write_text("one")
        client = self.client(token_file=path)
        client.describe("a")
        path.write_text("two")
        self.server.script("locks/describe", problem(401, "UNAUTHENTICATED"))
        client.describe("a")
        for change in (path.unlink, lambda: path.write_text("three")):
            change()
            self.skip_time(11)
            client.describe("a")
        self.assertEqual([request.headers["Authorization"].split()[1] for request in self.server.received],
                         ["one", "one", "two", "two", "three"])

    def test_a_pickled_client_has_the_options_and_nothing_else(self):
        path = pathlib.Path(self.folder, "token")
        path.write_text("secret")
        client = self.client(namespace="jobs", token_file=path)
        lock, pickled = client.lock("a"), pickle.dumps(client)
        self.assertNotIn(b"secret", pickled)
        with pickle.loads(pickled) as copy:
            copy.describe("a")
        request = self.server.received[-1]
        self.assertEqual((request.body["namespace"], request.headers["Authorization"], request.connection, lock.held),
                         ("jobs", "Bearer secret", 1, True))
        self.assertRaisesRegex(TypeError, "belongs to this process", pickle.dumps, lock)
        secured = pickle.loads(pickle.dumps(holdfast.AsyncClient(self.server.address, tls=True)))
        self.assertIsNotNone(secured._core.config.tls.get())

    def test_a_failing_token_function_is_an_error_without_its_message(self):
        with self.assertRaises(holdfast.Unauthenticated) as caught:
            self.client(token=lambda: {}["secret"]).describe("a")
        self.assertNotIn("secret", str(caught.exception))


class RateLimits(TestCase):
    def test_a_refusal_is_a_result(self):
        self.server.script("allow", Reply({"allowed": True, "remaining": 4}),
                           problem(429, "EMPTY", retry_after="10s"),
                           problem(503, "NO_LEASE", type="https://iana.org/#temporary-reduced-capacity"))
        client = self.client()
        self.assertEqual([client.allow("api", 7) for _ in range(3)], [
            holdfast.Decision(True, "", 0, 4), holdfast.Decision(False, "EMPTY", 10, None),
            holdfast.Decision(False, "NO_LEASE", 0, None)])
        self.assertFalse(holdfast.Decision(False, "EMPTY", 10, None))

    def test_a_written_request_is_never_sent_again(self):
        client = self.client([self.dead_address(), self.server.address])
        self.server.script("allow", Reply(drop=True), problem(503, "UNAVAILABLE"))
        self.assertRaises(holdfast.UnknownOutcome, client.allow, "api")
        self.assertRaises(holdfast.Unavailable, client.allow, "api")
        self.assertEqual(len(self.server.received), 2)

    def test_a_dead_connection_is_noticed_before_the_request_is_written(self):
        client = self.client()
        client.allow("api")
        self.server.disconnect()
        wait_until(lambda: self.server.ended, "the end of the connection")
        self.assertTrue(client.allow("api"))

    def test_only_a_namespace_other_than_the_default_is_sent(self):
        self.assertTrue(self.client(namespace="jobs").allow("api") and self.client().allow("api"))
        self.assertEqual([request.body.get("namespace") for request in self.server.received], ["jobs", None])


class Agents(TestCase):
    def setUp(self):
        super().setUp()
        self.server = self.start_server(os.path.join(self.folder, "agent.sock"))

    def test_an_abandoned_connection_stays_open_and_is_used_again(self):
        client, cancel = self.client(), holdfast.Cancellation()
        client.lock("a")
        gate = self.server.hold_back("locks/acquire")
        with ThreadPoolExecutor() as threads:
            waiter = threads.submit(client.lock, "b", wait=60, cancel=cancel)
            self.server.wait_for("locks/acquire", 2)
            cancel.cancel()
            self.assertRaises(holdfast.Cancelled, waiter.result)
        self.assertEqual(client.lock("c").name, "c")
        gate.set()

        def first_connection_is_reused():
            """The idle connections are taken by waiters, one after the other."""
            count = len(self.server.requests("locks/acquire"))
            self.server.hold_back("locks/acquire")
            threading.Thread(target=self.assertRaises, args=(holdfast.Cancelled, client.lock, "d")).start()
            return self.server.wait_for("locks/acquire", count + 1)[-1].connection == 0

        wait_until(first_connection_is_reused, "a request on the first connection")
        self.assertEqual(self.server.received[0].headers["Holdfast-Linger"], "0")
        self.assertEqual(self.server.ended, set())

    def test_a_connection_with_a_foreign_response_stays_open_but_unused(self):
        self.server.script("locks/acquire", Reply({"resource": "b", "refused": {"code": "HELD"}}))
        client = self.client()
        self.assertTrue(client.lock("a").held and client.lock("c").held)
        self.assertEqual([request.connection for request in self.server.received], [0, 1, 1])
        self.assertRaises(BlockingIOError, self.server.connections[0].recv, 1, socket.MSG_DONTWAIT)

    def test_an_oversized_request_is_not_sent(self):
        self.assertRaises(holdfast.InvalidArgument, self.client().lock, "a", metadata={"a": "x" * 70000})
        self.assertEqual(self.server.received, [])

    def test_connections_outlast_a_block_that_runs_while_the_client_is_closed(self):
        client = self.client()
        with self.assertRaises(holdfast.LockLost), client.lock("a"):
            client.close()
            self.assertRaises(BlockingIOError, self.server.connections[0].recv, 1, socket.MSG_DONTWAIT)
        wait_until(lambda: 0 in self.server.ended, "the end of the connection")
