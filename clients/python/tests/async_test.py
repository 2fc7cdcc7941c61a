"""Tests what the asynchronous API adds: cancellation in both directions, and an event loop that stays free."""

import asyncio
import functools
import select
import socket
import sys
import threading
from unittest import mock

import holdfast
from fake_server import DEADLINE, Reply, TestCase, events, in_event_loop, wait_until
from holdfast._core import MAX_LOOP_CALLS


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
    async def test_waiters_neither_start_threads_nor_block_other_calls(self, client):
        await client.lock("held")  # This starts the threads for renewals.
        self.server.hold_back("locks/acquire", 70)
        with mock.patch("holdfast._threads._start_thread") as start_thread:
            waiters = [asyncio.create_task(client.lock(f"a{number}", wait=60)) for number in range(70)]
            await self.received("locks/acquire", 71)
            self.assertIsNone(await client.leader("a"))
        start_thread.assert_not_called()
        for waiter in waiters:
            waiter.cancel()
        await self.received("locks/cancel", 70)

    @with_client
    async def test_a_burst_of_calls_shares_a_limited_number_of_connections(self, client):
        self.stop_clock()
        self.assertTrue(all(await asyncio.gather(*[client.allow("api") for _ in range(3 * MAX_LOOP_CALLS)])))
        self.assertLessEqual(len(self.server.connections), MAX_LOOP_CALLS)

    @with_client
    async def test_a_release_that_is_cancelled_while_it_waits_for_a_slot_is_sent(self, client):
        lock, gate = await client.lock("a"), self.server.hold_back("locks/describe", MAX_LOOP_CALLS)
        calls = asyncio.gather(*[client.describe("a") for _ in range(MAX_LOOP_CALLS)])
        releasing = asyncio.create_task(lock.release())
        await self.received("locks/describe", MAX_LOOP_CALLS)
        self.assertEqual((lock.held, self.server.requests("locks/release")), (False, []))
        releasing.cancel()
        await self.received("locks/release")
        gate.set()
        await calls

    @with_client
    async def test_a_grant_that_the_cancelled_task_has_not_seen_is_released(self, client):
        gate = self.server.hold_back("locks/acquire")
        self.server.script("locks/cancel", Reply({"outcome": "STILL_GRANTED"}))
        waiter = asyncio.create_task(client.lock("a"))
        await self.received("locks/acquire")
        gate.set()
        waiter.cancel()
        await self.received("locks/release")
        self.assertTrue(waiter.cancelled())

    @with_client
    async def test_a_response_that_arrives_while_the_loop_is_blocked_is_read(self, client):
        gate = self.server.hold_back("allow")
        call = asyncio.create_task(client.allow("api"))
        await self.received("allow")
        gate.set()
        (connection,) = client._core.runtime.pool._in_use
        select.select([connection._socket], [], [], DEADLINE)
        self.skip_time(100)
        self.assertTrue(await call)

    @in_event_loop
    async def test_a_silent_server_makes_a_call_time_out(self):
        self.server.hold_back("locks/describe")
        async with holdfast.AsyncClient(self.server.address, timeout=0.05) as client:
            with self.assertRaisesRegex(holdfast.Unavailable, "timed out"):
                await client.describe("a")

    @in_event_loop
    async def test_a_lookup_and_a_token_function_do_not_block_the_loop(self):
        loop, port = asyncio.get_running_loop(), int(self.server.address.split(":")[1])

        def on_loop(result):
            return asyncio.run_coroutine_threadsafe(asyncio.sleep(0, result), loop).result(DEADLINE)

        addresses = [(socket.AF_INET, 0, 0, "", ("127.0.0.1", each))
                     for each in (int(self.dead_address().split(":")[1]), port)]
        with mock.patch("socket.getaddrinfo", lambda *_, **__: on_loop(addresses)):
            async with holdfast.AsyncClient("http://service.test", token=lambda: on_loop("secret")) as client:
                await client.describe("a")
        self.assertEqual(self.server.received[0].headers["Authorization"], "Bearer secret")

    @in_event_loop
    async def test_a_lookup_that_hangs_ends_at_the_timeout(self):
        gate = threading.Event()
        self.addCleanup(gate.set)
        with mock.patch("socket.getaddrinfo", lambda *_, **__: gate.wait()):
            async with holdfast.AsyncClient("service.test", timeout=0.05) as client:
                with self.assertRaisesRegex(holdfast.Unavailable, "timed out"):
                    await client.describe("a")

    @with_client
    async def test_a_loop_that_cannot_watch_sockets_uses_threads(self, client):
        with mock.patch.object(asyncio.get_running_loop(), "add_reader", side_effect=NotImplementedError):
            self.assertEqual((await client.describe("a")).state, "FREE")

    @in_event_loop
    async def test_waiters_share_one_health_check_and_all_leave_a_stalled_endpoint(self):
        other = self.start_server()
        self.server.hold_back("locks/acquire", 10)
        self.server.script("/healthz", Reply(drop=True))
        with mock.patch("holdfast._steps.MAX_SUSPENSION", 0.01):
            async with holdfast.AsyncClient([self.server.address, other.address], endpoint_order="listed") as client:
                waiters = asyncio.gather(*[client.lock(f"a{number}", wait=600) for number in range(10)])
                await self.received("locks/acquire", 10)
                self.skip_time(6)
                self.assertTrue(all(lock.held for lock in await waiters))
        self.assertEqual((len(self.server.requests("/healthz")), len(other.requests("locks/acquire"))), (1, 10))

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
        gate = self.server.hold_back("locks/release", 2)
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

    @with_client
    async def test_closing_a_stream_or_its_client_ends_a_running_read(self, client):
        for number in range(2):
            silent = events(("started", {"started_at": "5"}, 5))
            silent.headers["Content-Length"] = "9999"  # The client waits for the rest.
            self.server.script("locks/watch", silent)
            watch = await client.watch()
            reader = asyncio.create_task(watch.__anext__())
            await asyncio.sleep(0)
            await (watch, client)[number].close()
            with self.assertRaises(StopAsyncIteration):
                await reader
            await asyncio.to_thread(wait_until, lambda: number in self.server.ended, "the end of the connection")

    @with_client
    async def test_a_stream_that_is_closed_while_its_reader_is_being_cancelled_frees_its_descriptor(self, client):
        silent = events(("started", {"started_at": "5"}, 5))
        silent.headers["Content-Length"] = "9999"
        self.server.script("locks/watch", silent)
        watch = await client.watch()
        (connection,) = client._core.runtime.pool._in_use
        reader = asyncio.create_task(watch.__anext__())
        await asyncio.sleep(0)
        reader.cancel()
        await watch.close()
        await asyncio.wait([reader])
        self.assertFalse(connection.is_open)
