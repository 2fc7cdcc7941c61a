"""Keeps the connections of a client between its requests."""

from __future__ import annotations

import functools
import math
import os
import threading

from ._cancellation import Cancellation
from ._connection import NETWORK_ERRORS, Connection
from ._descriptors import Priority, reserve
from ._endpoints import Endpoint
from ._errors import Cancelled
from ._hooks import logger
from ._steps import run_blocking
from ._threads import Scheduler, run_on_own_thread
from ._time import now

# Beyond this number for an endpoint, an idle connection is kept only for a moment, in case a burst of calls goes on.
MAX_IDLE_CONNECTIONS = 4
SURPLUS_IDLE_TIME = 1.0
# The server closes idle connections after 60 s, which must not coincide with a request.
MAX_IDLE_TIME = 50.0
# A connection whose attempt has timed out has this long from its start to complete its set-up.
MAX_SETUP_TIME = 10.0


class Setup:
    """A connection that is still being set up, although its attempt has timed out."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        #: Cancelling this ends the set-up.
        self.abort = Cancellation()
        #: This is cancelled when the connection has become idle, or has been closed.
        self.ended = Cancellation()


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
        self._setups: dict[Endpoint, Setup] = {}
        self._keep_surplus_until = -math.inf
        self._trimming = False
        self._closed = False

    def take(self, endpoint: Endpoint, pinned: bool, reuse: bool, priority: Priority) -> Connection:
        """Returns a live connection, or a new one that is not connected yet. Pass it to `put_back` afterwards.

        Without `reuse`, it is one that has not carried a request.
        """
        busy = []
        while connection := self._pop(endpoint, pinned, reuse):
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

    def _pop(self, endpoint: Endpoint, pinned: bool, reuse: bool) -> Connection | None:
        with self._mutex:
            idle = self._idle.get((endpoint, pinned))
            if not idle or not (reuse or idle[-1].is_unused):
                return None
            self._in_use.add(idle[-1])
            if idle[-1].is_unused:  # It may have outlasted a call of `retire`.
                idle[-1].generation = self._generations.get(endpoint, 0)
            return idle.pop()

    def put_back(self, connection: Connection) -> None:
        connection.idle_since = now()
        reusable = not (connection.awaits_response or connection.is_suspect or connection.uses_spare)
        with self._mutex:
            idle = self._idle.setdefault((connection.endpoint, connection.pinned), [])
            is_kept = (reusable or connection.pinned) and connection.is_open and not self._closed and (
                connection.generation == self._generations.get(connection.endpoint, 0) or connection.is_unused)
            if is_kept:
                idle.insert(len(idle) if reusable else 0, connection)
            else:
                connection.close()
            self._in_use.discard(connection)
        if not is_kept:
            reserve().refill()
        elif len(idle) > MAX_IDLE_CONNECTIONS:
            self._plan_trim()

    def continue_setup(self, connection: Connection) -> None:
        """Takes back a connection after `SlowSetup`. The oldest one of each endpoint goes on in the background.

        A busy server has already spent time on it, and would be no faster with a new one.
        """
        setup = Setup(connection)
        connection.deadline = connection.setup_started + MAX_SETUP_TIME
        with self._mutex:
            other = self._setups.get(connection.endpoint)
            is_oldest = other is None or connection.setup_started < other.connection.setup_started
            # A spare descriptor must return to the reserve, because the next renewal may need it (C23).
            is_kept = is_oldest and not connection.uses_spare and not self._closed and now() < connection.deadline
            if is_kept:
                self._setups[connection.endpoint] = setup
        if is_kept and other is not None:
            other.abort.cancel()
        if not is_kept or not run_on_own_thread("connect", functools.partial(self._run_setup, setup)):
            self._end_setup(setup, is_ready=False)

    def running_setup(self, endpoint: Endpoint) -> Setup | None:
        return self._setups.get(endpoint)

    def _run_setup(self, setup: Setup) -> None:
        connection, is_ready = setup.connection, False
        subscription = setup.abort._subscribe(connection.interrupt)
        try:
            run_blocking(connection.finish_setup(setup.abort))
            is_ready = setup.abort._unsubscribe(subscription)
        except (*NETWORK_ERRORS, Cancelled) as error:
            logger.debug("the slow connection to %s has failed: %s", connection.endpoint, error)
        finally:
            self._end_setup(setup, is_ready)

    def _end_setup(self, setup: Setup, is_ready: bool) -> None:
        connection = setup.connection
        if not is_ready:
            connection.close()
        self.put_back(connection)
        with self._mutex:
            if self._setups.get(connection.endpoint) is setup:
                del self._setups[connection.endpoint]
        setup.ended.cancel()

    def keep_surplus(self, seconds: float) -> None:
        """Keeps all idle connections for this long, because calls that are pausing will need them again."""
        self._keep_surplus_until = now() + seconds

    def _plan_trim(self) -> None:
        with self._mutex:
            if self._trimming or all(len(idle) <= MAX_IDLE_CONNECTIONS for idle in self._closable()):
                return
            self._trimming = True
        self._scheduler.call_at(now() + SURPLUS_IDLE_TIME, self._trim)

    def _trim(self) -> None:
        with self._mutex:
            for idle in self._closable() if now() >= self._keep_surplus_until else ():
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
        """Stops using the present connections to a TCP endpoint, which may all lead to the same failed node.

        One that has not carried a request stays, so that the timeout of another attempt cannot undo a slow set-up.
        """
        if endpoint.path:
            return
        with self._mutex:
            self._generations[endpoint] = self._generations.get(endpoint, 0) + 1
            for connection in self._idle.pop((endpoint, False), []):
                if connection.is_unused:
                    self._idle.setdefault((endpoint, False), []).append(connection)
                else:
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
            setups = list(self._setups.values())
        for setup in setups:
            setup.abort.cancel()
        reserve().remove_user(self)

    def close_after_fork(self) -> None:
        """Closes all connections in a child, without waiting for a mutex whose owner exists only in the parent."""
        self._mutex, self._closed, self._setups = threading.RLock(), True, {}
        for connections in (self._in_use, *self._idle.values()):
            for connection in connections:
                connection.close_after_fork()
