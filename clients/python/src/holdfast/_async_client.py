"""The asynchronous client."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Iterable, Mapping
from typing import Callable, TypeVar

from ._acquire import LockOptions, acquire, acquire_all
from ._async_locks import AsyncLeadership, AsyncLock, AsyncLockSet, AsyncSession, AsyncStream, Pending, run_blocking
from ._base_client import BaseClient
from ._cancellation import Cancellation
from ._errors import ClientClosed, LockLost
from ._handles import OnLost
from ._hold import Hold, LockHold, release_all
from ._quota import Action, allow
from ._results import Change, Decision, Description, Gap, Leader
from ._stream import Stream
from ._threads import Workers
from ._time import Seconds, pause_between_terms

T = TypeVar("T")
L = TypeVar("L", bound=AsyncLock)


class AsyncClient(BaseClient):
    """The asyncio form of `Client`, which documents the methods and their options.

    Cancel a task to cancel its call. `on_lost` is called in the event loop, and may be a coroutine function.
    """

    def lock(self, name: str, *, wait: Seconds = 0, ttl: Seconds | None = None, stop_time: Seconds = 0,
             session: AsyncSession | None = None, owner: str | None = None, metadata: Mapping[str, str] | None = None,
             on_lost: OnLost | None = None) -> Pending[AsyncLock]:
        """Acquires a lock. Use the call in an `async with` statement, or await it and release the lock later."""
        options = self._lock_options(ttl, wait, stop_time, owner, metadata, session)
        return Pending(self._acquire(AsyncLock, name, options, on_lost))

    def lock_all(self, names: Iterable[str], *, wait: Seconds = 0, ttl: Seconds | None = None, stop_time: Seconds = 0,
                 session: AsyncSession | None = None, owner: str | None = None,
                 metadata: Mapping[str, str] | None = None, on_lost: OnLost | None = None) -> Pending[AsyncLockSet]:
        """Acquires all of the locks within one `wait`, or none. All clients use one order, so they cannot deadlock."""
        options = self._lock_options(ttl, wait, stop_time, owner, metadata, session)
        names = names if isinstance(names, str) else list(names)

        async def run() -> AsyncLockSet:
            core = self._core
            holds = await run_blocking(self._workers_for(options),
                                       lambda cancel: acquire_all(core, names, options, cancel), _discard_all,
                                       lambda: core.begin_cleanup(names))
            return AsyncLockSet(holds)._listen(on_lost)

        return Pending(run())

    def session(self, *, ttl: Seconds | None = None, stop_time: Seconds = 0, owner: str | None = None,
                on_lost: OnLost | None = None) -> Pending[AsyncSession]:
        """Opens a session, whose one keepalive renews any number of locks."""

        async def run() -> AsyncSession:
            hold = await run_blocking(self._core.async_calls,
                                      lambda cancel: self._open_session(ttl, stop_time, owner, cancel), _discard)
            return AsyncSession([hold])._listen(on_lost)

        return Pending(run())

    def campaign(self, name: str, value: str = "", *, wait: Seconds = math.inf, ttl: Seconds | None = None,
                 stop_time: Seconds = 0, session: AsyncSession | None = None, owner: str | None = None,
                 metadata: Mapping[str, str] | None = None, on_lost: OnLost | None = None) -> Pending[AsyncLeadership]:
        """Waits to become the leader of an election, and publishes `value`."""
        options = self._lock_options(ttl, wait, stop_time, owner, metadata, session, value)
        return Pending(self._acquire(AsyncLeadership, name, options, on_lost))

    async def lead(self, name: str, work: Callable[[AsyncLeadership], Awaitable[object]], *, value: str = "",
                   ttl: Seconds | None = None, stop_time: Seconds = 0, session: AsyncSession | None = None,
                   owner: str | None = None, metadata: Mapping[str, str] | None = None) -> None:
        """Campaigns again and again, and awaits `work` for each term. It resigns only after `work` has ended.

        The loss of a term cancels `work`. The loop runs until its task is cancelled, the client is closed, or `work`
        raises an exception while it is the leader.
        """
        while not self._core.closing.cancelled:
            try:
                term = await self.campaign(name, value, ttl=ttl, stop_time=stop_time, session=session, owner=owner,
                                           metadata=metadata)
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
        return await run_blocking(self._core.async_calls, lambda cancel: self._leader(name, cancel))

    def observe(self, name: str) -> Pending[AsyncStream[Leader | None]]:
        """Returns a stream of the current leader and then of each new leader or value. None is a vacancy."""
        return Pending(self._open_stream(lambda cancel: self._observe(name, cancel)))

    def watch(self, prefix: str = "", *, exact: bool = False,
              after_index: int = 0) -> Pending[AsyncStream[Change | Gap]]:
        """Returns a stream of the changes to the locks whose names begin with `prefix`, or equal it if `exact`."""
        return Pending(self._open_stream(lambda cancel: self._watch(prefix, exact, after_index, cancel)))

    async def describe(self, name: str) -> Description:
        """Returns the holder and the queue of a lock."""
        return await run_blocking(self._core.async_calls, lambda cancel: self._describe(name, cancel))

    async def allow(self, pool: str, key: str | int | None = None, *, cost: float = 1,
                    action: Action = "take") -> Decision:
        """Asks a rate limit for `cost` tokens. A refusal is a result, and not an exception."""
        return await run_blocking(self._core.async_calls,
                                  lambda cancel: allow(self._core, pool, key, cost, action, cancel))

    async def close(self) -> None:
        """Ends all calls and streams, reports all leases as lost, and releases them after their stop time.

        A lock whose `async with` block is still running is released only when that block ends.
        """
        finish_close = self._core.begin_close()
        try:
            await asyncio.sleep(0)  # This delivers the losses before anything is released.
        finally:
            await run_blocking(self._core.async_waits, lambda cancel: finish_close())

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    def _workers_for(self, options: LockOptions) -> Workers:
        """Each waiter needs a thread of its own, because it would otherwise delay the release that it waits for."""
        return self._core.async_waits if options.wait else self._core.async_calls

    async def _acquire(self, make: Callable[[LockHold], L], name: str, options: LockOptions,
                       on_lost: OnLost | None) -> L:
        core = self._core
        hold = await run_blocking(self._workers_for(options), lambda cancel: acquire(core, name, options, cancel),
                                  _discard, lambda: core.begin_cleanup([name]))
        return make(hold)._listen(on_lost)

    async def _open_stream(self, call: Callable[[Cancellation], Stream[T]]) -> AsyncStream[T]:
        return AsyncStream(await run_blocking(self._core.async_calls, call, lambda stream: stream.close()))


def _discard(hold: Hold) -> None:
    """Releases a lease that was granted while its task was being cancelled."""
    hold.release(wait=False)


def _discard_all(holds: dict[str, LockHold]) -> None:
    release_all(list(holds.values()), wait=False)
