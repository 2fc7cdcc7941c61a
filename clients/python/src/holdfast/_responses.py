"""Converts the bodies of responses to results and errors."""

from __future__ import annotations

from typing import Any

from . import _wire
from ._errors import Refused
from ._results import Change, Description, Holder, Leader, Run, Share, Sharing, Waiter
from ._time import parse_duration, parse_timestamp


def read_cause(cause: str | None) -> str:
    return "" if cause in (None, "CAUSE_UNSPECIFIED") else str(cause)


def read_share(share: _wire.Share | None) -> Share | None:
    return None if share is None else Share(share.get("limit") or None, share.get("permits", 1))


def read_sharing(sharing: _wire.Sharing | None) -> Sharing | None:
    if sharing is None:
        return None
    return Sharing(sharing.get("holders", 0), sharing.get("delayed_holds", 0), sharing.get("permits_in_use", 0),
                   sharing.get("limit") or None)


def read_holder(holder: _wire.Holder | None) -> Holder | None:
    if holder is None:
        return None
    return Holder(holder.get("owner", ""), holder.get("principal", ""), int(holder.get("fencing_token", 0)),
                  parse_duration(holder.get("held_for")), parse_duration(holder.get("lease_left")),
                  holder.get("revoking", False), holder.get("metadata", {}), read_share(holder.get("shared")),
                  holder.get("slot"), int(holder.get("shared", {}).get("generation", 0)))


def read_description(body: _wire.DescribeResponse) -> Description:
    queue = tuple(Waiter(waiter.get("owner", ""), waiter.get("principal", ""),
                         parse_duration(waiter.get("waiting_for")), parse_duration(waiter.get("wait_left")),
                         read_share(waiter.get("shared")), waiter.get("blocks_queue", False))
                  for waiter in body.get("queue", []))
    return Description(body.get("name", ""), body.get("state", ""), read_holder(body.get("holder")), queue,
                       body.get("queue_length", 0), int(body.get("index", 0)), body.get("value", ""),
                       read_sharing(body.get("sharing")),
                       tuple(filter(None, map(read_holder, body.get("holders", [])))))


def read_leader(body: _wire.LeaderResponse) -> Leader | None:
    if body.get("vacant"):
        return None
    return Leader(body.get("value", ""), int(body.get("fencing_token", 0)), body.get("owner", ""))


def read_change(event: _wire.WatchEvent) -> Change:
    return Change(event.get("kind", ""), event.get("name", ""), int(event.get("fencing_token", 0)),
                  event.get("owner", ""), read_cause(event.get("cause")), event.get("value", ""),
                  int(event.get("index", 0)), read_share(event.get("shared")), event.get("slot"),
                  event.get("holders", 0))


def read_refusal(name: str, refusal: _wire.Refusal) -> Refused:
    code = str(refusal.get("code", "")).removeprefix("ACQUIRE_")
    holder, cause, limit = read_holder(refusal.get("holder")), read_cause(refusal.get("cause")), refusal.get("limit")
    sharing = read_sharing(refusal.get("sharing"))
    others = f" and {sharing.holders - 1} more" if sharing and sharing.holders > 1 else ""
    usage = f"{sharing.permits_in_use} of {sharing.limit} permits in use" if sharing and sharing.limit else ""
    held_by = f"held by {holder.owner!r}{others}" if holder else ""
    details = ", ".join(filter(None, [code, cause, limit, usage, held_by]))
    error = Refused(f"the lock {name!r} was refused: {details}", code=code, limit=limit or "",
                    retry_after=parse_duration(refusal.get("retry_after")) or None)
    error.holder, error.queue_length, error.cause = holder, refusal.get("queue_length", 0), cause
    error.sharing = sharing
    return error


def read_run(done: _wire.CheckRunResponseDone) -> Run[Any]:
    return Run(ran=False, key=done.get("key", ""), result=None, owner=done.get("owner", ""),
               token=int(done.get("fencing_token", 0)), succeeded_at=parse_timestamp(done.get("succeeded_at")))
