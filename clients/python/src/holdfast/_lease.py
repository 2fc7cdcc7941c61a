"""The decisions about one lease or session. This file does no I/O and reads no clock."""

from __future__ import annotations

import math
from typing import NamedTuple

from ._errors import InvalidArgument

# This share of the TTL is set aside for the drift between the clocks of the client and the service.
DRIFT_MARGIN = 0.05
# After these refusals of a renewal, the lease lasts until its deadline, and is then lost with the second cause.
_LAST_PROMISE = {"REVOKING": "BROKEN", "HOLD_LIMIT": "HOLD_LIMIT"}


class Promise(NamedTuple):
    """A response's statement that a lease lasts for `remaining` seconds after its attempt was `sent` (C1)."""

    sent: float
    remaining: float

    @property
    def end(self) -> float:
        return self.sent + self.remaining


def local_deadline(promised_until: float, ttl: float, stop_time: float) -> float:
    return promised_until - ttl * DRIFT_MARGIN - stop_time


def check_stop_time(stop_time: float, ttl: float) -> None:
    usable = local_deadline(ttl, ttl, 0)
    if stop_time >= usable:
        raise InvalidArgument(f"a stop time of {stop_time:g} s leaves no time for work within a TTL of {ttl:g} s",
                              field="stop_time", limit=f"below {usable:g} s")


def renewal_timeout(ttl: float) -> float:
    """Returns how long one attempt of a renewal may take (C9)."""
    return min(max(ttl / 6, 0.02), 3.0)


class Lease:
    """A confirmed lease or session. `jitter` is always a random number from 0 to 1."""

    def __init__(self, promise: Promise, ttl: float, stop_time: float, jitter: float,
                 session: Lease | None = None, revocations: int = 0) -> None:
        self.ttl = ttl
        self.stop_time = stop_time
        self.session = session
        #: For a session, the latest count of revocations. For a lock on one, the count that is known not to concern it.
        self.revocations = revocations
        self.promised_until = promise.end
        #: The end of the maximum hold (C24).
        self.hold_until = math.inf
        #: The time of the next renewal, which is infinite if none is needed.
        self.renew_at = math.inf
        #: The cause with which the service has refused to extend a lease that is still held.
        self.revoking = ""
        #: The cause of the loss. It never changes once it is set (C4).
        self.lost = ""
        self.released = False
        self._renewing = False
        self._longest_stop_time = stop_time
        self._plan_renewal(promise, jitter)

    @property
    def active(self) -> bool:
        """Whether the lease was held at the last call of `advance`."""
        return not self.lost and not self.released

    @property
    def deadline(self) -> float:
        own = min(local_deadline(self.promised_until, self.ttl, self.stop_time), self.hold_until)
        return own if self.session is None else min(own, self.session.deadline)

    @property
    def next_wakeup(self) -> float:
        """When the lease needs attention. An ordinary lock on a session leaves that to its session (C10)."""
        if not self.active:
            return math.inf
        if self.session is not None and self.deadline >= self.session.deadline:
            return self.renew_at
        return min(self.renew_at, self.deadline)

    def advance(self, now: float) -> bool:
        """Applies the passage of time, and returns whether the lease is held (C3)."""
        if self.lost or self.released:
            return False
        if self.session is not None and not self.session.advance(now):
            self.lose("SESSION_EXPIRED" if self.session.lost == "EXPIRED" else self.session.lost or "SESSION_CLOSED")
        elif now >= self.deadline:
            self.lose("HOLD_LIMIT" if self.deadline == self.hold_until else _LAST_PROMISE.get(self.revoking, "EXPIRED"))
        return not self.lost

    def lose(self, cause: str) -> None:
        if self.active:
            self.lost = cause

    def release(self, now: float) -> None:
        self.advance(now)
        self.released = True

    def start_renewal(self, now: float) -> bool:
        """Returns whether a renewal is due. If so, no other one is due until its result has been recorded."""
        if not self.advance(now) or now < self.renew_at:
            return False
        self.renew_at = math.inf
        self._renewing = True
        return True

    def record_renewal(self, promise: Promise, revocations: int, now: float, jitter: float) -> None:
        """For a lock on a session, `revocations` is the session's count from before the renewal was sent."""
        self._renewing = False
        if self.advance(now):
            self.promised_until = max(self.promised_until, promise.end)
            self.revocations = revocations
            self._plan_renewal(promise, jitter)

    def record_refusal(self, cause: str, promise: Promise, now: float) -> None:
        if not self.advance(now):
            return
        if cause in _LAST_PROMISE:
            self.promised_until = max(self.promised_until, promise.end)
            self.revoking = cause
        else:
            self.lose(cause)

    def record_failure(self, retry_at: float) -> None:
        self._renewing = False
        self.renew_at = retry_at

    def follow_session(self, now: float) -> None:
        """Applies the session's latest keepalive to one of its locks (C10)."""
        assert self.session is not None
        if not self.advance(now) or self.revoking:
            return
        if self.revocations == self.session.revocations:
            self.promised_until = max(self.promised_until, self.session.promised_until)
        elif not self._renewing:
            self.renew_at = min(self.renew_at, now)

    def allow_stop_time(self, stop_time: float) -> None:
        """Makes a session renew before the deadline of a lock whose stop time is longer than its own."""
        if stop_time > self._longest_stop_time:
            self._longest_stop_time = stop_time
            if not self._renewing:
                self._plan_renewal(self._last_promise, 1)

    def _plan_renewal(self, promise: Promise, jitter: float) -> None:
        self._last_promise = promise
        if self.session is not None:
            self.renew_at = math.inf
            self.follow_session(promise.sent)
            return
        # With a long stop time, the deadline can come before a third of the promise has passed.
        deadline = local_deadline(self.promised_until, self.ttl, self._longest_stop_time)
        interval = min(min(promise.remaining, self.ttl) / 3, (deadline - promise.sent) / 2)
        self.renew_at = promise.sent + interval * (1 - jitter / 10)
