"""The locks and sessions of the blocking API."""

from __future__ import annotations

import functools
import threading
from collections.abc import Iterator, Mapping
from types import TracebackType
from typing import NoReturn, TypeVar

from ._cancellation import Cancellation
from ._errors import LockLost
from ._handles import NOT_A_DECORATOR, BaseLock, Handle, OnLost, SingleHandle
from ._hold import LockHold, release_all
from ._hooks import call_hook
from ._steps import run_blocking

H = TypeVar("H", bound="BlockingHandle")


class BlockingHandle(Handle):
    """Leaving its `with` block releases it, and raises `LockLost` if it was lost during the block."""

    #: The event is created on demand, because it is costly and most locks never need it.
    _lost: threading.Event | None = None

    @property
    def lost(self) -> threading.Event:
        """An event that is set at the loss. It is not set by a release."""
        if self._core.inherited:  # Another thread may have been using the parent's event at the fork.
            self._lost = threading.Event()
            self._lost.set()
        return self._lost or self._create_event()

    def __enter__(self: H) -> H:
        try:
            self._enter(threading.current_thread())
        except LockLost:
            self._release()
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 traceback: TracebackType | None) -> None:
        self._release()
        self._raise_loss(error)

    def __call__(self, function: object) -> NoReturn:
        """Fails `@client.lock(name)`, which has acquired the lock once, when the function was being defined."""
        if not any(hold.in_block for hold in self._holds):
            self._release()
        raise TypeError(NOT_A_DECORATOR)

    def _release(self) -> None:
        run_blocking(release_all(self._holds))

    def _create_event(self) -> threading.Event:
        event = threading.Event()
        self._on_first_loss(lambda loss: event.set())
        first: threading.Event = vars(self).setdefault("_lost", event)  # Another thread may have been faster.
        return first

    def _listen(self: H, on_lost: OnLost | None) -> H:
        if on_lost is not None:
            self._create_event()  # It is set before the callback starts.
            core = self._core
            self._on_first_loss(lambda loss: core.submit_callback(functools.partial(call_hook, on_lost, loss)))
        return self


class Lock(BaseLock, BlockingHandle):
    """A lock that is renewed in the background until it is released or lost."""

    def release(self) -> None:
        """Releases the lock after the work has ended, even if it was lost. It never fails, and may be repeated."""
        self._release()


class Leadership(Lock):
    """One term as the leader of an election."""

    def proclaim(self, value: str, *, cancel: Cancellation | None = None) -> None:
        """Replaces the value that observers see. Raises `LockLost` if the term has ended."""
        run_blocking(self._hold.proclaim(value, cancel))

    def resign(self) -> None:
        """Ends the term. This is the same as `release`."""
        self._release()


class LockSet(BlockingHandle):
    """Several locks, which are lost as soon as one of them is. Index it by name, or iterate over the locks."""

    def __init__(self, holds: Mapping[str, LockHold]) -> None:
        super().__init__(holds.values())
        self._locks = {name: Lock(hold) for name, hold in holds.items()}

    def __getitem__(self, name: str) -> Lock:
        return self._locks[name]

    def __iter__(self) -> Iterator[Lock]:
        return iter(self._locks.values())

    def release(self) -> None:
        """Releases all locks. It never fails, and may be repeated."""
        self._release()


class Session(SingleHandle, BlockingHandle):
    """One lease for many locks. Pass it as `session` to `Client.lock`."""

    def close(self) -> None:
        """Ends the session and releases its locks. One whose block is running is lost, and released after it."""
        self._release()
