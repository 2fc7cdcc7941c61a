"""Sets file descriptors aside, so that a process at its limit can still renew and release its leases (C23)."""

from __future__ import annotations

import contextlib
import enum
import errno
import os
from collections.abc import Iterator

from ._gevent import shared_mutex

SPARES = 4


class Priority(enum.IntEnum):
    """How many spare descriptors a request must leave to more urgent ones."""

    RENEWAL = 0
    CALL = SPARES // 2
    WAIT = SPARES


def is_shortage(error: BaseException) -> bool:
    return isinstance(error, OSError) and error.errno in (errno.EMFILE, errno.ENFILE)


def _shortage() -> OSError:
    return OSError(errno.EMFILE, "the process has reached its limit of open files")


class Reserve:
    """Open files that are closed to make room for an urgent connection."""

    def __init__(self) -> None:
        self._mutex = shared_mutex()
        self._spares: list[int] = []
        self._size = SPARES
        #: The number of descriptors that were freed for a socket which may not exist yet.
        self._loans = 0
        #: The open pools that have had a connection. Without any, there are no spares.
        self._users: set[object] = set()

    @property
    def is_full(self) -> bool:
        return not self._users or len(self._spares) >= self._size

    def add_user(self, user: object) -> None:
        self._users.add(user)

    def remove_user(self, user: object) -> None:
        with self._mutex:
            self._users.discard(user)
            while self._spares and not self._users:
                os.close(self._spares.pop())

    def refill(self) -> None:
        """Takes back what was lent. Call it after closing a connection, before anything else gets its descriptor."""
        if not self.is_full:
            self.has_room()

    def has_room(self) -> bool:
        """Fills the reserve as far as it can, and returns whether another descriptor is free."""
        with self._mutex:
            if self._loans:
                return False
            try:
                while not self.is_full:
                    self._spares.append(os.open(os.devnull, os.O_RDONLY))
                os.close(os.open(os.devnull, os.O_RDONLY))
            except OSError as error:
                if is_shortage(error):
                    return False
                self._size = len(self._spares)  # A sandbox without the device has to do without spares.
            return True

    @contextlib.contextmanager
    def make_room(self, priority: Priority) -> Iterator[None]:
        """Frees a descriptor for the connection that the block opens, if there is none and the priority allows it."""
        loan = 0
        try:
            with self._mutex:
                if not self.has_room():
                    if len(self._spares) <= priority:
                        raise _shortage()
                    loan = 1
                    self._loans += loan
                    os.close(self._spares.pop())
            yield
        finally:
            with self._mutex:
                self._loans -= loan
        if priority is Priority.WAIT and not self.is_full:
            raise _shortage()  # The waiter may have got a descriptor that was freed for somebody else.


_reserves: dict[int, Reserve] = {}


def reserve() -> Reserve:
    """Returns the reserve that all clients of this process share, as they share its limit."""
    return _reserves.get(os.getpid()) or _reserves.setdefault(os.getpid(), Reserve())
