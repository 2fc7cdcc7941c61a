"""The results of requests, and their conversion from the wire types."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from . import _wire
from ._errors import Refused
from ._time import parse_duration


@dataclass(frozen=True)
class Holder:
    """The holder of a lock. Times are in seconds."""

    owner: str
    #: The authenticated identity that has requested the lock.
    principal: str
    token: int
    held_for: float
    lease_left: float
    #: Whether an administrator is breaking the lock.
    revoking: bool
    metadata: Mapping[str, str]


@dataclass(frozen=True)
class Waiter:
    """A client in the queue of a lock. Times are in seconds."""

    owner: str
    principal: str
    waiting_for: float
    wait_left: float


@dataclass(frozen=True)
class Description:
    """The state of a lock at the log position `index`."""

    name: str
    #: `FREE`, `TAKEN`, or `IN_DELAY` during a lock-delay.
    state: str
    holder: Holder | None
    #: The first 100 waiters, in order.
    queue: tuple[Waiter, ...]
    queue_length: int
    index: int


@dataclass(frozen=True)
class Leader:
    """The leader of an election."""

    value: str
    token: int
    owner: str


@dataclass(frozen=True)
class Change:
    """A change of a watched lock."""

    #: For example `GRANTED`, `ENDED` or `WAITING`. Newer servers may add kinds.
    kind: str
    name: str
    #: The fencing token of the lease, or 0 for a waiter.
    token: int
    owner: str
    cause: str
    #: The value of an election.
    value: str
    #: The position in the log, which several changes can share.
    index: int


@dataclass(frozen=True)
class Gap:
    """Changes up to the log position `index` may be missing from a watch, so read the current state again."""

    index: int


@dataclass(frozen=True)
class Decision:
    """A rate limit decision. It is true if the request is allowed."""

    allowed: bool
    #: Why the request was refused, for example `EMPTY`.
    reason: str
    #: The number of seconds until a refused request can pass.
    retry_after: float
    #: The number of whole tokens that are left, if it is known.
    remaining: int | None

    def __bool__(self) -> bool:
        return self.allowed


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
                       read_holder(body.get("holder")), queue, body.get("queue_length", 0), int(body.get("index", 0)))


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
