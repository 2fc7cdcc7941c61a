"""How the service validates the fields of a request, and how it spells the names of locks."""

from __future__ import annotations

import hashlib
import re
import urllib.parse
from typing import Any

from .._errors import InvalidArgument
from .._names import escape_name
from .._time import parse_duration

MAX_NAME_BYTES = 1024
MAX_FENCE_NAME_BYTES = 255


def check_text(text: object, field: str, longest: int, *, escapes: bool = False) -> str:
    if isinstance(text, str) and not re.search(r"[\x00-\x1f\x7f]", text):
        if 0 < len(urllib.parse.unquote_to_bytes(text) if escapes else text.encode()) <= longest:
            return text
    limit = f"1 to {longest} bytes of UTF-8 without control characters"
    raise InvalidArgument(f"{field} must be {limit}, but is {text!r}", field=field, limit=limit)


def read_duration(request: dict[str, Any], field: str, least: int, most: int) -> float:
    seconds = parse_duration(request[field])
    if not least <= seconds <= most:
        limit = f"{least}s to {most}s"
        raise InvalidArgument(f"{field} is {request[field]} (allowed: {limit})", field=field, limit=limit)
    return seconds


def escaped(name: object) -> str:
    return escape_name(check_text(name, "resource", MAX_NAME_BYTES, escapes=True)).decode()


def escaped_prefix(prefix: str) -> str:
    # The end of a prefix is not the end of a name, where a slash or a dot would be escaped.
    return escape_name(prefix + "x").decode()[:-1]


def readable(name: str) -> str:
    text = urllib.parse.unquote(name, errors="surrogateescape")
    return re.sub(r"[%\x00-\x1f\x7f\udc80-\udcff]", lambda match: f"%{ord(match[0]) & 0xff:02x}", text)


def in_fence(name: str) -> str:
    """Returns the first spelling of an escaped name that fits into a fence."""
    for spelling in (name, re.sub(r" \Z", "%20", readable(name))):
        if len(spelling.encode()) <= MAX_FENCE_NAME_BYTES:
            return spelling
    return "sha256:" + hashlib.sha256(urllib.parse.unquote_to_bytes(name)).hexdigest()
