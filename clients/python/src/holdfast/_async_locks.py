"""The locks, sessions and streams of the asynchronous API."""

from __future__ import annotations

import asyncio
import functools
import inspect
import math
import sys
import weakref
from collections.abc import AsyncIterator, Coroutine, Generator, Iterator, Mapping
from types import TracebackType
from typing import Any, Callable, Generic, Protocol, TypeVar, cast

from ._acquire import LockOptions, acquire
from ._core import Core
from ._errors import LockLost
from ._handles import NOT_A_DECORATOR, BaseLock, Handle, OnLost, SingleHandle
from ._hold import LockHold, release_all, release_all_later
from ._hooks import call_hook
from ._steps import Steps, call_in_loop, resume_in_loop, run_in_loop
from ._stream import Stream
from ._time import now

T = TypeVar("T")
H = TypeVar("H", bound="AsyncHandle")
L = TypeVar("L", bound="AsyncLock")
F = TypeVar("F", bound=Callable[..., Any])


async def run_call(core: Core, steps: Steps[T], wait: float = 0, deadline: float = math.inf) -> T:
    """Runs a call on the event loop. One with a wait takes no slot, or it would delay the release that it waits for.

    A call that has no slot at its `deadline` runs without one, and must then fail by itself.
    """
    if wait:
        return await run_in_loop(steps)
    slots, has_slot = core.loop_calls.get(), False
    try:
        has_slot = await (_take_slot(slots, deadline) if deadline < math.inf and slots.locked() else slots.acquire())
        return await resume_in_loop(steps)
    finally:
        if has_slot:
            slots.release()
        steps.close()


async def _take_slot(slots: asyncio.Semaphore, deadline: float) -> bool:
    """Unlike `asyncio.wait_for` before Python 3.12, this loses neither a slot nor a cancellation."""
    taking = asyncio.ensure_future(slots.acquire())
    try:
        while not taking.done() and now() < deadline:
            await asyncio.wait([taking], timeout=deadline - now())
    except asyncio.CancelledError:
        if not taking.cancel():
            slots.release()
        raise
    return not taking.cancel()


async def acquire_async(make: Callable[[LockHold], L], core: Core, name: str, options: LockOptions,
                        on_lost: OnLost | None) -> L:
    hold = await run_call(core, acquire(core, name, options, asyncio.current_task(), None), options.wait)
    return make(hold)._listen(on_lost)


# The event loop refers to its tasks only weakly.
_callback_tasks: set[asyncio.Task[object]] = set()


def _start_callback(on_lost: OnLost, loss: LockLost) -> None:
    """Calls `on_lost`, and runs it as a task if it is a coroutine function."""
    result = on_lost(loss)
    if inspect.iscoroutine(result):
        task = asyncio.create_task(result)
        _callback_tasks.add(task)
        task.add_done_callback(_callback_tasks.discard)


class AsyncHandle(Handle):
    """A loss cancels the body of its `async with` statement, which then raises `LockLost`."""

    _lost: asyncio.Event
    _loop: asyncio.AbstractEventLoop
    #: The task that is inside the `async with` statement.
    _task: asyncio.Task[Any] | None = None
    _cancelled_task = False
    _earlier_cancellations = 0

    @property
    def lost(self) -> asyncio.Event:
        """An event that is set at the loss. It is not set by a release."""
        if self._core.inherited:
            self._lost = asyncio.Event()
            self._lost.set()
        elif any(hold.lease.lost for hold in self._holds) and asyncio._get_running_loop() is self._loop:
            self._lost.set()  # The report from another thread may still be on its way.
        return self._lost

    async def __aenter__(self: H) -> H:
        try:
            self._enter(asyncio.current_task())
        except LockLost:
            await self._release_async()
            raise
        self._task = asyncio.current_task()
        if sys.version_info >= (3, 11) and self._task is not None:
            self._earlier_cancellations = self._task.cancelling()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None,
                        traceback: TracebackType | None) -> None:
        task, self._task = self._task, None
        only_cancelled_by_loss = self._cancelled_task
        if sys.version_info >= (3, 11) and task is not None and self._cancelled_task:
            only_cancelled_by_loss = task.uncancel() <= self._earlier_cancellations
        if isinstance(error, asyncio.CancelledError) and self._needs_stop_time():
            # The cancellation has not stopped a thread that the block was waiting for.
            for hold in reversed(self._holds):
                hold.release_after_stop_time()
        else:
            await self._release_async()
        if only_cancelled_by_loss and isinstance(error, asyncio.CancelledError) and (loss := self._loss()):
            raise loss from error
        self._raise_loss(error)

    def _needs_stop_time(self) -> bool:
        return not self._core.inherited and any(hold.in_block and hold.lease.stop_time for hold in self._holds)

    async def _release_async(self) -> None:
        if not self._core.inherited:
            for hold in self._holds:  # The release may have to wait for a slot.
                hold.stop()
            try:
                if any(hold.lease.lost for hold in self._holds):
                    await asyncio.sleep(0)  # This delivers the loss to `on_lost` before the block raises it.
                await run_call(self._core, release_all(self._holds))
            except BaseException:
                release_all_later(self._holds)
                raise

    def _listen(self: H, on_lost: OnLost | None) -> H:
        loop = self._loop = asyncio.get_running_loop()
        event = self._lost = asyncio.Event()
        weak_self = weakref.ref(self)  # The library must not hide that the application has dropped the object.

        def report(loss: LockLost) -> None:
            event.set()
            handle = weak_self()
            if handle is not None and handle._task is not None:
                handle._cancelled_task = handle._task.cancel()
            if on_lost is not None:
                call_hook(functools.partial(_start_callback, on_lost), loss)

        self._on_first_loss(lambda loss: call_in_loop(loop, report, loss))
        return self


class AsyncLock(BaseLock, AsyncHandle):
    """A lock that is renewed in the background until it is released or lost, even while the event loop is blocked."""

    async def release(self) -> None:
        """Releases the lock after the work has ended, even if it was lost. It never fails, and may be repeated."""
        await self._release_async()


class AsyncLeadership(AsyncLock):
    """One term as the leader of an election."""

    async def proclaim(self, value: str) -> None:
        """Replaces the value that observers see. Raises `LockLost` if the term has ended."""
        self.check()
        await run_call(self._core, self._hold.proclaim(value, None))

    async def resign(self) -> None:
        """Ends the term. This is the same as `release`."""
        await self._release_async()


class AsyncLockSet(AsyncHandle):
    """Several locks, which are lost as soon as one of them is. Index it by name, or iterate over the locks."""

    def __init__(self, holds: Mapping[str, LockHold]) -> None:
        super().__init__(holds.values())
        self._locks = {name: AsyncLock(hold)._listen(None) for name, hold in holds.items()}

    def __getitem__(self, name: str) -> AsyncLock:
        return self._locks[name]

    def __iter__(self) -> Iterator[AsyncLock]:
        return iter(self._locks.values())

    async def release(self) -> None:
        """Releases all locks. It never fails, and may be repeated."""
        await self._release_async()


class AsyncSession(SingleHandle, AsyncHandle):
    """One lease for many locks. Pass it as `session` to `AsyncClient.lock`."""

    async def close(self) -> None:
        """Ends the session and releases its locks. One whose block is running is lost, and released after it."""
        await self._release_async()


class AsyncStream(Generic[T]):
    """An endless asynchronous iterator that reconnects by itself. It ends when it or its client is closed."""

    def __init__(self, stream: Stream[T]) -> None:
        self._stream = stream
        self._reading = asyncio.Lock()
        #: A read outlives a cancelled task, so that a timeout around `__anext__` does not end the connection.
        self._read: Steps[bool] | None = None

    def __aiter__(self) -> AsyncIterator[T]:
        return self

    async def __anext__(self) -> T:
        self._stream._check_process()
        async with self._reading:
            if self._read is None or inspect.getcoroutinestate(self._read) == inspect.CORO_CLOSED:
                self._read = self._stream._fill()
            try:
                if not await resume_in_loop(self._read):
                    raise StopAsyncIteration
            finally:
                if self._stream._closed.cancelled:  # `close` has left the read to this task, which may be cancelled.
                    self._read.close()
            return self._stream._items.popleft()

    async def close(self) -> None:
        """Ends the iteration."""
        if self._read is not None and not self._reading.locked() and not self._stream._core.inherited:
            self._read.close()
        self._stream.close()

    async def __aenter__(self) -> AsyncStream[T]:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class _Scoped(Protocol):
    async def __aenter__(self) -> object: ...

    async def __aexit__(self, kind: Any, error: Any, traceback: Any, /) -> None: ...


S = TypeVar("S", bound=_Scoped)


class Pending(Coroutine[Any, Any, S]):
    """A call that can be awaited, run as a task, or used directly in an `async with` statement."""

    def __init__(self, call: Coroutine[Any, Any, S], decorate: Callable[[Any], Any] | None = None) -> None:
        self._call = call
        self._decorate = decorate

    def __call__(self, function: F) -> F:
        """Makes `@client.lock(name)` mean `@client.locked(name)`, since nothing has been acquired yet."""
        self._call.close()
        if self._decorate is None:
            raise TypeError(NOT_A_DECORATOR)
        return cast(F, self._decorate(function))

    async def __aenter__(self) -> S:
        self._result = await self._call
        await self._result.__aenter__()
        return self._result

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None,
                        traceback: TracebackType | None) -> None:
        await self._result.__aexit__(kind, error, traceback)

    def __await__(self) -> Generator[Any, None, S]:
        return self._call.__await__()

    def send(self, value: Any) -> Any:
        return self._call.send(value)

    def throw(self, *arguments: Any) -> Any:
        return self._call.throw(*arguments)

    def close(self) -> None:
        self._call.close()
