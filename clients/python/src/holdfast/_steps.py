"""Lets one implementation of each call serve both the blocking and the asynchronous client.

A call is a coroutine that awaits nothing but the steps in this file, and so depends on no event loop. `run_blocking`
carries out its steps by blocking the thread, and `run_in_loop` by suspending a task. If a driver is interrupted, as by
`KeyboardInterrupt` or the cancellation of its task, it closes the coroutine. Cleanup code must therefore not await.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import functools
import math
import select
import socket
import sys
import threading
from collections.abc import Coroutine, Generator
from typing import Any, Callable, TypeVar, cast

from ._cancellation import Cancellation
from ._gevent import cooperative_select
from ._threads import Workers
from ._time import now

T = TypeVar("T")
Steps = Coroutine[Any, Any, T]

# A suspended task looks at the clock this often. It guards no lease, and thousands may be waiting.
MAX_SUSPENSION = 5.0


class Step:
    """Something to wait for. A driver may resume the coroutine early, so the coroutine checks its condition again."""

    def block(self) -> None:
        raise NotImplementedError

    async def suspend(self) -> None:
        raise NotImplementedError

    def __await__(self) -> Generator[Step, None, None]:
        yield self


class Sleep(Step):
    """Waits for a time, or until one of `wakers` is cancelled. With a time in the past, it lets other tasks run."""

    def __init__(self, until: float, *wakers: Cancellation) -> None:
        self._until = until
        self._wakers = wakers

    def block(self) -> None:
        woken = Cancellation()
        subscriptions = [(waker, waker._subscribe(woken.cancel)) for waker in self._wakers]
        try:
            woken.wait(self._until - now())
        finally:
            for waker, subscription in subscriptions:
                waker._unsubscribe(subscription)

    async def suspend(self) -> None:
        loop = asyncio.get_running_loop()
        await _suspend(loop, loop.create_future(), self._until, self._wakers)


class SocketWait(Step):
    """Waits until a socket is ready, a time has come, or `cancel` is cancelled.

    A blocked thread notices the cancellation only after `interval`, unless the socket is shut down too.
    """

    def __init__(self, waiting: socket.socket, writing: bool, until: float, cancel: Cancellation,
                 interval: float) -> None:
        self._descriptor = waiting.fileno()
        self._writing = writing
        self._until = until
        self._cancel = cancel
        self._interval = interval

    def block(self) -> None:
        timeout, module = max(min(self._until - now(), self._interval), 0), cooperative_select()
        if hasattr(module, "poll"):  # Unlike `select`, it accepts any descriptor. Windows and eventlet lack it.
            poller = module.poll()
            poller.register(self._descriptor, select.POLLOUT if self._writing else select.POLLIN)
            poller.poll(timeout * 1000)
        else:
            watched = [self._descriptor]
            module.select(*(([], watched, watched) if self._writing else (watched, [], [])), timeout)

    async def suspend(self) -> None:
        loop = asyncio.get_running_loop()
        woken = loop.create_future()
        try:
            (loop.add_writer if self._writing else loop.add_reader)(self._descriptor, _wake, woken)
        except NotImplementedError:  # The default loop of Windows cannot watch a socket, so a thread does.
            await asyncio.wrap_future(_socket_waiters().submit(self.block))
            return
        try:
            await _suspend(loop, woken, self._until, (self._cancel,))
        finally:
            (loop.remove_writer if self._writing else loop.remove_reader)(self._descriptor)


class LoopLimit(threading.local):
    """Provides a semaphore for each event loop, because one of asyncio cannot serve several."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._loop: asyncio.AbstractEventLoop | None = None

    def get(self) -> asyncio.Semaphore:
        loop = asyncio.get_running_loop()
        if self._loop is not loop:
            self._loop, self._semaphore = loop, asyncio.Semaphore(self._size)
        return self._semaphore


class Pace(Step):
    """Lets only so many tasks pass in one iteration of an event loop, so that a burst does not stall the loop."""

    def __init__(self, size: int) -> None:
        self._limit = LoopLimit(size)
        #: The tasks that are waiting to pass.
        self.queued: set[object] = set()

    def block(self) -> None:
        """A thread passes at once."""

    async def suspend(self) -> None:
        semaphore = self._limit.get()
        task = asyncio.current_task()
        self.queued.add(task)
        try:
            await semaphore.acquire()
        finally:
            self.queued.discard(task)
        asyncio.get_running_loop().call_soon(semaphore.release)


class _Start(Step):
    """Runs a function that may block: on the caller's thread, or else on one of `workers`."""

    def __init__(self, workers: Workers, function: Callable[[], Any]) -> None:
        self._workers = workers
        self._function = function
        self.outcome: concurrent.futures.Future[Any] = concurrent.futures.Future()
        self.finished = Cancellation()

    def block(self) -> None:
        try:
            if self.outcome.set_running_or_notify_cancel():
                self.outcome.set_result(self._function())
        except BaseException as error:
            self.outcome.set_exception(error)
        self.finished.cancel()

    async def suspend(self) -> None:
        self._workers.submit(self.block)


@functools.cache
def _socket_waiters() -> concurrent.futures.Executor:
    """Returns threads without a limit, because a waiter would otherwise delay the release that it waits for."""
    return concurrent.futures.ThreadPoolExecutor(sys.maxsize, "holdfast-wait")


async def call_off_loop(workers: Workers, function: Callable[[], T], cancel: Cancellation,
                        deadline: float = math.inf) -> T:
    """Calls a function that may block. Only a task can stop waiting for it, at `cancel` or the deadline."""
    job = _Start(workers, function)
    try:
        await job
        while not job.finished.cancelled:
            cancel._check()
            if now() >= deadline:
                raise socket.timeout("timed out")
            await Sleep(deadline, job.finished, cancel)
    finally:
        job.outcome.cancel()  # It may still be queued behind other jobs.
    return cast(T, job.outcome.result())


async def sleep(seconds: float, cancel: Cancellation) -> None:
    """Returns after this time, or as soon as `cancel` is cancelled."""
    end = now() + seconds
    while now() < end and not cancel.cancelled:
        await Sleep(end, cancel)


def run_blocking(steps: Steps[T]) -> T:
    try:
        while True:
            steps.send(None).block()
    except StopIteration as end:
        return cast(T, end.value)
    finally:
        steps.close()


async def run_in_loop(steps: Steps[T]) -> T:
    try:
        return await resume_in_loop(steps)
    finally:
        steps.close()


async def resume_in_loop(steps: Steps[T]) -> T:
    """Like `run_in_loop`, but a cancelled task leaves the coroutine suspended, so that any driver can continue it."""
    try:
        while True:
            await steps.send(None).suspend()
    except StopIteration as end:
        return cast(T, end.value)


def call_in_loop(loop: asyncio.AbstractEventLoop, callback: Callable[..., object], *arguments: object) -> None:
    """Schedules a callback from any thread."""
    with contextlib.suppress(RuntimeError):  # The loop is closed, so nobody is waiting.
        loop.call_soon_threadsafe(callback, *arguments)


def _wake(woken: asyncio.Future[None]) -> None:
    if not woken.done():
        woken.set_result(None)


async def _suspend(loop: asyncio.AbstractEventLoop, woken: asyncio.Future[None], until: float,
                   wakers: tuple[Cancellation, ...]) -> None:
    timer = loop.call_later(min(until - now(), MAX_SUSPENSION), _wake, woken)
    subscriptions = [(waker, waker._subscribe(lambda: call_in_loop(loop, _wake, woken))) for waker in wakers]
    try:
        await woken
    finally:
        timer.cancel()
        for waker, subscription in subscriptions:
            waker._unsubscribe(subscription)
