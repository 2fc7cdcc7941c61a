"""Tests what the conformance scenarios do not show of shared locks and semaphores."""

import asyncio
import math
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import holdfast
from fake_server import DEADLINE, Reply, TestCase, in_event_loop, problem, refusal, wait_until
from holdfast import LockRequest, Share, Sharing

SHARED = "locks/acquire-shared"


class Requests(TestCase):
    def test_invalid_options_are_refused_before_anything_is_sent(self):
        client = self.client()
        cases = [({"limit": 2.0}, "limit"), ({"limit": True}, "limit"), ({"limit": "4"}, "limit"),
                 ({"limit": -1}, "limit"), ({"limit": 2, "permits": 1.5}, "permits"), ({"permits": 1}, "permits"),
                 ({"shared": "no"}, "shared")]
        for options, field in cases:
            for call in (client.lock, client.locked, holdfast.AsyncClient(self.server.address).lock,
                         lambda name, **options: client.lock_all(["a", LockRequest(name, **options)])):
                with self.assertRaises(holdfast.InvalidArgument) as caught:
                    call("b", **options)
                self.assertEqual(caught.exception.field, field)
        self.assertRaisesRegex(holdfast.InvalidArgument, "list", client.lock_all, LockRequest("a"))
        self.assertEqual(self.server.received, [])

    def test_a_permanent_error_ends_even_an_endless_wait(self):
        self.server.script(SHARED, problem(409, "FAILED_PRECONDITION"), problem(404, "NOT_FOUND", field="namespace"))
        with self.client() as client:
            for error in holdfast.Unsupported, holdfast.NotFound:
                self.assertRaises(error, client.lock, "a", shared=True, wait=math.inf)
        self.assertEqual([request.operation for request in self.server.received], [SHARED] * 2)

    def test_a_waiter_that_has_lost_its_place_queues_again_with_its_options(self):
        self.server.script(SHARED, refusal("ACQUIRE_CANCELLED"))
        lock = self.client().lock("a", limit=4, permits=2, wait=DEADLINE)
        self.assertEqual([(each.body["limit"], each.body["permits"]) for each in self.server.requests(SHARED)],
                         [(4, 2)] * 2)
        self.assertEqual((lock.token, lock.fence, lock.shared, lock.slot, lock.slot_fence),
                         (42, "40@a", True, None, None))

    def test_the_cleanup_of_another_request_delays_a_shared_one_only_after_a_refusal(self):
        client = self.client(attempt_timeout=10 * DEADLINE, timeout=10 * DEADLINE)
        withdrawn = self.server.hold_back("locks/cancel")
        self.server.script(SHARED, problem(500, "INTERNAL", retry_after="3600s"), Reply(), refusal("HELD"))
        self.assertRaises(holdfast.UnknownOutcome, client.lock, "a", limit=2)
        with ThreadPoolExecutor() as threads:
            try:
                threads.submit(client.lock, "a", limit=2).result(DEADLINE).release()
                refused_at_first = threads.submit(client.lock, "a", limit=2)
                self.server.wait_for(SHARED, 3)
            finally:
                withdrawn.set()
            self.assertTrue(refused_at_first.result(DEADLINE).held)


class Holders(TestCase):
    def setUp(self):
        super().setUp()
        self.service = self.memory_service()
        self.ann = self.service.client(owner="ann")
        self.threads = ThreadPoolExecutor()
        self.addCleanup(self.threads.shutdown, wait=False)

    def test_only_a_second_request_of_the_same_thread_is_warned_of(self):
        warnings = self.record_warnings()
        with self.ann.lock("a", shared=True):
            other = self.threads.submit(self.ann.lock, "a", shared=True, wait=DEADLINE).result(DEADLINE)
            self.assertEqual(warnings, [])
            self.ann.lock("a", shared=True, wait=DEADLINE).release()
        self.ann.lock("a", shared=True, wait=DEADLINE).release()
        other.release()
        self.assertEqual(len(warnings), 1)
        self.assertIn("not reentrant: a second request queues behind a waiting writer", warnings[0])

    def test_descriptions_refusals_and_changes_show_the_sharing(self):
        with self.ann.watch("a") as changes:
            first, second = self.ann.lock("a", limit=5, permits=2), self.ann.lock("a", limit=3)
            self.assertEqual([(change.share, change.slot, change.holders) for change in (next(changes), next(changes))],
                             [(Share(5, 2), None, 1), (Share(3, 1), 0, 2)])
        with self.assertRaisesRegex(holdfast.Refused, "HELD, 3 of 3 permits in use, held by 'ann' and 1 more") as held:
            self.ann.lock("a", shared=True)
        for length, shared in enumerate((False, True), 1):
            self.threads.submit(self.service.client().lock, "a", shared=shared, wait=DEADLINE)
            wait_until(lambda: self.ann.describe("a").queue_length == length, "the waiter")
        lock = self.ann.describe("a")
        self.assertEqual([lock.sharing, held.exception.sharing], [Sharing(2, 0, 3, 3)] * 2)
        self.assertEqual([(each.token, each.generation, each.share, each.slot) for each in lock.holders],
                         [(first.token, 1, Share(5, 2), None), (second.token, 1, Share(3, 1), 0)])
        self.assertEqual([(each.share, each.blocks_queue) for each in lock.queue],
                         [(None, True), (Share(None, 1), False)])

    def test_an_expired_holder_frees_only_its_own_slot(self):
        short, kept = self.ann.lock("a", limit=2, ttl=10, max_hold=5), self.ann.lock("a", limit=2)
        self.service.advance(60)
        self.assertEqual((short.held, kept.held, self.ann.lock("a", limit=2).slot), (False, True, 0))

    def test_a_decorated_function_runs_in_each_slot_at_once(self):
        together = threading.Barrier(3, timeout=DEADLINE)

        @self.ann.locked("a", limit=3, wait=DEADLINE)
        def work(_):
            together.wait()
            return holdfast.current_lock().slot

        self.assertEqual(sorted(self.threads.map(work, range(6))), [0, 0, 1, 1, 2, 2])

    @in_event_loop
    async def test_tasks_share_a_semaphore_without_a_warning(self):
        warnings, client, busy, counts = self.record_warnings(), self.service.async_client(), set(), []
        full = asyncio.Event()

        @client.lock("a", limit=3, wait=DEADLINE)
        async def work():
            slot = holdfast.current_lock().slot
            self.assertNotIn(slot, busy)
            busy.add(slot)
            counts.append(len(busy))
            if len(busy) == 3:
                full.set()
            await full.wait()
            busy.remove(slot)

        await asyncio.wait_for(asyncio.gather(*[work() for _ in range(10)]), DEADLINE)
        self.assertEqual((max(counts), len(counts), warnings), (3, 10, []))


class Connection:
    """Looks like a connection of psycopg2, and records the transactions and the fences that are checked."""

    def __init__(self):
        self.log = []
        self.info = mock.Mock(transaction_status=0)

    def __enter__(self):
        self.log.append("begin")

    def __exit__(self, kind, *_):
        self.log.append("rollback" if kind else "commit")

    def cursor(self):
        cursor = mock.MagicMock()
        cursor.__enter__.return_value.execute = lambda statement, values=(): self.log.extend(values)
        return cursor


class Fences(TestCase):
    def setUp(self):
        super().setUp()
        self.service = self.memory_service()
        self.locks = self.service.client().lock_all([LockRequest("a", limit=2), LockRequest("a-b", shared=True)])

    def test_the_fence_of_a_slot_is_used_on_request(self):
        connection, lock = Connection(), self.service.client().lock("a", limit=2)
        self.assertEqual([holdfast.fence_headers(lock, slot=slot)["Holdfast-Fence"] for slot in (False, True)],
                         ["1@a", "3@a/1"])
        holdfast.fence_transaction(connection, self.locks, check=True, slot=True)
        self.assertEqual(connection.log, ["2@a-b\n1@a/0"] * 2 + ["a-b", "a/0"])
        self.assertRaisesRegex(holdfast.InvalidArgument, "slot", holdfast.fence_headers, self.locks["a-b"], slot=True)

    def test_an_exclusive_holder_has_the_fences_of_all_slots(self):
        lock = self.service.client().lock("B/")
        self.assertEqual(lock.slot_fences(2), ["3@%42/%2f0", "3@%42/%2f1"])
        for call, count in (self.locks["a"], 1), (lock, 0), (lock, 1_000_001), (lock, True), (lock, 2.0):
            self.assertRaises(holdfast.InvalidArgument, call.slot_fences, count)

    def test_a_read_is_between_two_checks_in_transactions_of_their_own(self):
        connection = Connection()
        self.assertEqual(holdfast.fenced_read(connection, iter(self.locks), lambda own: own.log.append("read") or 7), 7)
        check = ["begin", "1@a", "2@a-b", "commit"]
        self.assertEqual(connection.log, [*check, "begin", "read", "commit", *check])

    @in_event_loop
    async def test_a_read_checks_the_fence_of_a_slot_on_request(self):
        blocking, asyncpg = Connection(), mock.MagicMock(spec=["is_in_transaction", "transaction"])
        holdfast.fenced_read(blocking, self.locks["a"], id, slot=True)
        self.assertEqual(blocking.log.count("1@a/0"), 2)
        asyncpg.is_in_transaction.return_value = False
        asyncpg.execute, asyncpg.fetchrow = mock.AsyncMock(), mock.AsyncMock()
        await holdfast.fenced_read_async(asyncpg, self.locks["a"], mock.AsyncMock(), slot=True)
        self.assertEqual([call.args[1] for call in asyncpg.fetchrow.await_args_list], ["1@a/0"] * 2)

    def test_a_read_has_no_result_if_the_lock_was_lost_or_the_work_is_still_to_come(self):
        with self.assertRaisesRegex(holdfast.InvalidArgument, "generator"):
            holdfast.fenced_read(Connection(), self.locks, lambda own: (row for row in own.log))
        with self.assertRaises(holdfast.LockLost):
            holdfast.fenced_read(Connection(), self.locks, lambda own: self.service.lose("a"))

    def test_a_read_never_commits_a_transaction_of_its_caller(self):
        connection = Connection()
        connection.info.transaction_status = 2
        self.assertRaisesRegex(holdfast.InvalidArgument, "not in one", holdfast.fenced_read, connection, self.locks, id)
        self.assertEqual(connection.log, [])
