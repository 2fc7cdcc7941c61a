"""Lets rate limit calls fail at once while the service is silent, and notices when it is back (C29)."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Callable

from ._cancellation import Cancellation
from ._errors import HoldfastError, Unavailable, UnknownOutcome
from ._gevent import shared_mutex
from ._time import now

# A timer may end this much before its time, so this part of a timeout counts as all of it.
NEARLY = 0.9
SHORTEST_PROBE_TIMEOUT = 1.0
PROBE_PAUSE = 0.1
# The probes end when the application has made no call for this long.
IDLE_TIME = 10.0


@dataclass
class Outage:
    #: When the first call began that got no decision.
    since: float
    probe_timeout: float
    probed_at: float
    called_at: float
    failed_at: float
    #: The calls and probes that have failed one after another, and so each at the next endpoint.
    failures: int = 1

    def count_failure(self, started: float) -> None:
        if started >= self.failed_at:
            self.failures, self.failed_at = self.failures + 1, now()


class OutageDetector:
    """A *tolerance* is the time for which a call waits for one endpoint."""

    def __init__(self, endpoints: int) -> None:
        self._endpoints = endpoints
        self._mutex = shared_mutex()
        self._decided_at = -math.inf
        self._outage: Outage | None = None

    def check(self, timeout: float, tolerance: float) -> None:
        """Raises `Unavailable` if all endpoints have failed, and for as long as the timeout of this call."""
        if outage := self._current():
            outage.called_at = now()
            outage.probe_timeout = max(outage.probe_timeout, tolerance)
            silence = outage.called_at - outage.since
            if outage.failures >= self._endpoints and silence >= NEARLY * timeout:
                raise Unavailable(f"the service has not responded for {silence:.1f} s, so the request was not sent")

    def record_decision(self) -> None:
        self._decided_at, self._outage = now(), None

    def record_failure(self, started: float, tolerance: float) -> Outage | None:
        """Returns the outage that begins with this call, which the caller must pass to `probe`.

        A quick failure begins none, because the next call finds out just as quickly by itself.
        """
        time = now()
        with self._mutex:
            if outage := self._current():
                outage.count_failure(started)
                return None
            if time - started < NEARLY * tolerance or self._decided_at >= started:
                return None
            outage = self._outage = Outage(started, max(tolerance, SHORTEST_PROBE_TIMEOUT), time, time, time)
            return outage

    def probe(self, outage: Outage, send: Callable[[float], None], closing: Cancellation) -> None:
        """Blocks while it calls `send` with a timeout again and again, until the outage is over."""
        while self._outage is outage and now() < outage.called_at + IDLE_TIME:
            started = outage.probed_at = now()
            try:
                send(outage.probe_timeout)
                break
            except (Unavailable, UnknownOutcome):
                outage.count_failure(started)
                closing.wait(PROBE_PAUSE)
            except HoldfastError:
                break
        with self._mutex:
            if self._outage is outage:
                self._outage = None

    def _current(self) -> Outage | None:
        """An outage counts only while its probes run, which they do not in a process that was frozen."""
        outage = self._outage
        return outage if outage and now() < outage.probed_at + 2 * outage.probe_timeout else None
