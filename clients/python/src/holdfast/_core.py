"""What the calls and leases of one client share within one process."""

from __future__ import annotations

import atexit
import collections
import contextlib
import functools
import math
import os
import random
import secrets
import socket
import threading
import weakref
from collections.abc import Iterator
from typing import Any, Callable, Protocol

from . import _wire
from ._cancellation import Cancellation
from ._config import Config
from ._errors import ClientClosed, InvalidArgument
from ._gevent import Job, native_thread, shared_mutex
from ._lease import Lease
from ._names import escape_name
from ._outages import OutageDetector
from ._runtime import GeventRuntime, Runtime
from ._steps import LoopLimit, Sleep
from ._threads import Workers
from ._time import now
from ._transport import Request, Transport
from ._unchecked import UncheckedRequests

# An exiting process waits this long for cancellations and releases that are still being sent.
EXIT_GRACE = 1.0
# An event loop runs this many calls without a wait at a time, so that a burst needs no more connections.
MAX_LOOP_CALLS = 64


class Watermark:
    """Numbers the requests that have a request ID, so that the server can forget the finished ones (C5)."""

    def __init__(self) -> None:
        self._client_id = secrets.token_hex(16)
        self._mutex = threading.RLock()
        self._last = 0
        # The first key is the lowest. A plain dict would search for it among all that have been removed.
        self._unfinished: collections.OrderedDict[str, None] = collections.OrderedDict()

    def begin(self) -> _wire.ClientContext:
        with self._mutex:
            self._last += 1
            sequence = str(self._last)
            self._unfinished[sequence] = None
            return {"client_id": self._client_id, "sequence": sequence, "answered_below": next(iter(self._unfinished))}

    def finish(self, context: _wire.ClientContext) -> None:
        with self._mutex:
            self._unfinished.pop(context["sequence"], None)


class Held(Protocol):
    """What a core needs of a lease or session that it keeps."""

    lease: Lease
    identity: dict[str, Any]
    in_block: bool
    stop_time_ends: float

    def lose(self, cause: str) -> None: ...

    def update(self) -> None: ...

    def release_at_close(self) -> None: ...

    def is_used_by(self, caller: object) -> bool: ...


class Operation:
    """A call of the application, which `close` waits for. Entering it returns the cancellation that ends the call."""

    def __init__(self, core: Core, *causes: Cancellation | None) -> None:
        self._core = core
        self._follower = core.follow(*causes) if causes.count(None) < len(causes) else None

    def __enter__(self) -> Cancellation:
        cancel = self._follower.__enter__() if self._follower else self._core.closing
        self._core._operations[self] = threading.get_ident()
        if cancel.cancelled:
            self.__exit__()
            cancel._check()
        return cancel

    def __exit__(self, *exception: object) -> None:
        self._core.end_operation(self)
        if self._follower:
            self._follower.__exit__(None, None, None)


class Core:
    """The connections, threads and leases of a client. A forked child abandons it and gets a new one."""

    def __init__(self, config: Config, transport: Transport | None = None) -> None:
        self.config = config
        self.owner = f"{socket.gethostname()[:100]}:{os.getpid()}" if config.owner is None else config.owner
        if transport is None:
            thread = native_thread()
            transport = Transport(config, GeventRuntime(thread) if thread else Runtime())
        self.transport = transport
        self.runtime = transport.runtime
        self.scheduler = self.runtime.scheduler
        self.watermark = Watermark()
        #: Returns a random number from 0 up to 1 without a system call. A forked child's new core has a new seed.
        self.jitter = random.Random().random
        # The kinds of work have separate threads, so that none of them can delay another.
        self.cleanups = Workers("cleanup", 8)
        self.callbacks = Workers("callback", 32)
        self.loop_calls = LoopLimit(MAX_LOOP_CALLS)
        #: These finish what must go on even if its task is cancelled: closing, a job's record, and probes.
        self.finishers = Workers("finish", math.inf)
        #: This guards the state of all leases. It is never held during I/O or a call to the application.
        self.mutex = shared_mutex()
        #: The leases and sessions that have not been released. Their timers keep those alive that are held.
        self.holds: weakref.WeakSet[Held] = weakref.WeakSet()
        #: The leases of each lock, by its escaped name, until they are lost or released.
        self.locks: dict[bytes, set[Held]] = {}
        self.outages = OutageDetector(len(config.endpoints))
        self.unchecked = UncheckedRequests()
        #: This is cancelled when the client is closed.
        self.closing = Cancellation()
        self._pid: int | None = os.getpid()
        self._successor: dict[None, Core] = {}
        self._changed = threading.Condition(self.mutex)
        # The running calls and callbacks, with the thread of each. Single operations of a dict need no mutex.
        self._operations: dict[object, int | None] = {}
        # The number of cleanup tasks for each lock name.
        self._tasks: dict[bytes, int] = {}
        # These are cancelled when the last task of their lock name ends.
        self._cleaned: dict[bytes, Cancellation] = {}
        self._waiting_threads = 0
        self._closed = False
        weakref.finalize(self, self.runtime.close).atexit = False
        _cores.add(self)

    def __reduce__(self) -> tuple[object, ...]:
        return Core, (self.config,)

    @property
    def inherited(self) -> bool:
        """Whether this is the copy in a forked child, which must not take a mutex or send a request."""
        return self._pid != os.getpid()  # Servers that fork in C, such as uWSGI, run none of Python's fork hooks.

    def abandon(self) -> None:
        """Closes a child's copies of the connections, which would keep an agent from noticing the parent's end."""
        self._pid = None
        self.runtime.close_after_fork()

    def successor(self) -> Core:
        """Returns the core that replaces an inherited one. It takes no mutex, whose owner the fork may have lost."""
        core = Core(self.config)
        if self.closing.cancelled:
            core.begin_close()
        first = self._successor.setdefault(None, core)
        if first is core:
            self.abandon()
        return first

    def wait_clock(self) -> float:
        """Returns the time on the clock that measures a caller's `wait`, which a test may advance."""
        return now()

    def sleep_until(self, end: float, *wakers: Cancellation) -> Sleep:
        """Returns a step that ends at the latest when `wait_clock` reaches `end`."""
        return Sleep(end, *wakers)

    async def call(self, request: Request, cancel: Cancellation | None) -> Any:
        """Sends a request of the application with the client's timeout, and returns the body of its response."""
        with Operation(self, cancel) as operation:
            return (await self.transport.call(request, operation, now() + self.config.timeout)).body

    @contextlib.contextmanager
    def follow(self, *causes: Cancellation | None) -> Iterator[Cancellation]:
        """Yields a cancellation that is cancelled with any of `causes`, or when the client is closed."""
        if not all(cause is None or isinstance(cause, Cancellation) for cause in causes):
            raise InvalidArgument("cancel must be a holdfast.Cancellation", field="cancel", limit="a Cancellation")
        cancel = Cancellation()
        subscriptions = [(cause, cause._forward_to(cancel)) for cause in (self.closing, *causes) if cause]
        try:
            yield cancel
        finally:
            for cause, subscription in subscriptions:
                cause._unsubscribe(subscription)

    def submit_callback(self, callback: Job) -> None:
        """Runs a function of the application on another thread. `close` waits for it."""

        def run() -> None:
            self._operations[run] = threading.get_ident()
            try:
                callback()
            finally:
                self.end_operation(run)

        self._operations[run] = None
        self.callbacks.submit(run)

    def end_operation(self, operation: object) -> None:
        self._operations.pop(operation, None)
        # A thread that begins to wait after this check sees the removal.
        if self._waiting_threads and not self.inherited:
            with self.mutex:
                self._changed.notify_all()

    def begin_task(self, lock_name: str) -> None:
        """Counts work that `close` and the next acquire of this lock wait for."""
        self._count_tasks(lock_name, 1)

    def end_task(self, lock_name: str) -> None:
        self._count_tasks(lock_name, -1)

    def _count_tasks(self, lock_name: str, change: int) -> None:
        if self.inherited:
            return
        key = escape_name(lock_name)
        with self.mutex:
            self._tasks[key] = self._tasks.get(key, 0) + change
            if not self._tasks[key]:
                del self._tasks[key]
                if key in self._cleaned:
                    self._cleaned.pop(key).cancel()
                self._changed.notify_all()

    def is_held_by(self, lock_name: str, caller: object) -> bool:
        with self.mutex:
            return any(hold.is_used_by(caller) for hold in self.locks.get(escape_name(lock_name), ()))

    def is_cleaning_up(self, lock_name: str) -> bool:
        return escape_name(lock_name) in self._tasks

    async def wait_for_cleanup(self, lock_name: str, end: float, cancel: Cancellation) -> None:
        """Keeps an acquire from being refused because of this client's own abandoned request or lease."""
        while self.wait_clock() < end and not cancel.cancelled:
            with self.mutex:
                if not self.is_cleaning_up(lock_name):
                    return
                cleaned = self._cleaned.setdefault(escape_name(lock_name), Cancellation())
            await self.sleep_until(end, cleaned, cancel)

    def wait_until(self, condition: Callable[[], bool], timeout: float) -> None:
        """Waits for a condition on the tasks or the holds."""
        with self.mutex:
            self._waiting_threads += 1
            try:
                self._changed.wait_for(condition, timeout)
            finally:
                self._waiting_threads -= 1

    def remember(self, hold: Held) -> None:
        """The caller must hold the mutex."""
        self.holds.add(hold)

    def forget(self, hold: Held) -> None:
        with self.mutex:
            self.holds.discard(hold)
            if self._waiting_threads:
                self._changed.notify_all()
            self._close_pool_if_unused()

    def begin_close(self) -> Callable[[], None]:
        """Ends all calls and reports all leases as lost, without blocking. Returns the blocking rest of the close."""
        with self.mutex:
            holds = list(self.holds)
            self.closing._abort(lambda: ClientClosed("the client is closed"))
        for hold in holds:
            hold.lose("CLIENT_CLOSED")
        return functools.partial(self._finish_close, holds)

    def _finish_close(self, holds: list[Held]) -> None:
        """Releases the leases once their work has had time to stop. A running `with` block releases its own (C11)."""
        timeout = min(self.config.timeout, self.config.attempt_timeout * len(self.config.endpoints))
        stop_time_ends = max((hold.stop_time_ends for hold in holds if hold.in_block or not hold.lease.released),
                             default=0)
        thread = threading.get_ident()

        def is_alone() -> bool:
            """A callback or a signal handler that closes the client cannot wait for its own thread."""
            return all(other == thread for other in self._operations.copy().values())

        self.wait_until(lambda: not self.holds, stop_time_ends - now())
        self.wait_until(is_alone, timeout)  # This includes the `on_lost` callbacks.
        for hold in holds:
            hold.release_at_close()
        self.wait_until(lambda: not self._tasks and is_alone(), timeout)
        self.unchecked.report(interval=0)
        with self.mutex:
            self._closed = True
            self._close_pool_if_unused()

    def _close_pool_if_unused(self) -> None:
        # An agent releases a lock when its connection closes, so the connections must outlast all work.
        if self._closed and not self.holds:
            self.runtime.close()


_cores: weakref.WeakSet[Core] = weakref.WeakSet()


def _abandon_after_fork() -> None:
    for core in list(_cores):
        core.abandon()
    _cores.clear()


@atexit.register
def _finish_cleanups_at_exit() -> None:
    # Leases that are still held are left to expire, because a daemon thread may still be working under them.
    end = now() + EXIT_GRACE
    for core in list(_cores):
        if not core.inherited:
            core.unchecked.report(interval=0)
            core.wait_until(lambda: not core._tasks, end - now())


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_abandon_after_fork)
