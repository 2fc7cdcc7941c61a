"""The steps of `run_once` before and after the job, which both APIs share (C25)."""

from __future__ import annotations

import contextlib
import math
from typing import Any

from . import _wire
from ._acquire import LockOptions, acquire, check_name
from ._cancellation import Cancellation
from ._core import Core
from ._errors import HoldfastError, InvalidArgument, Refused, RunNotRecorded, UnknownOutcome
from ._handles import BaseLock
from ._hold import LockHold
from ._responses import needing_level_6, read_cause, read_refusal, read_run
from ._results import Run
from ._time import Seconds, format_duration, now, to_seconds
from ._transport import RETRYABLE, Request

# For how long the record of a success is retried, if the lease lasts that long.
RECORDING_TIME = 60.0


def _select_run(per: Seconds | None, key: str | None, remember: Seconds | None) -> _wire.CheckRunRequest:
    if per is not None:
        if key is not None or remember is not None:
            raise InvalidArgument("per excludes key and remember", field="per", limit="none with key or remember")
        return {"period": format_duration(to_seconds(per, "per", allow_zero=False))}
    if not isinstance(key, str) or not key:
        raise InvalidArgument("run_once needs per, or a key that is a non-empty string", field="key",
                              limit="1 to 256 bytes of UTF-8")
    if remember is None:
        raise InvalidArgument("a key needs remember, which says for how long its success counts", field="remember",
                              limit="a duration")
    return {"key": key, "remember": format_duration(to_seconds(remember, "remember", allow_zero=False))}


class RunOnce:
    """One call of `run_once`."""

    def __init__(self, core: Core, name: str, per: Seconds | None, key: str | None, remember: Seconds | None) -> None:
        self._core = core
        self._name = check_name(name)
        self._query: _wire.CheckRunRequest = {"namespace": core.config.namespace, "resource": name}
        self._query.update(_select_run(per, key, remember))
        self._due: _wire.CheckRunResponseDue = {}

    @property
    def key(self) -> str:
        """The key under which the job is due."""
        return self._due["key"]

    async def begin(self, options: LockOptions, caller: object, cancel: Cancellation | None) -> Run[Any] | LockHold:
        """Returns the run that has already succeeded, or else the lock under which the job is due."""
        if done := await self._check(cancel):
            return done
        self._query["key"] = self.key  # The wait may end in a later period, although this one's job has succeeded.
        try:
            hold = await acquire(self._core, self._name, options, caller, cancel)
        except Refused:
            with contextlib.suppress(Refused, *RETRYABLE):
                if done := await self._check(cancel):
                    return done
            raise
        try:
            done = await self._check(cancel)
        except BaseException:
            hold.release_later()
            raise
        if done:
            await hold.release()
        return done or hold

    async def finish(self, lock: BaseLock, owner: str, result: Any) -> Run[Any]:
        """Records the success of the job, and then releases the lock."""
        hold = lock._hold
        try:
            await self._record(hold)
        except HoldfastError as error:
            cause = hold.loss() or error
            failure = RunNotRecorded(f"the job of {self._name!r} has succeeded for {self.key!r}, but that could not be "
                                     f"recorded, so it may run again: {cause}")
            failure.key, failure.result = self.key, result
            await hold.release()
            raise failure from cause
        except BaseException:
            hold.release_later()
            raise
        await hold.release()
        return Run(ran=True, key=self.key, result=result, owner=owner, token=hold.token, succeeded_at=None)

    async def _check(self, cancel: Cancellation | None) -> Run[Any] | None:
        with needing_level_6("run_once"):
            body: _wire.CheckRunResponse = await self._core.call(Request("locks/check-run", self._query), cancel)
        if "done" in body:
            return read_run(body["done"])
        if "refused" in body:
            raise read_refusal(self._name, body["refused"])
        if not {"key", "remember"} <= body.get("due", {}).keys():
            raise UnknownOutcome("the response says neither that the job is done nor that it is due")
        self._due = body["due"]
        return None

    async def _record(self, hold: LockHold) -> None:
        hold.limit(math.inf)  # The maximum hold is for the job, which has ended in time.
        lost = Cancellation()
        hold.on_loss(lost.cancel)
        request = Request("locks/record-run", {**hold.identity, "key": self.key, "remember": self._due["remember"]})
        body: _wire.RecordRunResponse = (await self._core.transport.call(request, lost, now() + RECORDING_TIME)).body
        if "refused" in body:
            raise read_refusal(self._name, body["refused"])
        if not body.get("recorded"):
            raise hold.error(read_cause(body.get("cause")) or "EXPIRED")
