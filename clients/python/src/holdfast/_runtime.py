"""Decides on which threads and connections leases are renewed."""

from __future__ import annotations

import functools
from typing import Callable

from ._gevent import Job, NativeThread, call_in_application
from ._pool import Pool
from ._threads import Scheduler, Timer, Workers
from ._time import now

RENEWAL_THREADS = 32


class Runtime:
    """The timers, renewal threads and connections of a client."""

    def __init__(self) -> None:
        scheduler = self.scheduler = Scheduler()
        self._pool = Pool(scheduler)
        # One thread stays for as long as there are timers, because waiters may use up the threads of the process.
        self._renewals = Workers("renewal", RENEWAL_THREADS, keep_one=lambda: scheduler.running)

    @property
    def pool(self) -> Pool:
        """The connections that the calling thread may use."""
        return self._pool

    def for_each_pool(self, action: Callable[[Pool], object]) -> None:
        action(self._pool)

    def close(self) -> None:
        self.for_each_pool(Pool.close)

    def close_after_fork(self) -> None:
        self._pool.close_after_fork()

    def prepare(self) -> None:
        """Starts the threads of a lease before its request, so that they are asleep when the caller gets it.

        uWSGI forks right after it has loaded the application, and the worker hangs if a thread has the GIL just then.
        """
        if not self.scheduler.running:
            self.start_timer(Timer(0, lambda: None))

    def start_timer(self, timer: Timer) -> None:
        """Starts the timer of a lease, whose job must tolerate being run twice."""
        self.scheduler.add(timer)
        self._renewals.start_one()

    def submit_renewal(self, job: Job, urgent: bool) -> None:
        self._renewals.submit(job, urgent=urgent)

    def is_hung(self, ttl: float) -> bool:
        """Returns whether the application counts as hung, so that a lease with this TTL must not be renewed (C23)."""
        return False


class GeventRuntime(Runtime):
    """Renews on the native thread, which has a second runtime of its own."""

    def __init__(self, thread: NativeThread) -> None:
        super().__init__()
        self._thread = thread
        self._native = Runtime()

    @property
    def pool(self) -> Pool:
        return self._native.pool if self._thread.is_current else self._pool

    def for_each_pool(self, action: Callable[[Pool], object]) -> None:
        call_in_application(functools.partial(action, self._pool))
        self._thread.call(functools.partial(action, self._native.pool))

    def close_after_fork(self) -> None:
        super().close_after_fork()
        self._native.close_after_fork()

    def start_timer(self, timer: Timer) -> None:
        self._thread.call(functools.partial(self._native.start_timer, timer))
        # A hub without a timer would take a greenlet that waits for the loss for a deadlock.
        call_in_application(functools.partial(self.scheduler.add, timer))

    def submit_renewal(self, job: Job, urgent: bool) -> None:
        self._thread.call(functools.partial(self._native.submit_renewal, job, urgent))

    def is_hung(self, ttl: float) -> bool:
        # The application's scheduler shows when a long step began. A brief yield between steps only delivers jobs.
        return now() - max(self.scheduler.active_at, self._thread.delivered_at) >= ttl
