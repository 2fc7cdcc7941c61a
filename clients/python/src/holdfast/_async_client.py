"""The asynchronous client."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import math
from collections.abc import Awaitable, Iterable, Mapping
from typing import Any, Callable, TypeVar

from ._acquire import acquire_all
from ._async_locks import (AsyncLeadership, AsyncLock, AsyncLockSet, AsyncSession, AsyncStream, Pending, acquire_async,
                           run_call)
from ._base_client import BaseClient
from ._cancellation import Cancellation
from ._core import Core
from ._decisions import OnUnavailable
from ._errors import ClientClosed, LockLost, RunNotRecorded
from ._handles import OnLost
from ._hooks import logger
from ._quota import Action, LimitCall, Price
from ._results import Change, Decision, Description, Gap, Leader, Run
from ._run_once import Calendar, RunOnce
from ._sharing import LockRequest, read_share_options
from ._steps import Steps, resume_in_loop, run_blocking, run_in_loop, sleep
from ._stream import Stream
from ._time import Seconds, pause_between_terms
from ._work import check_function, check_result, is_success

T = TypeVar("T")


class AsyncClient(BaseClient):
    """The asyncio form of `Client`, which documents the methods and their options.

    Cancel a task to cancel its call. `on_lost` is called in the event loop, and may be a coroutine function.
    """

    def lock(self, name: str, *, wait: Seconds = 0, ttl: Seconds | None = None, stop_time: Seconds = 0,
             max_hold: Seconds | None = None, session: AsyncSession | None = None, owner: str | None = None,
             metadata: Mapping[str, str] | None = None, on_lost: OnLost | None = None,
             shared: bool = False, limit: int | None = None, permits: int | None = None) -> Pending[AsyncLock]:
        """Acquires a lock. Use the call in an `async with` statement, or await it and release the lock later."""
        options = self._lock_options(ttl, wait, stop_time, max_hold, owner, metadata, session,
                                     share=read_share_options(shared, limit, permits))
        return Pending(acquire_async(AsyncLock, self._core, name, options, on_lost), lambda function: self.locked(
            name, wait=wait, ttl=ttl, stop_time=stop_time, max_hold=max_hold, session=session, owner=owner,
            metadata=metadata, on_lost=on_lost, shared=shared, limit=limit, permits=permits)(function))

    def lock_all(self, names: Iterable[str | LockRequest], *, wait: Seconds = 0, ttl: Seconds | None = None,
                 stop_time: Seconds = 0, max_hold: Seconds | None = None, session: AsyncSession | None = None,
                 owner: str | None = None, metadata: Mapping[str, str] | None = None,
                 on_lost: OnLost | None = None) -> Pending[AsyncLockSet]:
        """Acquires all of the locks within one `wait`, or none. All clients use one order, so they cannot deadlock."""
        options = self._lock_options(ttl, wait, stop_time, max_hold, owner, metadata, session)
        names = names if isinstance(names, (str, LockRequest)) else list(names)

        async def run() -> AsyncLockSet:
            core = self._core
            holds = await run_call(core, acquire_all(core, names, options, asyncio.current_task(), None), options.wait)
            return AsyncLockSet(holds)._listen(on_lost)

        return Pending(run())

    async def run_once(self, name: str, job: Callable[[AsyncLock, str], Awaitable[T]], *,
                       per: Seconds | Calendar | None = None, time_zone: str | None = None,
                       key: str | None = None, remember: Seconds | None = None, wait: Seconds = math.inf,
                       ttl: Seconds | None = None, stop_time: Seconds = 0, max_hold: Seconds | None = None,
                       session: AsyncSession | None = None, owner: str | None = None,
                       metadata: Mapping[str, str] | None = None, on_lost: OnLost | None = None) -> Run[T]:
        """Awaits `job(lock, key)` under a lock, unless it has already succeeded in this period or for this key.

        The job runs in a task of its own. A loss or a cancellation of the call cancels it, and it is then not recorded
        even if it returns. Once the job has succeeded, only closing the client stops the record.
        """
        check_function(job, "job")
        core = self._core
        options = self._lock_options(ttl, wait, stop_time, max_hold, owner, metadata, session)
        once = RunOnce(core, name, options, per, time_zone, key, remember)
        begun = await run_call(core, once.begin(asyncio.current_task(), None), options.wait)
        if isinstance(begun, Run):
            return begun
        async with contextlib.AsyncExitStack() as block:
            lock = await block.enter_async_context(AsyncLock(begun)._listen(on_lost))
            # In the caller's task, a cancellation of the call would look like a timeout within the job.
            task = asyncio.create_task(_call_job(job, lock, once.key))
            begun.assign_to(task)
            cancellation, told_to_stop = None, False
            while not task.done():
                try:
                    await asyncio.wait([task])
                except asyncio.CancelledError as error:
                    cancellation = error
                    told_to_stop |= task.cancel()
            result, ending = task.result()
            if ending is not None and (core.inherited or not is_success(ending)):
                raise ending
            once.check_success(lock, result, told_to_stop)
            block.pop_all()  # From here on, a loss neither fails nor cancels the task, and `finish` releases the lock.
            lock._task = None
        run = await _finish_run(core, name, once.finish(lock, result), cancellation)
        if ending is not None:
            raise ending
        return run

    def session(self, *, ttl: Seconds | None = None, stop_time: Seconds = 0, owner: str | None = None,
                queue_locally: bool = False, on_lost: OnLost | None = None) -> Pending[AsyncSession]:
        """Opens a session, whose one keepalive renews any number of locks."""

        async def run() -> AsyncSession:
            hold = await run_call(self._core, self._open_session(ttl, stop_time, owner, queue_locally, None))
            return AsyncSession([hold])._listen(on_lost)

        return Pending(run())

    def campaign(self, name: str, value: str = "", *, wait: Seconds = math.inf, ttl: Seconds | None = None,
                 stop_time: Seconds = 0, max_hold: Seconds | None = None, session: AsyncSession | None = None,
                 owner: str | None = None, metadata: Mapping[str, str] | None = None,
                 on_lost: OnLost | None = None) -> Pending[AsyncLeadership]:
        """Waits to become the leader of an election, and publishes `value`."""
        options = self._lock_options(ttl, wait, stop_time, max_hold, owner, metadata, session, value)
        return Pending(acquire_async(AsyncLeadership, self._core, name, options, on_lost))

    async def lead(self, name: str, work: Callable[[AsyncLeadership], Awaitable[object]], *, value: str = "",
                   ttl: Seconds | None = None, stop_time: Seconds = 0, max_hold: Seconds | None = None,
                   session: AsyncSession | None = None, owner: str | None = None,
                   metadata: Mapping[str, str] | None = None) -> None:
        """Campaigns again and again, and awaits `work` for each term. It resigns only after `work` has ended.

        The loss of a term cancels `work`. The loop runs until its task is cancelled, the client is closed, or `work`
        raises an exception while it is the leader.
        """
        while not self._core.closing.cancelled:
            try:
                term = await self.campaign(name, value, ttl=ttl, stop_time=stop_time, max_hold=max_hold,
                                           session=session, owner=owner, metadata=metadata)
            except ClientClosed:
                return
            try:
                async with term:
                    await work(term)
            except LockLost as loss:
                term._end_term(loss)
            await asyncio.sleep(pause_between_terms())

    async def leader(self, name: str) -> Leader | None:
        """Returns the current leader of an election, or None if there is none."""
        return await run_call(self._core, self._leader(name, None))

    def observe(self, name: str) -> Pending[AsyncStream[Leader | None]]:
        """Returns a stream of the current leader and then of each new leader or value. None is a vacancy."""
        return Pending(self._open_stream(lambda: self._observe(name, None)))

    def watch(self, prefix: str = "", *, exact: bool = False,
              after_index: int = 0) -> Pending[AsyncStream[Change | Gap]]:
        """Returns a stream of the changes to the locks whose names begin with `prefix`, or equal it if `exact`."""
        return Pending(self._open_stream(lambda: self._watch(prefix, exact, after_index, None)))

    async def describe(self, name: str) -> Description:
        """Returns the holders and the queue of a lock."""
        return await run_call(self._core, self._describe(name, None))

    async def allow(self, pool: str, key: str | int | None = None, *, cost: float = 1, action: Action = "take",
                    wait: Seconds = 0, window: int | None = None, hash_key: bool = False,
                    timeout: Seconds | None = None, on_unavailable: OnUnavailable | None = None) -> Decision:
        """Asks a rate limit for `cost` tokens. A refusal is a result, and not an exception."""
        price = Price(pool, key, cost, action, window, hash_key)
        return await self._allow(LimitCall(self._core, price, wait, timeout, on_unavailable))

    async def allow_all(self, prices: Iterable[Price], *, wait: Seconds = 0, timeout: Seconds | None = None,
                        on_unavailable: OnUnavailable | None = None) -> Decision:
        """Pays all of the prices or none, in one request."""
        return await self._allow(LimitCall(self._core, prices, wait, timeout, on_unavailable))

    async def close(self) -> None:
        """Ends all calls and streams, reports all leases as lost, and releases them after their stop time.

        A lock whose `async with` block is still running is released only when that block ends.
        """
        core, closed = self._core, Cancellation()
        finish_close = core.begin_close()

        def finish() -> None:
            try:
                finish_close()
            finally:
                closed.cancel()

        try:
            await asyncio.sleep(0)  # This delivers the losses before anything is released.
        finally:
            core.finishers.submit(finish)
        await run_in_loop(sleep(math.inf, closed))

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    async def _allow(self, call: LimitCall) -> Decision:
        decision = await run_call(self._core, call.decide(None), deadline=call.deadline)
        if decision.waited:
            await run_in_loop(call.await_turn(decision, None))
        return decision

    async def _open_stream(self, call: Callable[[], Steps[Stream[T]]]) -> AsyncStream[T]:
        return AsyncStream(await run_call(self._core, call()))


async def _call_job(job: Callable[[AsyncLock, str], Any], lock: AsyncLock, key: str) -> tuple[Any, SystemExit | None]:
    """Returns the job's result or its exit, which would stop the event loop if it left the task."""
    try:
        work = job(lock, key)
        return check_result(await work if inspect.isawaitable(work) else work, "job"), None
    except SystemExit as ending:
        return None, ending


async def _finish_run(core: Core, name: str, steps: Steps[T], cancellation: asyncio.CancelledError | None) -> T:
    """Records the success of a job. If the task is cancelled, a thread continues where the event loop has stopped."""

    def go_on() -> None:
        try:
            run_blocking(steps)
        except RunNotRecorded as error:
            logger.warning("%s", error)
        finally:
            core.end_task(name)

    try:
        if cancellation is not None:  # It has arrived just after the job's end.
            raise cancellation
        return await resume_in_loop(steps)
    except asyncio.CancelledError:
        core.begin_task(name)
        core.finishers.submit(go_on)
        raise
