"""The wait of a call, which covers all of its requests and lasts through outages."""

from __future__ import annotations

import math

from ._cancellation import Cancellation
from ._core import Core
from ._errors import Cancelled, HoldfastError
from ._hooks import logger
from ._threads import Timer
from ._time import now


class Wait:
    """Begins with the call. Its times are on the core's `wait_clock`."""

    def __init__(self, core: Core, seconds: float) -> None:
        self._core = core
        self._failures = 0
        self.started = core.wait_clock()
        self.end = self.started + seconds
        #: The error of the latest attempt that has met an outage.
        self.outage: HoldfastError | None = None

    @property
    def left(self) -> float:
        return max(self.end - self._core.wait_clock(), 0)

    def record_outage(self, error: HoldfastError) -> float:
        """Returns the time that is left. It warns once, when failing over has not helped."""
        self.outage = error
        self._failures += 1
        if self._failures == len(self._core.config.endpoints) and self.left:
            logger.warning("the service is unavailable, so the call waits for it: %s", error)
        return self.left


class Alarm:
    """Ends what runs under `cancel` at a time of the core's `wait_clock`, unless its `with` block has ended."""

    def __init__(self, core: Core, cancel: Cancellation, error: type[Cancelled]) -> None:
        self._core = core
        self._cancel = cancel
        self._error = error
        self._timer: Timer | None = None

    def set(self, time: float) -> None:
        """Replaces any earlier time."""
        if self._timer is not None:
            self._timer.cancel()
        if time < math.inf:
            self._timer = Timer(now() + time - self._core.wait_clock(), self._ring)
            self._core.scheduler.add(self._timer)

    def _ring(self) -> None:
        self._cancel._abort(lambda: self._error("the time for waiting has ended"))

    def __enter__(self) -> Alarm:
        return self

    def __exit__(self, *exception: object) -> None:
        if not self._core.inherited:
            self.set(math.inf)
