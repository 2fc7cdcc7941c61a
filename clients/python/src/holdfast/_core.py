"""What the calls and leases of one client share within one process."""

from __future__ import annotations

import atexit
import contextlib
import functools
import math
import os
import secrets
import socket
import threading
import weakref
from collections.abc import Iterable, Iterator
from typing import Any, Callable, Protocol

from . import _wire
from ._cancellation import Cancellation
from ._config import Config
from ._endpoints import Endpoint
from ._errors import ClientClosed, InvalidArgument
from ._gevent import native_thread, shared_mutex
from ._lease import Lease
from ._names import escape_name
from ._runtime import GeventRuntime, Runtime
from ._threads import Workers
from ._time import now
from ._transport import Request, Transport

# An exiting process waits this long for cancellations and releases that are still being sent.
EXIT_GRACE = 1.0


class Watermark:
    """Numbers the requests that have a request ID, so that the server can forget the finished ones (C5)."""

    def __init__(self) -> None:
        self._client_id = secrets.token_hex(16)
        self._mutex = threading.RLock()
        self._last = 0
        self._unfinished: dict[str, None] = {}  # It is ordered, so its first key is the lowest.

    def begin(self) -> _wire.ClientContext:
        with self._mutex:
            self._last += 1
            self._unfinished[str(self._last)] = None
            return {"client_id": self._client_id, "sequence": str(self._last),
                    "answered_below": next(iter(self._unfinished))}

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


class _ThreadState(threading.local):
    #: The number of calls and callbacks that this thread is inside of.
    tasks = 0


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
        # The kinds of work have separate threads, so that none of them can delay another.
        self.cleanups = Workers("cleanup", 8)
        self.callbacks = Workers("callback", 32)
        self.async_calls = Workers("call", 64)
        self.async_waits = Workers("wait", math.inf)
        #: This guards the state of all leases. It is never held during I/O or a call to the application.
        self.mutex = shared_mutex()
        #: The leases and sessions that have not been released. Their timers keep those alive that are held.
        self.holds: weakref.WeakSet[Held] = weakref.WeakSet()
        #: The latest lease of each lock, by its escaped name.
        self.locks: weakref.WeakValueDictionary[bytes, Held] = weakref.WeakValueDictionary()
        #: The endpoints that have turned out to be agents of earlier releases, which accept no namespace in `allow`.
        self.old_agents: set[Endpoint] = set()
        #: This is cancelled when the client is closed.
        self.closing = Cancellation()
        self._pid: int | None = os.getpid()
        self._successor: dict[None, Core] = {}
        self._changed = threading.Condition(self.mutex)
        # The number of tasks for each lock name. Calls and callbacks have the empty name.
        self._tasks: dict[bytes, int] = {}
        self._thread = _ThreadState()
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

    def call(self, request: Request, cancel: Cancellation | None) -> Any:
        """Sends a request of the application with the client's timeout, and returns the body of its response."""
        with self.operation(cancel) as operation:
            return self.transport.call(request, operation, now() + self.config.timeout).body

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

    @contextlib.contextmanager
    def operation(self, *causes: Cancellation | None) -> Iterator[Cancellation]:
        """Like `follow`, for a call of the application. `close` waits until it has cleaned up."""
        self.begin_task()
        with self.run_task(), self.follow(*causes) as cancel:
            cancel._check()
            yield cancel

    @contextlib.contextmanager
    def run_task(self) -> Iterator[None]:
        """Runs a task without a name on this thread, and ends it. The task must have been begun."""
        self._thread.tasks += 1
        try:
            yield
        finally:
            self._thread.tasks -= 1
            self.end_task()

    def begin_task(self, lock_name: str = "") -> None:
        """Counts work that `close` waits for. With a name, the next acquire of that lock waits for it too."""
        self._count_tasks(lock_name, 1)

    def end_task(self, lock_name: str = "") -> None:
        self._count_tasks(lock_name, -1)

    def _count_tasks(self, lock_name: str, change: int) -> None:
        if self.inherited:
            return
        key = escape_name(lock_name)
        with self.mutex:
            self._tasks[key] = self._tasks.get(key, 0) + change
            if not self._tasks[key]:
                del self._tasks[key]
                self._changed.notify_all()

    def begin_cleanup(self, lock_names: Iterable[object]) -> Callable[[], None]:
        """Begins a task for each name that is a string, and returns the function that ends them."""
        names = [name for name in lock_names if isinstance(name, str)]
        for name in names:
            self.begin_task(name)

        def end() -> None:
            for name in names:
                self.end_task(name)

        return end

    def is_cleaning_up(self, lock_name: str) -> bool:
        return bool(lock_name) and escape_name(lock_name) in self._tasks

    def wait_for_cleanup(self, lock_name: str, end: float, cancel: Cancellation) -> None:
        """Keeps an acquire from being refused because of this client's own abandoned request or lease."""
        while self.is_cleaning_up(lock_name) and self.wait_clock() < end and not cancel.cancelled:
            self.wait_until(lambda: not self.is_cleaning_up(lock_name), 0.05)

    def wait_until(self, condition: Callable[[], bool], timeout: float) -> None:
        """Waits for a condition on the tasks or the holds."""
        with self.mutex:
            self._changed.wait_for(condition, timeout)

    def remember(self, hold: Held) -> None:
        """The caller must hold the mutex."""
        self.holds.add(hold)

    def forget(self, hold: Held) -> None:
        with self.mutex:
            self.holds.discard(hold)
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
        # A callback or a signal handler that closes the client cannot wait for the tasks of its own thread.
        own_tasks = self._thread.tasks
        self._count_tasks("", -own_tasks)
        try:
            self.wait_until(lambda: not self.holds, stop_time_ends - now())
            self.wait_until(lambda: b"" not in self._tasks, timeout)  # These include the `on_lost` callbacks.
            for hold in holds:
                hold.release_at_close()
            self.wait_until(lambda: not self._tasks, timeout)
        finally:
            self._count_tasks("", own_tasks)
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
            core.wait_until(lambda: not any(core._tasks), end - now())


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_abandon_after_fork)
