"""Decides where a stream resumes, and which of its events are new (C16). This file does no I/O."""

from __future__ import annotations

from typing import Protocol, TypeVar

from . import _wire
from ._responses import read_change, read_leader
from ._results import Change, Gap, Leader
from ._sse import Event
from ._transport import parse_object

T = TypeVar("T")


class Cursor(Protocol[T]):
    def reconnect(self) -> dict[str, str]:
        """Prepares for a new connection, and returns the query parameters that resume the stream."""

    def accept(self, event: Event) -> list[T]:
        """Returns what the application gets for this event."""


class WatchCursor:
    def __init__(self, after_index: int) -> None:
        #: The last log position that is complete.
        self._position = after_index
        self._started = False
        #: The position whose changes are arriving, and how many of them were delivered and seen on this connection.
        self._partial = 0
        self._delivered = 0
        self._seen = 0

    def reconnect(self) -> dict[str, str]:
        self._seen = 0
        return {"after_index": str(self._position)} if self._position else {}

    def accept(self, event: Event) -> list[Change | Gap]:
        body: _wire.WatchResponse = parse_object(event.data)
        items: list[Change | Gap] = []
        if event.name == "started":
            started_at = int(body.get("started_at", 0))
            if self._started and not self._position and started_at:
                items.append(Gap(started_at))  # The position 0 means "from now on", so it cannot be resumed.
            self._position = self._position or started_at
            self._started = True
            return items
        if "gap" in body:
            items.append(Gap(int(body["gap"].get("index", 0))))
        elif "event" in body:
            change = read_change(body["event"])
            if change.index != self._partial:
                self._partial, self._delivered, self._seen = change.index, 0, 0
            self._seen += 1
            if self._seen > self._delivered:
                self._delivered = self._seen
                items.append(change)
        if event.id:
            self._position, self._partial = int(event.id), 0
        return items


class LeaderCursor:
    """Drops what a new connection repeats, and the older state of a node that lags behind."""

    def __init__(self) -> None:
        self._index = -1
        self._highest_token = 0
        self._last: Leader | None = None

    def reconnect(self) -> dict[str, str]:
        return {}

    def accept(self, event: Event) -> list[Leader | None]:
        if event.name != "leader":
            return []
        body: _wire.LeaderResponse = parse_object(event.data)
        leader, index = read_leader(body), int(body.get("index", 0))
        if self._index >= 0 and not self._is_new(leader, index):
            return []
        self._index, self._last = index, leader
        if leader is not None:
            self._highest_token = leader.token
        return [leader]

    def _is_new(self, leader: Leader | None, index: int) -> bool:
        if leader is not None and leader.token != self._highest_token:
            return leader.token > self._highest_token
        return index >= self._index and self._last is not None and leader != self._last
