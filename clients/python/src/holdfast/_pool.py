"""Keeps the connections of a client between its requests."""

from __future__ import annotations

import os
import threading

from ._connection import Connection
from ._descriptors import Priority, reserve
from ._endpoints import Endpoint
from ._threads import Scheduler
from ._time import now

# Beyond this number for an endpoint, an idle connection is kept only for a moment, in case a burst of calls goes on.
MAX_IDLE_CONNECTIONS = 4
SURPLUS_IDLE_TIME = 1.0
# The server closes idle connections after 60 s, which must not coincide with a request.
MAX_IDLE_TIME = 50.0


class Pool:
    """Keeps idle connections. It never makes a caller wait, so a long poll cannot delay a renewal."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._pid = os.getpid()
        # The garbage collector can end a stream, and so put a connection back, while this or any other mutex is held.
        # Its holder therefore never waits for the scheduler or the reserve.
        self._mutex = threading.RLock()
        self._idle: dict[tuple[Endpoint, bool], list[Connection]] = {}
        self._in_use: set[Connection] = set()
        #: How often the connections to each endpoint have been retired.
        self._generations: dict[Endpoint, int] = {}
        self._trimming = False
        self._closed = False

    def take(self, endpoint: Endpoint, pinned: bool, reuse: bool, priority: Priority) -> Connection:
        """Returns a live connection, or a new one that is not connected yet. Pass it to `put_back` afterwards."""
        busy = []
        while connection := self._pop(endpoint, pinned) if reuse else None:
            fits = not connection.is_suspect and not (connection.uses_spare and priority is Priority.WAIT)
            if fits and (pinned or now() - connection.idle_since < MAX_IDLE_TIME) and connection.check_ready():
                break
            if not pinned:
                connection.close()
            busy.append(connection)
        for other in busy:
            self.put_back(other)
        if connection is not None:
            return connection
        connection = Connection(endpoint, pinned, self._generations.get(endpoint, 0))
        with self._mutex:
            self._in_use.add(connection)
            if not self._closed:
                reserve().add_user(self)
        return connection

    def _pop(self, endpoint: Endpoint, pinned: bool) -> Connection | None:
        with self._mutex:
            idle = self._idle.get((endpoint, pinned))
            if not idle:
                return None
            self._in_use.add(idle[-1])
            return idle.pop()

    def put_back(self, connection: Connection) -> None:
        connection.idle_since = now()
        reusable = not (connection.awaits_response or connection.is_suspect or connection.uses_spare)
        with self._mutex:
            idle = self._idle.setdefault((connection.endpoint, connection.pinned), [])
            is_kept = (reusable or connection.pinned) and connection.is_open and not self._closed and (
                connection.generation == self._generations.get(connection.endpoint, 0))
            if is_kept:
                idle.insert(len(idle) if reusable else 0, connection)
            else:
                connection.close()
            self._in_use.discard(connection)
        if not is_kept:
            reserve().refill()
        elif len(idle) > MAX_IDLE_CONNECTIONS:
            self._plan_trim()

    def _plan_trim(self) -> None:
        with self._mutex:
            if self._trimming or all(len(idle) <= MAX_IDLE_CONNECTIONS for idle in self._closable()):
                return
            self._trimming = True
        self._scheduler.call_at(now() + SURPLUS_IDLE_TIME, self._trim)

    def _trim(self) -> None:
        with self._mutex:
            for idle in self._closable():
                while len(idle) > MAX_IDLE_CONNECTIONS and now() - idle[0].idle_since >= SURPLUS_IDLE_TIME:
                    idle.pop(0).close()
            self._trimming = False
        self._plan_trim()

    def _closable(self) -> list[list[Connection]]:
        return [idle for (_, pinned), idle in self._idle.copy().items() if not pinned]

    def park(self, connection: Connection) -> Connection:
        """Keeps the socket of a connection open after its use. Pass the result to `put_back` to close it."""
        with self._mutex:
            parked = connection.detach()
            parked.is_suspect = True
            self._in_use.add(parked)
        return parked

    def retire(self, endpoint: Endpoint) -> None:
        """Stops using the present connections to a TCP endpoint, which may all lead to the same failed node."""
        if endpoint.path:
            return
        with self._mutex:
            self._generations[endpoint] = self._generations.get(endpoint, 0) + 1
            for connection in self._idle.pop((endpoint, False), []):
                connection.close()

    def close(self) -> None:
        """Closes the idle connections now, and the others when they are put back."""
        if self._pid != os.getpid():
            self.close_after_fork()
        with self._mutex:
            self._closed = True
            for idle in self._idle.values():
                while idle:
                    idle.pop().close()
        reserve().remove_user(self)

    def close_after_fork(self) -> None:
        """Closes all connections in a child, without waiting for a mutex whose owner exists only in the parent."""
        self._mutex, self._closed = threading.RLock(), True
        for connections in (self._in_use, *self._idle.values()):
            for connection in connections:
                connection.close_after_fork()
