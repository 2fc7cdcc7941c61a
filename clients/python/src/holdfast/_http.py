"""Parses HTTP/1.1 responses. This file does no I/O."""

from __future__ import annotations

import functools
import re
from collections.abc import Mapping
from typing import Callable, NamedTuple

# This limits the heads and the trailer of a response together, and also each line of a chunked body.
MAX_HEAD_BYTES = 64 << 10
MAX_BODY_BYTES = 4 << 20

_HEAD_END = re.compile(rb"\n\r?\n")
_LINE_END = re.compile(rb"\n")
_STATUS_LINE = re.compile(r"HTTP/1\.([01]) ([1-9][0-9][0-9])(?: |\Z)")
_CHUNK_SIZE = re.compile(rb"([0-9A-Fa-f]{1,16})[ \t]*(?:;|\r?\Z)")
# The lengths of the bodies that are delimited otherwise.
_CHUNKED, _UNTIL_CLOSE = -1, -2


class Head(NamedTuple):
    status: int
    #: The headers by their names in lower case. The values of a repeated one are joined with commas.
    headers: Mapping[str, str]
    #: Whether the server closes the connection after this response.
    will_close: bool
    length: int


_NO_HEAD = Head(0, {}, False, 0)


@functools.lru_cache(maxsize=16)  # Within one second, a server sends the same few heads again and again.
def _parse_head(text: str) -> Head:
    # A line that begins with white space continues the previous one.
    first, *lines = text.replace("\r", "").replace("\n ", " ").replace("\n\t", " ").split("\n")
    match = _STATUS_LINE.match(first)
    if match is None:
        raise ValueError("the response is not HTTP/1.1")
    values: dict[str, list[str]] = {}
    for line in lines:
        name, _, value = line.partition(":")
        values.setdefault(name.lower(), []).append(value.strip(" \t"))
    status, headers = int(match[2]), {name: ", ".join(parts) for name, parts in values.items()}
    length = 0 if status < 200 or status in (204, 304) else _read_length(headers)
    options = headers.get("connection", "").lower()
    will_close = length == _UNTIL_CLOSE or "close" in options or (match[1] == "0" and "keep-alive" not in options)
    return Head(status, headers, will_close, length)


def _read_length(headers: Mapping[str, str]) -> int:
    coding, length = headers.get("transfer-encoding"), headers.get("content-length")
    if coding is not None:
        if coding.lower() != "chunked":
            raise ValueError("the response has an unknown transfer coding")
        return _CHUNKED
    if length is None:
        return _UNTIL_CLOSE
    if len(length) > 18 or not length.isdecimal() or int(length) > MAX_BODY_BYTES:
        raise ValueError("the response is too long, or has an invalid length")
    return int(length)


class ResponseParser:
    """Reads one response from the pieces of a connection, wherever they are split."""

    def __init__(self) -> None:
        #: Its status is 0 until the head of the final response has arrived. Responses may share one head.
        self.head = _NO_HEAD
        #: The body so far. The reader of an endless response removes what it has used, and so stays below the limit.
        self.body = bytearray()
        self.is_complete = False
        #: The bytes that have not been parsed. After a complete response, a correct server leaves none.
        self.unparsed = bytearray()
        # The state is a plain function and no bound method, so that the parser is freed without the cycle collector.
        self._state: Callable[[ResponseParser], bool] = ResponseParser._read_head
        self._searched = 0
        self._head_room = MAX_HEAD_BYTES
        self._left = 0

    def feed(self, piece: bytes) -> None:
        """Parses a piece. An empty one is the end of the connection. Raises ValueError for an invalid response."""
        if not piece:
            if self._state is not ResponseParser._read_until_close:
                raise ValueError("the connection has ended before the response was complete")
            self.is_complete = True
        self.unparsed += piece
        while self.unparsed and not self.is_complete and self._state(self):
            pass
        if len(self.body) > MAX_BODY_BYTES:
            raise ValueError("the response is too long")

    def _take_until(self, end: re.Pattern[bytes], limit: int) -> bytearray | None:
        """Removes and returns the bytes before `end`, if that has arrived. It does not search any byte repeatedly."""
        match = end.search(self.unparsed, self._searched, limit)
        if match is None:
            if len(self.unparsed) >= limit:
                raise ValueError("the head or a line of the response is too long")
            self._searched = max(len(self.unparsed) - 2, 0)
            return None
        start, stop = match.span()
        taken, self._searched = self.unparsed[:start], 0
        del self.unparsed[:stop]
        return taken

    # Each of the following states returns False if it needs more bytes.

    def _read_head(self) -> bool:
        text = self._take_until(_HEAD_END, self._head_room)
        if text is None:
            return False
        self._head_room -= len(text)
        head = _parse_head(text.decode("latin-1"))
        if head.status < 200:
            return True
        self.head, self.is_complete = head, not head.length
        if head.length >= 0:
            self._left, self._state = head.length, ResponseParser._read_data
        elif head.length == _CHUNKED:
            self._state = ResponseParser._read_chunk_size
        else:
            self._state = ResponseParser._read_until_close
        return True

    def _read_data(self) -> bool:
        data = self.unparsed[:self._left]
        del self.unparsed[:self._left]
        self.body += data
        self._left -= len(data)
        if not self._left:
            self.is_complete, self._state = self.head.length != _CHUNKED, ResponseParser._read_chunk_end
        return True

    def _read_until_close(self) -> bool:
        self.body += self.unparsed
        self.unparsed.clear()
        return False

    def _read_chunk_size(self) -> bool:
        line = self._take_until(_LINE_END, MAX_HEAD_BYTES)
        if line is None:
            return False
        match = _CHUNK_SIZE.match(line)
        if match is None or int(match[1], 16) > MAX_BODY_BYTES:
            raise ValueError("a chunk of the response has an invalid size")
        self._left = int(match[1], 16)
        self._state = ResponseParser._read_data if self._left else ResponseParser._read_trailer
        return True

    def _read_chunk_end(self) -> bool:
        line = self._take_until(_LINE_END, MAX_HEAD_BYTES)
        if line is None:
            return False
        if line not in (b"", b"\r"):
            raise ValueError("a chunk of the response is longer than its size")
        self._state = ResponseParser._read_chunk_size
        return True

    def _read_trailer(self) -> bool:
        line = self._take_until(_LINE_END, self._head_room)
        if line is None:
            return False
        self._head_room -= len(line)
        self.is_complete = line in (b"", b"\r")
        return True
