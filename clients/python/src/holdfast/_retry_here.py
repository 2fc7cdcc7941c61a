"""Follows a node's advice to retry there, which it gives when another node would do no better (C13)."""

from __future__ import annotations

import math
from typing import Callable

from ._time import backoff, jitter, now

HEADER = "holdfast-retry-here"
# This limits the advised pause, and also the time for which one call follows the advice.
LONGEST_STAY = 5.0
_ADVISED_REASONS = ("UNAVAILABLE", "UNKNOWN_OUTCOME", "OVERLOADED")


def read_advice(header: str, reason: object) -> float | None:
    """Returns the pause in seconds that an error response with this header and reason advises, if it does."""
    if reason in _ADVISED_REASONS and header.isascii() and header.isdecimal():
        return min(float(header) / 1000, LONGEST_STAY)
    return None


class RetryHere:
    """Decides for each failure of one call whether the call stays at its endpoint, and for how long it pauses."""

    def __init__(self, give_up_at: Callable[[], float]) -> None:
        self._give_up_at = give_up_at
        self.reset()

    def reset(self) -> None:
        #: Whether the latest failure was one after which the call stays.
        self.stays = False
        self._advice = 0.0
        self._failures = 0
        self._stay_until = math.inf

    def record_failure(self, advice: float | None, started: float) -> None:
        """Notes the failure of the attempt that began at `started`."""
        time = now()
        if time - started > LONGEST_STAY:  # A waiter that was queued in between has met another failover.
            self.reset()
        self.stays = False
        if advice is None:
            return
        if not self._failures:
            # Most of the call's time remains for the other endpoints, in case this node is wrong.
            self._stay_until = time + min(LONGEST_STAY, (self._give_up_at() - time) / 3)
        self._advice = advice
        self._failures += 1
        self.stays = time < self._stay_until

    def pause(self, growing_pause: Callable[[int], float] = backoff) -> float:
        """Returns the pause before the next attempt of a call that stays."""
        pause = max(self._advice * (1 + jitter()), growing_pause(self._failures))
        return max(min(pause, self._stay_until - now()), 0)
