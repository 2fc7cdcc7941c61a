"""The background threads. They are daemons that start on demand and end when idle, so nothing has to stop them.

The code locks a mutex itself, and never through its `Condition`. The `with` methods of that class are written in
Python, so a `KeyboardInterrupt` inside them would leave the mutex locked.
"""

from __future__ import annotations

import _thread
import collections
import contextlib
import heapq
import itertools
import math
import sys
import threading
from typing import Callable

from ._gevent import Job, is_patched
from ._hooks import logger
from ._time import MAX_SLEEP, now

IDLE_TIME = 5.0

# CPython calls `pthread_exit` in a daemon thread that wakes up while the interpreter is ending. glibc then loads
# libgcc_s, and aborts the process if no file descriptor is free (bpo-44434). Loading it now prevents that.
if sys.platform == "linux":
    with contextlib.suppress(ImportError, OSError):
        import ctypes

        ctypes.CDLL("libgcc_s.so.1")


def _run(job: Job) -> None:
    try:
        job()
    except BaseException:  # A callback's SystemExit must not take a thread of the library with it.
        logger.exception("a background job has failed")


def _start_thread(name: str, target: Job) -> bool:
    if is_patched():
        # `Thread.start` would yield to other greenlets, while the caller may hold a shared mutex.
        _thread.start_new_thread(target, ())
        return True
    try:
        threading.Thread(target=target, name=f"holdfast-{name}", daemon=True).start()
    except RuntimeError as error:  # The process is exiting, or has too many threads.
        logger.error("cannot start the %s thread: %s", name, error)
        return False
    return True


def run_on_own_thread(name: str, job: Job) -> bool:
    """Returns False if no thread can be started, in which case the job never runs."""
    return _start_thread(name, lambda: _run(job))


class Workers:
    """Runs jobs on at most `limit` threads. The last thread does not end while `keep_one` returns true."""

    def __init__(self, name: str, limit: float, keep_one: Callable[[], bool] = lambda: False) -> None:
        self._name = name
        self._limit = limit
        self._keep_one = keep_one
        self._mutex = threading.RLock()
        self._changed = threading.Condition(self._mutex)
        self._jobs: collections.deque[Job] = collections.deque()
        self._threads = 0
        self._idle = 0

    def submit(self, job: Job, *, urgent: bool = False) -> None:
        with self._mutex:
            (self._jobs.appendleft if urgent else self._jobs.append)(job)
            if len(self._jobs) <= self._idle:
                self._changed.notify()
            elif self._threads < self._limit and _start_thread(self._name, self._work):
                self._threads += 1

    def start_one(self) -> None:
        """Starts a thread before it is needed, unless there is one."""
        if not self._threads:
            self.submit(lambda: None)

    def _work(self) -> None:
        while job := self._take():
            _run(job)
            del job  # An idle thread must not keep a client alive.

    def _take(self) -> Job | None:
        with self._mutex:
            self._idle += 1
            while not self._changed.wait_for(lambda: self._jobs, IDLE_TIME) and self._threads == 1 and self._keep_one():
                pass
            self._idle -= 1
            if self._jobs:
                return self._jobs.popleft()
            self._threads -= 1
            return None


class Timer:
    def __init__(self, when: float, job: Job) -> None:
        self.when = when
        self.job: Job | None = job

    def cancel(self) -> None:
        self.job = None


class Scheduler:
    """Runs jobs at given times on one thread. The jobs must not block, because they report lost leases."""

    def __init__(self) -> None:
        self._mutex = threading.RLock()
        self._changed = threading.Condition(self._mutex)
        self._heap: list[tuple[float, int, Timer]] = []
        self._order = itertools.count()
        self._compact_at = 1024
        #: Whether the thread exists. After `add`, this is false only if it could not be started.
        self.running = False
        #: When the thread last woke up or got a timer.
        self.active_at = -math.inf
        self._sleeps_until = math.inf

    def call_at(self, when: float, job: Job) -> None:
        self.add(Timer(when, job))

    def add(self, timer: Timer) -> None:
        with self._mutex:
            self.active_at = now()
            if len(self._heap) >= self._compact_at:
                self._heap = sorted(entry for entry in self._heap if entry[2].job is not None)
                self._compact_at = 2 * len(self._heap) + 1024
            heapq.heappush(self._heap, (timer.when, next(self._order), timer))
            if not self.running:
                self.running = _start_thread("scheduler", self._work)
            elif timer.when < self._sleeps_until:
                self._changed.notify()

    def skip(self, seconds: float) -> None:
        """Makes all timers fire this much earlier, for a test that advances the time."""
        with self._mutex:
            for _, _, timer in self._heap:
                timer.when -= seconds
            self._heap = sorted((timer.when, order, timer) for _, order, timer in self._heap)
            self._changed.notify()

    def _work(self) -> None:
        while job := self._take():
            _run(job)
            del job  # An idle thread must not keep a client alive.

    def _take(self) -> Job | None:
        idle_until = now() + IDLE_TIME
        with self._mutex:
            while self._heap or now() < idle_until:
                self.active_at, when = now(), math.inf
                if self._heap:
                    when, _, timer = self._heap[0]
                    if timer.job is None or when <= now():
                        heapq.heappop(self._heap)
                        if job := timer.job:
                            return job
                        continue
                self._sleeps_until = min(when, now() + MAX_SLEEP)
                self._changed.wait(self._sleeps_until - now())
            self.running = False
            return None
