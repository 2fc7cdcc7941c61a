"""Sets file descriptors aside, so that a process at its limit can still renew and release its leases (C23)."""

from __future__ import annotations

import contextlib
import enum
import errno
import os
import threading
from collections.abc import Iterator

SPARES = 4


class Priority(enum.IntEnum):
    """How many spare descriptors a request must leave to more urgent ones."""

    RENEWAL = 0
    CALL = SPARES // 2
    WAIT = SPARES


# The process ID of each loan whose socket may not exist yet. No other client of the process may take its descriptor.
_loans: dict[object, int] = {}


def is_shortage(error: BaseException) -> bool:
    return isinstance(error, OSError) and error.errno in (errno.EMFILE, errno.ENFILE)


class Reserve:
    """Open files that are closed to make room for an urgent connection."""

    def __init__(self) -> None:
        self._mutex = threading.RLock()
        self._spares: list[int] = []
        self._size = SPARES

    def refill(self) -> None:
        """Takes back what was lent. Call it after closing a connection, before anything else gets its descriptor."""
        if len(self._spares) < self._size:
            self._fill(self._size)

    def has_room(self) -> bool:
        """Returns whether a descriptor is free beside the spare ones."""
        with self._mutex:
            found = self._fill(self._size + 1)
            self._shrink(self._size)
            return found

    @contextlib.contextmanager
    def make_room(self, priority: Priority) -> Iterator[bool]:
        """Frees a descriptor for the block if there is none, and yields whether it has done so."""
        loan = object()
        try:
            with self._mutex:
                if not self.has_room():
                    if len(self._spares) <= priority:
                        raise OSError(errno.EMFILE, "the process has reached its limit of open files")
                    _loans[loan] = os.getpid()
                    os.close(self._spares.pop())
            yield loan in _loans
        finally:
            _loans.pop(loan, None)

    def close(self) -> None:
        with self._mutex:
            self._size = 0
            self._shrink(0)

    def close_after_fork(self) -> None:
        self._mutex = threading.RLock()
        self.close()

    def _fill(self, count: int) -> bool:
        """Returns False if the process has too few descriptors."""
        with self._mutex:
            while len(self._spares) < count:
                if os.getpid() in _loans.copy().values():
                    return False
                try:
                    self._spares.append(os.open(os.devnull, os.O_RDONLY))
                except OSError as error:
                    return not is_shortage(error)  # A sandbox without the device has to do without spares.
            return True

    def _shrink(self, count: int) -> None:
        while len(self._spares) > count:
            os.close(self._spares.pop())
