"""The steps of `run_once` before and after the job, which both APIs share (C25)."""

from __future__ import annotations

import contextlib
import math
from typing import Any, Literal

from . import _wire
from ._acquire import SHORTEST_WAIT, LockOptions, acquire, check_name
from ._cancellation import Cancellation
from ._core import Core, Operation
from ._errors import Cancelled, HoldfastError, InvalidArgument, Refused, RunMissed, RunNotRecorded, UnknownOutcome
from ._handles import BaseLock
from ._hold import LockHold
from ._responses import read_cause, read_refusal, read_run
from ._results import Run
from ._time import Seconds, format_duration, now, parse_duration, to_seconds
from ._transport import RETRYABLE, Request
from ._wait import Alarm, Wait

Calendar = Literal["day", "week", "month"]

# For how long the record of a success is retried, if the lease lasts that long.
RECORDING_TIME = 60.0
_CALENDAR_SECONDS = {"day": 86400, "week": 7 * 86400, "month": 31 * 86400}


class _DeadlinePassed(Cancelled):
    """The start deadline has come, after which the job of a period must not start."""


def _select_run(per: Seconds | Calendar | None, time_zone: str | None, key: str | None,
                remember: Seconds | None) -> tuple[dict[str, str], float]:
    """Returns the fields of the first check, and the length of the period, which is infinite for a key."""
    if per is not None and (key is not None or remember is not None):
        raise InvalidArgument("per excludes key and remember", field="per", limit="none with key or remember")
    if isinstance(per, str):
        if per not in _CALENDAR_SECONDS:
            limit = "a duration, 'day', 'week' or 'month'"
            raise InvalidArgument(f"per must be {limit}, but is {per!r}", field="per", limit=limit)
        if not isinstance(time_zone, str) or not time_zone:
            raise InvalidArgument(f"a calendar {per} needs the name of a time_zone, such as 'Europe/London' or 'UTC'",
                                  field="time_zone", limit="a name from the IANA database")
        return {"calendar": per.upper(), "time_zone": time_zone}, _CALENDAR_SECONDS[per]
    if time_zone is not None:
        raise InvalidArgument("time_zone needs per to be 'day', 'week' or 'month'", field="time_zone",
                              limit="none without a calendar period")
    if per is not None:
        seconds = to_seconds(per, "per", allow_zero=False)
        return {"period": format_duration(seconds)}, max(seconds, 1)  # The service has time to refuse a shorter one.
    if not isinstance(key, str) or not key:
        raise InvalidArgument("run_once needs per, or a key that is a non-empty string", field="key",
                              limit="1 to 256 bytes of UTF-8")
    if remember is None:
        raise InvalidArgument("a key needs remember, which says for how long its success counts", field="remember",
                              limit="a duration")
    return {"key": key, "remember": format_duration(to_seconds(remember, "remember", allow_zero=False))}, math.inf


class RunOnce:
    """One call of `run_once`."""

    def __init__(self, core: Core, name: str, options: LockOptions, per: Seconds | Calendar | None,
                 time_zone: str | None, key: str | None, remember: Seconds | None) -> None:
        self._core = core
        self._name = check_name(name)
        self._options = options
        self._lock_fields = {"namespace": core.config.namespace, "resource": name}
        self._selection, self._period = _select_run(per, time_zone, key, remember)
        self._wait = Wait(core, options.wait)
        #: The start deadline, and when the latest check of the period was sent. Both are on the core's `wait_clock`.
        self._deadline = self._wait.started + self._period
        self._sent = self._wait.started
        #: The first response fixes these for the whole call.
        self.key = self._remember = ""

    async def begin(self, caller: object, cancel: Cancellation | None) -> Run[Any] | LockHold:
        """Returns the run that has already succeeded, or else the lock under which the job is due."""
        core = self._core
        try:
            with core.follow(cancel) as stop, Alarm(core, stop, _DeadlinePassed) as alarm:
                alarm.set(self._deadline)
                if done := self._read_check(await self._check_first(stop)):
                    return done
                alarm.set(self._deadline)
                return await self._take_turn(caller, stop)
        except _DeadlinePassed:
            pass
        if self.key and (done := await self._check_last(cancel)):
            return done
        if self._wait.outage and self._wait.end < self._deadline:
            raise self._wait.outage
        raise self._missed(self.key) from self._wait.outage

    async def finish(self, lock: BaseLock, result: Any) -> Run[Any]:
        """Records the success of the job, and then releases the lock."""
        hold = lock._hold
        try:
            await self._record(hold)
        except HoldfastError as error:
            cause = hold.loss() or error
            await hold.release()
            raise self._not_recorded(result, cause) from cause
        except BaseException:
            hold.release_later()
            raise
        await hold.release()
        return Run(ran=True, key=self.key, result=result, owner=self._options.owner, token=hold.token,
                   succeeded_at=None)

    def check_success(self, lock: BaseLock, result: Any, cancelled: bool) -> None:
        """Fails a job that was told to stop before it returned, since it may have left out some of its work."""
        lock.check()
        if cancelled:
            cause = Cancelled("the call was cancelled while the job was running")
            raise self._not_recorded(result, cause) from cause

    async def _take_turn(self, caller: object, cancel: Cancellation) -> Run[Any] | LockHold:
        """Acquires the lock and checks under it. It does so again if an outage of that check outlasts the lease."""
        wait = self._wait
        while True:
            # The maximum hold begins with the job.
            options = self._options._replace(wait=self._options.wait and max(wait.left, SHORTEST_WAIT),
                                             max_hold=math.inf)
            try:
                hold = await acquire(self._core, self._name, options, caller, cancel, wait)
            except Refused:
                with contextlib.suppress(Refused, _DeadlinePassed, *RETRYABLE):
                    if done := await self._check_again(cancel):
                        return done
                raise
            try:
                done = await self._check_again(cancel)
                if not done and self._core.wait_clock() >= self._deadline:
                    raise self._missed(self.key) from wait.outage
            except BaseException:
                hold.release_later()
                raise
            if not done and not (hold.loss() and wait.left):
                hold.limit(self._options.max_hold)
                return hold
            await hold.release()
            if done:
                return done

    async def _check_first(self, cancel: Cancellation) -> _wire.CheckRunResponse:
        fields = {**self._lock_fields, **self._selection}
        if "key" in fields:
            return await self._call(Request("locks/check-run", fields), cancel)
        return await self._call(Request("locks/check-period", fields, stamp=self._stamp), cancel)

    def _stamp(self) -> dict[str, str]:
        self._sent = self._core.wait_clock()
        return {"elapsed": format_duration(self._sent - self._wait.started)}

    async def _check_again(self, cancel: Cancellation) -> Run[Any] | None:
        return self._read_check(await self._call(self._later_check(), cancel))

    async def _check_last(self, cancel: Cancellation | None) -> Run[Any] | None:
        """Makes one attempt after the deadline. If the service is there, the call also leaves the queue."""
        core = self._core
        with Operation(core, cancel) as operation, contextlib.suppress(Refused):
            try:
                response = await core.transport.attempt(self._later_check(), operation)
            except RETRYABLE as error:
                self._wait.outage = error
            else:
                await core.wait_for_cleanup(self._name, core.wait_clock() + core.config.attempt_timeout, operation)
                return self._read_check(response.body)
        return None

    def _later_check(self) -> Request:
        return Request("locks/check-run", {**self._lock_fields, "key": self.key, "remember": self._remember})

    async def _call(self, request: Request, cancel: Cancellation) -> _wire.CheckRunResponse:
        core, request.on_outage = self._core, self._wait.record_outage
        with Operation(core, cancel) as operation:
            response = await core.transport.call(request, operation, now() + self._wait.left + core.config.timeout)
        body: _wire.CheckRunResponse = response.body
        return body

    def _read_check(self, body: _wire.CheckRunResponse) -> Run[Any] | None:
        """Returns None if the job is due."""
        if "done" in body:
            return read_run(body["done"])
        if "refused" in body:
            raise read_refusal(self._name, body["refused"])
        if "missed" in body:
            raise self._missed(body["missed"].get("key", "")) from self._wait.outage
        due = body["due"]
        if not {"key", "remember"} <= due.keys():
            raise UnknownOutcome("the response says neither that the job is done nor that it is due")
        if not self.key:
            self.key, self._remember = due["key"], due["remember"]
            # A server may print the field as 0 in a response to CheckRun.
            if time_left := parse_duration(due.get("time_left")):
                self._deadline = self._sent + time_left
        return None

    def _missed(self, key: str) -> RunMissed:
        outage = f"; last error: {self._wait.outage}" if self._wait.outage else ""
        error = RunMissed(f"the run of {self._name!r}{key and f' for {key!r}'} was missed, because it could not "
                          f"start in time{outage}")
        error.key = key
        return error

    def _not_recorded(self, result: Any, cause: HoldfastError) -> RunNotRecorded:
        error = RunNotRecorded(f"the job of {self._name!r} has returned for {self.key!r}, but is not recorded, so it "
                               f"may run again: {cause}")
        error.key, error.result = self.key, result
        return error

    async def _record(self, hold: LockHold) -> None:
        hold.limit(math.inf)  # The maximum hold is for the job, which has ended in time.
        lost = Cancellation()
        hold.on_loss(lost.cancel)
        request = Request("locks/record-run", {**hold.identity, "key": self.key, "remember": self._remember})
        body: _wire.RecordRunResponse = (await self._core.transport.call(request, lost, now() + RECORDING_TIME)).body
        if "refused" in body:
            raise read_refusal(self._name, body["refused"])
        if not body.get("recorded"):
            raise hold.error(read_cause(body.get("cause")) or "EXPIRED")
