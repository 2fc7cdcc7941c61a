"""Converts the bodies of responses to results and errors."""

from __future__ import annotations

from typing import Any

from . import _wire
from ._errors import Refused
from ._results import Change, Description, Holder, Leader, Run, Waiter
from ._time import parse_duration, parse_timestamp


def read_cause(cause: str | None) -> str:
    return "" if cause in (None, "CAUSE_UNSPECIFIED") else str(cause)


def read_holder(holder: _wire.Holder | None) -> Holder | None:
    if holder is None:
        return None
    return Holder(holder.get("owner", ""), holder.get("principal", ""), int(holder.get("fencing_token", 0)),
                  parse_duration(holder.get("held_for")), parse_duration(holder.get("lease_left")),
                  holder.get("revoking", False), holder.get("metadata", {}))


def read_description(body: _wire.DescribeResponse) -> Description:
    queue = tuple(Waiter(waiter.get("owner", ""), waiter.get("principal", ""),
                         parse_duration(waiter.get("waiting_for")), parse_duration(waiter.get("wait_left")))
                  for waiter in body.get("queue", []))
    return Description(body.get("name") or body.get("resource", ""), body.get("state", ""),
                       read_holder(body.get("holder")), queue, body.get("queue_length", 0), int(body.get("index", 0)),
                       body.get("value", ""))


def read_leader(body: _wire.LeaderResponse) -> Leader | None:
    if body.get("vacant"):
        return None
    return Leader(body.get("value", ""), int(body.get("fencing_token", 0)), body.get("owner", ""))


def read_change(event: _wire.WatchEvent) -> Change:
    return Change(event.get("kind", ""), event.get("name") or event.get("resource", ""),
                  int(event.get("fencing_token", 0)), event.get("owner", ""), read_cause(event.get("cause")),
                  event.get("value", ""), int(event.get("index", 0)))


def read_refusal(name: str, refusal: _wire.Refusal) -> Refused:
    code = str(refusal.get("code", "")).removeprefix("ACQUIRE_")
    holder, cause, limit = read_holder(refusal.get("holder")), read_cause(refusal.get("cause")), refusal.get("limit")
    details = ", ".join(filter(None, [code, cause, limit, f"held by {holder.owner!r}" if holder else ""]))
    error = Refused(f"the lock {name!r} was refused: {details}", code=code, limit=limit or "",
                    retry_after=parse_duration(refusal.get("retry_after")) or None)
    error.holder, error.queue_length, error.cause = holder, refusal.get("queue_length", 0), cause
    return error


def read_run(done: _wire.CheckRunResponseDone) -> Run[Any]:
    return Run(ran=False, key=done.get("key", ""), result=None, owner=done.get("owner", ""),
               token=int(done.get("fencing_token", 0)), succeeded_at=parse_timestamp(done.get("succeeded_at")))
