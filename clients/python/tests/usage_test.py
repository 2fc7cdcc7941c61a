"""Tests the decorator, the maximum hold, local queues, and the warnings about mistakes."""

import asyncio
import gc
import inspect
from concurrent.futures import ThreadPoolExecutor

import holdfast
from fake_server import DEADLINE, TestCase, in_event_loop, refusal, wait_until


class InMemory(TestCase):
    def setUp(self):
        super().setUp()
        self.service = self.memory_service()
        self.blocking, self.asynchronous = self.service.client(), self.service.async_client()

    def is_free(self, name):
        return self.blocking.describe(name).holder is None


class Decorator(InMemory):
    def test_each_call_has_a_lock_whose_name_may_depend_on_its_arguments(self):
        for client in (self.blocking, self.asynchronous):
            @client.locked(lambda order, **_: f"orders/{order}")
            def ship(order, *, fail=False):
                """Ships."""
                return 1 / 0 if fail else holdfast.current_lock()

            first, second = ship(1), ship(order=1)
            self.assertEqual((first.name, second.token - first.token, ship.__doc__), ("orders/1", 1, "Ships."))
            self.assertRaises(ZeroDivisionError, ship, 1, fail=True)
            self.assertTrue(self.is_free("orders/1"))
            self.assertRaisesRegex(RuntimeError, "outside", holdfast.current_lock)

    @in_event_loop
    async def test_async_calls_take_turns_and_are_cancelled_by_a_loss(self):
        for decorator in (self.blocking.locked, self.asynchronous.locked, self.asynchronous.lock):
            @decorator("a", wait=DEADLINE)
            async def work(lose=False):
                if lose:
                    self.service.lose("a")
                await asyncio.sleep(DEADLINE if lose else 0)
                return holdfast.current_lock().token

            self.assertTrue(inspect.iscoroutinefunction(work))
            self.assertEqual(len(set(await asyncio.gather(work(), work()))), 2)
            with self.assertRaises(holdfast.LockLost):
                await work(lose=True)

    def test_work_that_would_run_after_the_release_is_refused(self):
        def generator():
            yield

        async def async_generator():
            yield

        for function in (generator, async_generator, 7):
            self.assertRaises(holdfast.InvalidArgument, self.blocking.locked("a"), function)
        hidden_coroutine = self.blocking.locked("a")(lambda: asyncio.sleep(0))
        self.assertRaisesRegex(holdfast.InvalidArgument, "coroutine", hidden_coroutine)
        self.assertRaisesRegex(holdfast.InvalidArgument, "ttl", self.blocking.locked, "a", ttl=0)

    def test_a_lock_that_is_used_as_a_decorator_is_released(self):
        for wrong in (self.blocking.lock("a"), self.blocking.lock_all(["b"]), self.asynchronous.lock_all(["c"])):
            self.assertRaisesRegex(TypeError, r"@client\.locked", wrong, print)
        self.assertTrue(all(map(self.is_free, "abc")))


class MaximumHold(TestCase):
    def test_a_check_shows_the_end_without_a_timer(self):
        lock = self.client().lock("a", ttl=300, max_hold=60)
        self.assertLessEqual(lock.time_left, 60)
        self.skip_time(60)
        self.assertRaisesRegex(holdfast.LockLost, "HOLD_LIMIT", lock.check)

    def test_it_begins_when_all_locks_are_acquired(self):
        client = self.client(on_attempt=lambda _: self.skip_time(100))
        self.assertTrue(30 < client.lock_all(["a", "b"], ttl=3000, max_hold=60).time_left <= 60)

    def test_it_is_positive_and_excludes_a_session(self):
        client = self.client()
        for options in ({"max_hold": 0}, {"max_hold": 5, "session": client.session()}):
            self.assertRaisesRegex(holdfast.InvalidArgument, "max", client.lock, "a", **options)


class LocalQueue(InMemory):
    @in_event_loop
    async def test_calls_get_the_lock_in_order_and_leave_nothing_behind(self):
        async def work(number):
            async with self.asynchronous.lock("%41" if number % 2 else "A", session=session, wait=DEADLINE):
                order.append(number)

        order = []
        async with self.asynchronous.session(queue_locally=True) as session:
            first = await self.asynchronous.lock("A", session=session)
            tasks = [asyncio.create_task(work(number)) for number in range(10)]
            await asyncio.sleep(0)
            tasks[3].cancel()
            await first.release()
            await asyncio.wait(tasks)
            self.assertEqual(order, [0, 1, 2, 4, 5, 6, 7, 8, 9])
            wait_until(lambda: not session._holds[0]._queues, "an empty table")

    def test_a_local_wait_ends_at_its_limit_and_with_the_session(self):
        for end, code in ((lambda: self.service.advance(600), "WAIT_TIMEOUT"),
                          (lambda: session.close(), "SESSION_ENDED"), (self.blocking.close, "CLIENT_CLOSED")):
            session = self.blocking.session(queue_locally=True)
            self.blocking.lock(code, session=session)
            self.assertRaisesRegex(holdfast.Refused, "ALREADY_HELD", self.blocking.lock, code, session=session)
            with ThreadPoolExecutor() as threads:
                waiter = threads.submit(self.blocking.lock, code, session=session, wait=600)
                (queue,) = session._holds[0]._queues.values()
                wait_until(lambda: queue[-1]._wakeup._callbacks, "the local wait")
                end()
                self.assertEqual(waiter.exception(DEADLINE).code, code)

    def test_a_waiter_that_a_call_without_a_wait_has_overtaken_goes_on_waiting(self):
        client = self.client()
        self.server.script("locks/acquire", refusal("ALREADY_HELD"))
        self.assertTrue(client.lock("a", session=client.session(queue_locally=True), wait=600).held)


class Warnings(InMemory):
    def setUp(self):
        super().setUp()
        gc.collect()  # Earlier tests may have left locks behind.
        self.warnings = self.record_warnings()

    def test_a_thread_that_waits_for_its_own_lock(self):
        with self.blocking.lock("A"), ThreadPoolExecutor() as threads:
            self.assertRaises(holdfast.Refused, threads.submit(self.blocking.lock, "A", wait=0.01).result)
            self.assertRaises(holdfast.Refused, self.blocking.lock, "A")
            self.assertEqual(self.warnings, [])
            self.assertRaises(holdfast.Refused, self.blocking.lock_all, ["%41"], wait=0.01)
        self.blocking.lock("A", wait=1).release()
        self.assertEqual(len(self.warnings), 1)
        self.assertIn("holds itself", self.warnings[0])

    @in_event_loop
    async def test_a_task_that_waits_for_its_own_lock(self):
        async with await asyncio.create_task(self.asynchronous.lock("a")):
            for run, count in ((asyncio.create_task, 0), (lambda call: call, 1)):
                with self.assertRaises(holdfast.Refused):
                    await run(self.asynchronous.lock("a", wait=0.01))
                self.assertEqual(len(self.warnings), count)

    @in_event_loop
    async def test_a_dropped_lock_or_session(self):
        self.blocking.lock("released").release()
        self.blocking.lock("limited", max_hold=600)
        with self.blocking.session() as session:
            self.blocking.lock("on a session", session=session)
        kept = self.blocking.lock_all(["kept"])["kept"]
        self.blocking.lock("a")
        await self.asynchronous.lock_all(["b"])
        self.blocking.session()
        gc.collect()
        self.assertRegex(" ".join(self.warnings), "^the lock 'a' was dropped.* 'b' was dropped.* the session")
        self.assertEqual((len(self.warnings), kept.held, self.is_free("a")), (3, True, False))
