"""A native thread for renewals under gevent, where all other threads are greenlets that one long step stops (C23).

The thread has a hub of its own, so the library's usual code runs on it, as greenlets. Sockets, events and locks of
gevent belong to one hub. The two sides therefore share only native mutexes, and otherwise send each other jobs.
"""

from __future__ import annotations

import _thread
import atexit
import importlib
import math
import os
import select
import sys
import threading
from typing import Any, Callable, cast

from ._time import now

Job = Callable[[], object]

# An exiting process waits this long for the native thread to stop.
HALT_TIMEOUT = 5.0


def is_patched() -> bool:
    """Returns whether gevent has replaced threads with greenlets. Otherwise, the library never imports it."""
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and bool(monkey.is_module_patched("threading"))


def cooperative_select() -> Any:
    """Returns the module `select` in the form that suits the sockets, even if gevent has patched only those."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is not None and monkey.is_module_patched("socket"):
        return importlib.import_module("gevent.select")
    return select


def shared_mutex() -> threading.RLock:
    """Returns a mutex that both sides can use. Its holder must not yield, because it excludes no other greenlet."""
    return cast("threading.RLock", cast(Any, _thread).RLock()) if is_patched() else threading.RLock()


class NativeThread:
    """The one native thread of a process, which sleeps while there is no lease."""

    def __init__(self) -> None:
        self.pid = os.getpid()
        self._gevent = sys.modules["gevent"]
        self._application_hub = self._gevent.get_hub()
        #: When the application's hub last received a job.
        self.delivered_at = -math.inf
        start, self._make_lock, self._get_ident = sys.modules["gevent.monkey"].get_original(
            "_thread", ["start_new_thread", "allocate_lock", "get_ident"])
        started = self._make_gate()
        self._ident = start(self._run, (started.release,))
        started.acquire()

    def _make_gate(self) -> Any:
        """Returns a native lock whose `acquire` blocks the whole thread until another one calls `release`."""
        gate = self._make_lock()
        gate.acquire()
        return gate

    def _run(self, report_start: Job) -> None:
        try:
            self._hub = self._gevent.get_hub()
        finally:
            report_start()
        self._hub.wait(self._hub.loop.async_())  # Nobody sends this event. It keeps the loop from ending.

    @property
    def is_current(self) -> bool:
        return bool(self._get_ident() == self._ident) and self.pid == os.getpid()

    def call(self, job: Job) -> None:
        """Runs `job` on this thread: at once if that is the caller's, and otherwise soon."""
        if self.is_current:
            job()
        elif self.pid == os.getpid():
            self._hub.loop.run_callback_threadsafe(self._gevent.spawn, job)

    def halt(self) -> None:
        """Blocks the thread for good. A hub that wakes up while the interpreter is ending crashes the process."""
        halted = self._make_gate()

        def block() -> None:
            halted.release()
            self._make_gate().acquire()

        if self.pid == os.getpid():
            self.call(block)
            halted.acquire(timeout=HALT_TIMEOUT)

    def send_to_application(self, job: Job) -> None:
        self._application_hub.loop.run_callback_threadsafe(self._deliver, job)

    def _deliver(self, job: Job) -> None:
        self.delivered_at = now()
        self._gevent.spawn(job)


_native: NativeThread | None = None


@atexit.register
def _halt_at_exit() -> None:
    if _native is not None:
        _native.halt()


def native_thread() -> NativeThread | None:
    """Returns the native thread, if the caller is a greenlet of the main thread and gevent is 21.1 or newer."""
    global _native
    if not is_patched():
        return None
    hub = sys.modules["gevent"].get_hub()
    if not hub.main_hub or not hasattr(hub.loop, "run_callback_threadsafe"):
        return None
    if _native is None or _native.pid != os.getpid():
        _native = NativeThread()
    return _native


def hand_over(job: Job) -> bool:
    """On the native thread, sends `job` to the application's hub and returns True. Elsewhere, it does nothing."""
    if _native is None or not _native.is_current:
        return False
    _native.send_to_application(job)
    return True


def call_in_application(job: Job) -> None:
    if not hand_over(job):
        job()
