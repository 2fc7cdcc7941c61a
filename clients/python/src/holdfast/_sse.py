"""Parses server-sent events."""

from __future__ import annotations

import re
from typing import NamedTuple

MAX_EVENT_BYTES = 1 << 20
_LINE_END = re.compile(rb"\r\n|\r|\n")


class Event(NamedTuple):
    name: str
    data: str
    #: The `id` of this event itself. Unlike in a browser, it is not carried over from earlier events.
    id: str


class EventParser:
    """Turns the pieces of a stream into events, wherever the pieces are split."""

    def __init__(self) -> None:
        self._partial_line = b""
        self._after_cr = False
        self._fields: dict[bytes, list[str]] = {}
        self._size = 0

    def feed(self, piece: bytes) -> list[Event]:
        """Returns the events that `piece` completes. Raises ValueError if an event is too long."""
        if not piece:
            return []
        skip = 1 if self._after_cr and piece.startswith(b"\n") else 0
        self._after_cr = piece.endswith(b"\r")
        *lines, self._partial_line = _LINE_END.split(self._partial_line + piece[skip:])
        events = [event for line in lines if (event := self._read_line(line))]
        if self._size + len(self._partial_line) > MAX_EVENT_BYTES:
            raise ValueError("an event of the stream is too long")
        return events

    def _read_line(self, line: bytes) -> Event | None:
        if line:
            name, _, value = line.partition(b":")
            if name in (b"event", b"data", b"id"):
                self._fields.setdefault(name, []).append(value.removeprefix(b" ").decode(errors="replace"))
                self._size += len(line)
            return None
        fields, self._fields, self._size = self._fields, {}, 0
        if b"data" not in fields:
            return None
        return Event(fields.get(b"event", ["message"])[-1], "\n".join(fields[b"data"]), fields.get(b"id", [""])[-1])
