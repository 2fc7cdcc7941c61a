"""Ends a blocking call from another thread."""

from __future__ import annotations

import threading
from typing import Callable

from ._errors import Cancelled, HoldfastError
from ._time import MAX_SLEEP, now

Callback = Callable[[], object]


class Cancellation:
    """Pass one as `cancel` to a blocking call, and call `cancel()` to make that call raise `Cancelled`."""

    # The class takes no locks, because a signal handler can interrupt a thread that holds them. It relies on single
    # operations of a dict being atomic.

    def __init__(self) -> None:
        self._make_error: Callable[[], HoldfastError] | None = None
        self._callbacks: dict[object, Callback] = {}

    def cancel(self) -> None:
        """Cancels all current and future calls that use this object. Any thread or signal handler may call it."""
        self._abort(lambda: Cancelled("the call was cancelled"))

    @property
    def cancelled(self) -> bool:
        """Whether `cancel` has been called."""
        return self._make_error is not None

    def wait(self, seconds: float) -> bool:
        """Sleeps for this long or until `cancel` is called, and returns `cancelled`."""
        if seconds > 0:
            end = now() + seconds
            gate = threading.Lock()
            gate.acquire()
            subscription = self._subscribe(gate.release)
            try:
                while not self.cancelled and (left := end - now()) > 0:
                    gate.acquire(timeout=min(left, MAX_SLEEP))
            finally:
                self._unsubscribe(subscription)
        return self.cancelled

    def _abort(self, make_error: Callable[[], HoldfastError]) -> None:
        if self._make_error is None:
            self._make_error = make_error
        for subscription in self._callbacks.copy():
            self._run(subscription)

    def _check(self) -> None:
        if self._make_error is not None:
            raise self._make_error()

    def _forward_to(self, other: Cancellation) -> object:
        """Makes `other` end with the same error as this object, and returns the subscription."""

        def forward() -> None:
            assert self._make_error is not None
            other._abort(self._make_error)

        return self._subscribe(forward)

    def _subscribe(self, callback: Callback) -> object:
        """Calls `callback` once on cancellation, or at once if that has already happened."""
        subscription = object()
        self._callbacks[subscription] = callback
        if self.cancelled:
            self._run(subscription)
        return subscription

    def _unsubscribe(self, subscription: object) -> bool:
        """Returns False if the callback has run, or is about to."""
        return self._callbacks.pop(subscription, None) is not None

    def _run(self, subscription: object) -> None:
        if callback := self._callbacks.pop(subscription, None):
            callback()
