"""Keeps a confirmed lease or session: renews it, reports its loss, and releases it."""

from __future__ import annotations

import functools
import logging
import math
import weakref
from collections.abc import Sequence
from typing import Any, Callable, NamedTuple

from . import _wire
from ._cancellation import Cancellation
from ._cleanup import Cleanup, send_once
from ._core import Core
from ._errors import HoldfastError, LockLost, Refused, SessionLost
from ._gevent import hand_over
from ._hooks import Kind, State, StateChange, call_hook, logger
from ._lease import Lease, Promise, renewal_timeout
from ._names import check_string, escape_name
from ._responses import read_cause
from ._steps import run_blocking
from ._threads import Timer
from ._time import backoff, now, parse_duration
from ._transport import RETRYABLE, Request, Response
from ._turns import Queues, Turn


class Renewal(NamedTuple):
    """The response to a renewal or a keepalive."""

    promise: Promise
    #: Why the lease was not renewed. It is empty if it was.
    refusal: str
    #: The session's count of revocations, for a keepalive.
    revocations: int = 0


def read_renewal(response: Response) -> Renewal:
    body: _wire.RenewResponse = response.body
    if "renewed" in body:
        return Renewal(Promise(response.sent, parse_duration(body["renewed"].get("remaining"))), "")
    refusal = body["not_renewed"]
    return Renewal(Promise(response.sent, parse_duration(refusal.get("remaining"))),
                   read_cause(refusal.get("cause")) or "EXPIRED")


def read_keepalive(response: Response) -> Renewal:
    body: _wire.KeepAliveResponse = response.body
    return Renewal(Promise(response.sent, parse_duration(body.get("remaining"))),
                   "" if body.get("alive") else read_cause(body.get("cause")) or "SESSION_EXPIRED",
                   int(body.get("revocations", 0)))


class Hold:
    """Connects a `Lease` to the clock, the network and the application."""

    renew_operation: str
    release_operation: str

    def __init__(self, core: Core, kind: Kind, name: str, lease: Lease, identity: dict[str, Any]) -> None:
        self.core = core
        self.kind = kind
        self.name = name
        self.lease = lease
        #: The fields that identify the lease in a request. They are secret.
        self.identity = identity
        #: Whether a `with` block is running under this lease.
        self.in_block = False
        #: When the work has had its stop time, after a loss has been reported.
        self.stop_time_ends = 0.0
        self._listeners: list[Callable[[], object]] = []
        self._reported: State | None = None
        self._timer: Timer | None = None
        self._failures = 0
        #: The request of a renewal that has not succeeded yet.
        self._renewal: Request | None = None
        self._release_started = False
        self._user: Callable[[], object] = lambda: None

    def __reduce__(self) -> tuple[object, ...]:
        raise TypeError(f"the {self.kind} {self.name!r} belongs to this process, and cannot be pickled")

    def start(self) -> None:
        """Begins to keep the lease, unless the client has been closed."""
        with self.core.mutex:
            self.core.closing._check()
            self._register()
        self.update()
        if self._timer is not None and not self.core.scheduler.running:
            self.release_later()
            raise HoldfastError(f"cannot start the thread that keeps the {self.kind} {self.name!r}")

    def assign_to(self, caller: object) -> None:
        """Notes the thread or task that works under the lease."""
        if caller is not None:
            self._user = weakref.ref(caller)

    def is_used_by(self, caller: object) -> bool:
        return caller is not None and self._user() is caller and self.lease.active

    def warn_if_kept(self) -> None:
        """The garbage collector calls this when the application can no longer release the lease."""
        if self.lease.active and self.lease.hold_until == math.inf and not self.core.inherited:
            logger.warning("the %s %r was dropped without a release, and is renewed until its client is closed",
                           self.kind, self.name)

    def limit(self, max_hold: float) -> None:
        """Makes the lease end after this time (C24)."""
        end = now() + max_hold
        if end != self.lease.hold_until:
            with self.core.mutex:
                self.lease.advance(now())
                self.lease.hold_until = end
            self.update()

    def loss(self) -> LockLost | None:
        """Returns the loss, if the lease was lost before it was released. It needs no timer and no request (C3)."""
        if self.core.inherited:
            return self.error("FORKED")
        with self.core.mutex:
            self.lease.advance(now())
        if not self.lease.lost:
            return None
        self.update()
        return self.error(self.lease.lost)

    def error(self, cause: str) -> LockLost:
        kind = SessionLost if self.kind == "session" else LockLost
        return kind(f"the {self.kind} {self.name!r} is no longer held: {cause}", name=self.name, cause=cause)

    def on_loss(self, listener: Callable[[], object]) -> None:
        """Calls `listener` once when the loss is reported, or now if it has been. The listener must not block."""
        with self.core.mutex:
            if self._reported != "lost":
                self._listeners.append(listener)
                return
        listener()

    def lose(self, cause: str) -> None:
        """Ends the lease locally."""
        with self.core.mutex:
            self.lease.advance(now())
            self.lease.lose(cause)
        self.update()

    def update(self) -> None:
        """Does what the state of the lease requires: a renewal, a timer, or a report."""
        if self.core.inherited:  # Unlike threads, the greenlets of gevent go on in a forked child.
            return
        with self.core.mutex:
            if self.lease.start_renewal(now()):
                self.core.runtime.submit_renewal(self._renew, urgent=self.kind == "session")
            self._set_timer(self.lease.next_wakeup)
            state = self._state()
            if state == self._reported or hand_over(self.update):
                return
            self._reported = state
            listeners = self._listeners
            if state in ("lost", "released"):
                self._listeners = []
                self.stop_time_ends = now() + self.lease.stop_time
        if state == "lost":
            for listener in listeners:
                listener()
        self._report(state)

    def stop(self, *, still_stopping: bool = False) -> None:
        """Ends the renewals, because the work has ended or has its stop time to do so. It does not block."""
        if not self.core.inherited:
            with self.core.mutex:
                self.lease.release(now())
                self.in_block &= still_stopping
            self.update()

    async def release(self) -> None:
        """Stops and releases the lease. A release that does not succeed promptly continues in the background."""
        if not self._begin_release():
            return
        done = False
        try:
            # The holder of a lost lease does not wait, since the service is probably unreachable.
            if not self.lease.lost:
                request = Request(self.release_operation, self.identity)
                deadline = now() + min(self.core.config.attempt_timeout, self.core.config.timeout)
                self._record_release((await self.core.transport.call(request, Cancellation(), deadline)).body)
                done = True
        except HoldfastError as error:
            logger.info("the release of the %s %r continues in the background: %s", self.kind, self.name, error)
        finally:
            self._end_release(done)

    def release_later(self) -> None:
        """Stops the lease, and releases it in the background."""
        if self._begin_release():
            self._end_release(done=False)

    def release_after_stop_time(self) -> None:
        """Ends the renewals, but keeps others out while the work of an interrupted block may still be stopping.

        The last promise covers that time, because the local deadline leaves room for it.
        """
        self.core.begin_task(self.name)
        self.stop(still_stopping=True)

        def release() -> None:
            try:
                self.release_later()
            finally:
                self.core.end_task(self.name)

        self.core.scheduler.call_at(self.stop_time_ends, release)

    def release_at_close(self) -> None:
        if not self.in_block:
            self.release_later()

    def _state(self) -> State:
        if self.lease.lost:
            return "lost"
        return "released" if self.lease.released else "revoking" if self.lease.revoking else "held"

    def _report(self, state: State) -> None:
        cause = self.lease.lost if state == "lost" else self.lease.revoking if state == "revoking" else ""
        level = logging.WARNING if cause else logging.DEBUG
        if logger.isEnabledFor(level):
            logger.log(level, "the %s %r is %s%s", self.kind, self.name, state, cause and f": {cause}")
        if self.core.config.on_state_change:
            call_hook(self.core.config.on_state_change, StateChange(self.kind, self.name, state, cause))

    def _set_timer(self, when: float) -> None:
        if self._timer is not None:
            if self._timer.when == when:
                return
            self._timer.cancel()
        self._timer = Timer(when, self.update) if when < math.inf else None
        if self._timer is not None:
            self.core.runtime.start_timer(self._timer)

    def _renew(self) -> None:
        """Makes one attempt. The scheduler watches the deadline meanwhile, and starts the next attempt."""
        with self.core.mutex:
            if not self.lease.advance(now()):
                return
            revocations = self.lease.session.revocations if self.lease.session else 0
            request = self._renewal = self._renewal or Request(self.renew_operation, self.identity)
        try:
            if self.core.runtime.is_hung(self.lease.ttl):
                raise TimeoutError("the event loop has not run for a whole TTL")
            renewal = self._read_renewal(run_blocking(self.core.transport.attempt_renewal(
                request, self.lease.deadline, renewal_timeout(self.lease.ttl))), revocations)
        except Exception as error:  # Even after a malformed response, the next attempt may succeed (C9).
            logger.info("a renewal of the %s %r has failed: %s", self.kind, self.name, error)
            with self.core.mutex:
                self.lease.record_failure(now() + self._plan_retry(request, error))
        else:
            with self.core.mutex:
                self._failures, self._renewal = 0, None
                if renewal.refusal:
                    self.lease.record_refusal(renewal.refusal, renewal.promise, now())
                else:
                    self.lease.record_renewal(renewal.promise, renewal.revocations, now(), self.core.jitter())
        self._after_renewal()

    def _plan_retry(self, request: Request, error: Exception) -> float:
        """Counts a failed attempt of a renewal, and returns the pause before the next one."""
        ttl = self.lease.ttl
        growing_pause = functools.partial(backoff, first=min(max(ttl / 100, 0.005), 0.2),
                                          longest=min(max(ttl / 12, 0.02), 2.0))
        if request.retry_here is not None and request.stays and isinstance(error, RETRYABLE):
            pause = request.retry_here.pause(growing_pause)
        else:
            self._failures += 1
            retry_after = error.retry_after or 0 if isinstance(error, HoldfastError) else 0
            pause = max(growing_pause(self._failures - len(self.core.config.endpoints) + 1), retry_after)
        # A longer pause, even one that the service asks for, would leave too few attempts before the lease is lost.
        return min(pause, (self.lease.deadline - now()) / 4)

    def _read_renewal(self, response: Response, revocations: int) -> Renewal:
        return read_renewal(response)._replace(revocations=revocations)

    def _after_renewal(self) -> None:
        self.update()

    def _begin_release(self) -> bool:
        """Stops the lease, and returns whether the caller is the one who sends the release."""
        self.stop()
        if self.core.inherited:
            return False
        with self.core.mutex:
            started, self._release_started = self._release_started, True
        return not started

    def _end_release(self, done: bool) -> None:
        if not done:
            request = Request(self.release_operation, self.identity)
            Cleanup(self.core, self.name, send_once(request), self._release_limit()).start()
        self._unregister()

    def _record_release(self, body: Any) -> None:
        """Handles the response to a release."""

    def _release_limit(self) -> Callable[[], float]:
        limit = max(self.lease.promised_until, now() + self.core.config.timeout)
        return lambda: limit

    def _register(self) -> None:
        self.core.remember(self)

    def _unregister(self) -> None:
        self.core.forget(self)


class LockHold(Hold):
    """A lock or a leadership."""

    renew_operation = "locks/renew"

    def __init__(self, core: Core, kind: Kind, name: str, lease: Lease, identity: dict[str, Any], *, token: int,
                 fence: str, shared: bool, slot: int | None, slot_fence: str | None,
                 session: SessionHold | None, turn: Turn | None) -> None:
        super().__init__(core, kind, name, lease, identity)
        self.release_operation = "elections/resign" if kind == "leadership" else "locks/release"
        self.token = token
        self.fence = fence
        self.shared = shared
        self.slot = slot
        self.slot_fence = slot_fence
        self._session = session
        self._turn = turn
        if turn is not None:
            turn.is_waiting_writer = False

    def warn_if_kept(self) -> None:
        if self._session is None:  # Otherwise, the application can still close the session.
            super().warn_if_kept()

    async def proclaim(self, value: str, cancel: Cancellation | None) -> None:
        if error := self.loss() or (self.error("RELEASED") if self.lease.released else None):
            raise error
        check_string(value, "value")
        request = Request("elections/proclaim", {**self.identity, "value": value})
        body: _wire.ProclaimResponse = await self.core.call(request, cancel)
        if not body.get("proclaimed"):
            cause = read_cause(body.get("cause")) or "EXPIRED"
            self.lose(cause)
            raise self.error(cause)

    def release_at_close(self) -> None:
        if self._session is None:  # Otherwise, closing the session releases the lock.
            super().release_at_close()

    def _record_release(self, body: _wire.ReleaseResponse) -> None:
        # A lock that was broken at once can have ended during the work, although no renewal has shown it (C12).
        cause = read_cause(body.get("cause"))
        if not body.get("released") and cause != "SESSION_CLOSED" and now() < self.lease.deadline:
            with self.core.mutex:
                self.lease.lost = cause or "EXPIRED"
            self.update()

    def _report(self, state: State) -> None:
        if state in ("lost", "released"):
            key = escape_name(self.name)
            with self.core.mutex:
                holds = self.core.locks.get(key, set())
                holds.discard(self)
                if not holds:
                    self.core.locks.pop(key, None)
        super()._report(state)

    def _release_limit(self) -> Callable[[], float]:
        return self._session.cleanup_limit if self._session else super()._release_limit()

    def _register(self) -> None:
        if self._session is not None:
            self._session.ended._check()
            self._session.locks.add(self)
            self.lease.follow_session(now())
        self.core.locks.setdefault(escape_name(self.name), set()).add(self)
        super()._register()

    def _unregister(self) -> None:
        if self._session is not None:
            self._session.remove(self)
        if self._turn is not None:
            self._turn.finish()
        super()._unregister()

    def forget_with_session(self) -> None:
        self._release_started = True
        if self._turn is not None:
            self._turn.finish()
        self.core.forget(self)


class SessionHold(Hold):
    """A session, whose keepalives and timer serve all of its locks."""

    renew_operation = "sessions/keep-alive"
    release_operation = "sessions/close"

    def __init__(self, core: Core, name: str, lease: Lease, identity: dict[str, Any], queue_locally: bool) -> None:
        super().__init__(core, "session", name, lease, identity)
        self._queues: Queues | None = {} if queue_locally else None
        #: The locks that have not been released, including lost ones.
        self.locks: set[LockHold] = set()
        #: This ends the waiters when the session is lost or closed.
        self.ended = Cancellation()
        self._close_deferred = False

    def queue(self, name: str, waits: bool, shared: bool) -> Turn | None:
        """Returns the place of a new call for a lock, if the session queues locally."""
        return None if self._queues is None else Turn(self.core, self._queues, name, waits, shared)

    def allow_stop_time(self, stop_time: float) -> None:
        """Sends the keepalives early enough for a lock with this stop time."""
        with self.core.mutex:
            self.lease.allow_stop_time(stop_time)
        self.update()

    def cleanup_limit(self) -> float:
        """Returns until when this session could keep an abandoned lock alive. Each keepalive moves that time."""
        return 0.0 if self._release_started else self.lease.promised_until

    def stop(self, *, still_stopping: bool = False) -> None:
        """Also stops the session's locks. Those with a running `with` block are lost instead."""
        if not self.core.inherited:
            with self.core.mutex:
                for lock in self.locks:
                    if not lock.in_block:
                        lock.lease.release(now())
            super().stop(still_stopping=still_stopping)

    def _begin_release(self) -> bool:
        """Closing the session releases its locks, so it is deferred until their blocks have ended (C11)."""
        self.stop()
        if self.core.inherited:
            return False
        with self.core.mutex:
            self._close_deferred = any(lock.in_block for lock in self.locks)
            if self._close_deferred:
                return False
            locks, self.locks = self.locks, set()
            for lock in locks:
                lock.forget_with_session()
        for lock in locks:
            lock.update()
        return super()._begin_release()

    def remove(self, lock: LockHold) -> None:
        with self.core.mutex:
            self.locks.discard(lock)
        if self._close_deferred:
            self.release_later()

    def _report(self, state: State) -> None:
        if state in ("lost", "released"):
            cause = self.lease.lost or "SESSION_CLOSED"
            with self.core.mutex:
                self.ended._abort(lambda: Refused(f"the session has ended: {cause}", code="SESSION_ENDED"))
                locks = list(self.locks)
            for lock in locks:
                lock.update()
        super()._report(state)

    def _read_renewal(self, response: Response, revocations: int) -> Renewal:
        return read_keepalive(response)

    def _after_renewal(self) -> None:
        self.update()
        with self.core.mutex:
            time = now()
            for lock in self.locks:
                lock.lease.follow_session(time)
            # Most locks need nothing else. The others have a renewal or a deadline of their own, or were just lost.
            special = [lock for lock in self.locks if lock.lease.next_wakeup < math.inf or lock.lease.lost]
        for lock in special:
            lock.update()


async def release_all(holds: Sequence[Hold]) -> None:
    """Releases leases in reverse order. If that takes long or is interrupted, the rest goes on in the background."""
    for hold in holds[:-1]:  # The release of the last one stops it at once.
        hold.stop()
    end, pending = now() + holds[0].core.config.attempt_timeout, list(holds)
    try:
        while pending and now() < end:
            await pending[-1].release()
            pending.pop()
    finally:
        if pending:
            release_all_later(pending)


def release_all_later(holds: Sequence[Hold]) -> None:
    for hold in reversed(holds):
        hold.release_later()
