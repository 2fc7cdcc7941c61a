"""Tests what the asynchronous API adds: cancellation in both directions, and an event loop that stays free."""

import asyncio
import concurrent.futures
import functools
import sys
import threading

import holdfast
from fake_server import DEADLINE, TestCase, events, wait_until


def with_client(test):
    @functools.wraps(test)
    def run(self):
        async def main():
            async with holdfast.AsyncClient(self.server.address) as client:
                await test(self, client)
        asyncio.run(main())
    return run


class AsyncApi(TestCase):
    async def received(self, operation, count=1):
        return await asyncio.to_thread(self.server.wait_for, operation, count)

    @with_client
    async def test_a_call_can_be_entered_awaited_or_run_as_a_task(self, client):
        async with client.lock("a") as lock:
            self.assertEqual(lock.fence, "42@a")
        await (await client.lock("b")).release()
        await (await asyncio.create_task(client.lock_all(["c"]))).release()
        self.assertEqual(len(self.server.requests("locks/release")), 3)

    @with_client
    async def test_a_loss_cancels_the_body_and_leaves_the_task_usable(self, client):
        losses = []
        with self.assertRaises(holdfast.LockLost):
            async with client.session() as session, client.lock("a", session=session, on_lost=losses.append) as lock:
                self.skip_time(29)
                await asyncio.sleep(DEADLINE)
                self.fail("the body was not cancelled")
        await client.describe("a")
        self.assertEqual((lock.lost.is_set(), len(losses)), (True, 1))
        if sys.version_info >= (3, 11):
            self.assertEqual(asyncio.current_task().cancelling(), 0)

    @with_client
    async def test_a_body_that_never_awaits_or_swallows_the_cancellation_fails_too(self, client):
        with self.assertRaises(holdfast.LockLost):
            async with client.lock("a"):
                self.skip_time(29)
        with self.assertRaises(holdfast.LockLost):
            async with client.lock("b"):
                self.skip_time(29)
                with self.assertRaises(asyncio.CancelledError):
                    await asyncio.sleep(DEADLINE)

    @with_client
    async def test_a_cancellation_from_outside_stays_one(self, client):
        async def work(lose):
            async with client.lock("a") as lock:
                if lose:
                    self.skip_time(29)
                    self.assertFalse(lock.held)
                asyncio.current_task().cancel()
                await asyncio.sleep(DEADLINE)

        # Before Python 3.11, a task cannot tell two simultaneous cancellations apart.
        for count, lose in enumerate([False, True] if sys.version_info >= (3, 11) else [False], 1):
            with self.assertRaises(asyncio.CancelledError):
                await asyncio.create_task(work(lose))
            await self.received("locks/release", count)

    @with_client
    async def test_a_cancelled_block_keeps_its_lock_and_its_session_for_the_stop_time(self, client):
        async def work():
            async with client.session(ttl=300) as session, client.lock("a", session=session, stop_time=60):
                asyncio.current_task().cancel()
                await asyncio.sleep(DEADLINE)

        await asyncio.wait([asyncio.create_task(work())])
        closing = asyncio.create_task(client.close())
        await asyncio.sleep(0)
        self.assertEqual([request.operation for request in self.server.received], ["sessions/open", "locks/acquire"])
        self.skip_time(60)
        await self.received("locks/release")
        await self.received("sessions/close")
        await closing

    @with_client
    async def test_a_block_that_fails_does_not_wait_for_the_stop_time(self, client):
        with self.assertRaises(ZeroDivisionError):
            async with client.lock("a", stop_time=20):
                raise ZeroDivisionError
        self.assertEqual(len(self.server.requests("locks/release")), 1)

    @with_client
    async def test_waiters_neither_use_the_default_executor_nor_block_other_calls(self, client):
        asyncio.get_running_loop().set_default_executor(concurrent.futures.ThreadPoolExecutor(1))
        self.server.hold_back("locks/acquire", 70)
        waiters = [asyncio.create_task(client.lock(f"a{number}", wait=60)) for number in range(70)]
        await self.received("locks/acquire", 70)
        self.assertIsNone(await client.leader("a"))
        for waiter in waiters:
            waiter.cancel()
        await self.received("locks/cancel", 70)

    @with_client
    async def test_a_grant_that_the_cancelled_task_has_not_seen_is_released(self, client):
        gate = self.server.hold_back("locks/acquire")
        waiter = asyncio.create_task(client.lock("a"))
        await self.received("locks/acquire")
        gate.set()
        wait_until(lambda: client._core.holds and not client._core._tasks, "the grant")  # This blocks the loop.
        waiter.cancel()
        await self.received("locks/release")
        self.assertTrue(waiter.cancelled())

    @with_client
    async def test_a_new_acquire_follows_the_withdrawal_of_a_cancelled_one(self, client):
        agent = self.start_server(f"{self.folder}/agent.sock")
        agent.hold_back("locks/acquire")
        async with holdfast.AsyncClient(agent.address) as client, client.session() as session:
            waiter = asyncio.create_task(client.lock("a", wait=60, session=session))
            await asyncio.to_thread(agent.wait_for, "locks/acquire")
            waiter.cancel()
            await asyncio.wait([waiter])
            await client.lock("a", session=session)
            self.assertEqual([request.operation for request in agent.received[1:]],
                             ["locks/acquire", "locks/cancel", "locks/acquire"])

    @with_client
    async def test_closing_waits_for_the_release_of_a_cancelled_task(self, client):
        gate = self.server.hold_back("locks/release")
        releasing = asyncio.create_task((await client.lock("a")).release())
        await self.received("locks/release")
        releasing.cancel()
        await asyncio.wait([releasing])
        self.assertTrue(client._core.is_cleaning_up("a"))
        gate.set()
        await client.close()
        self.assertFalse(client._core.is_cleaning_up("a"))

    @with_client
    async def test_on_lost_may_be_a_coroutine_function(self, client):
        losses = asyncio.Queue()
        await client.lock("a", on_lost=losses.put)
        self.skip_time(29)
        self.assertEqual((await asyncio.wait_for(losses.get(), DEADLINE)).cause, "EXPIRED")

    @with_client
    async def test_renewals_go_on_while_the_loop_is_blocked(self, client):
        async with client.lock("a", ttl=300) as lock:
            self.skip_time(100)
            wait_until(lambda: lock.time_left > 200, "a renewal")

    @with_client
    async def test_lead_cancels_the_work_of_a_lost_term_and_campaigns_again(self, client):
        terms = []

        async def work(term):
            terms.append(term)
            if len(terms) == 2:
                await client.close()
            self.skip_time(29)
            await asyncio.sleep(DEADLINE)

        await client.lead("a", work)
        self.assertEqual([term.lost.is_set() for term in terms], [True, True])
        await self.received("elections/resign", 2)

    @with_client
    async def test_a_timeout_around_a_stream_loses_no_item(self, client):
        late = events(("leader", {"index": "2", "fencing_token": "1", "value": "me"}, 2))
        late.gate = threading.Event()
        self.server.script("elections/observe", events(("leader", {"index": "1", "vacant": True}, 1)), late)
        async with client.observe("a") as observer:
            self.assertIsNone(await observer.__anext__())
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(observer.__anext__(), 0.01)
            late.gate.set()
            self.assertEqual((await observer.__anext__()).value, "me")
        self.assertEqual([each async for each in observer], [])
