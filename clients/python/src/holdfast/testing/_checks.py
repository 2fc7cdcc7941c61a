"""Validates the fields of a request as the service does."""

from __future__ import annotations

import re
import urllib.parse
from typing import Any

from .._errors import InvalidArgument
from .._names import escape_name
from .._time import parse_duration

MAX_NAME_BYTES = 1024
MAX_NAMESPACE_BYTES = 63
MAX_OWNER_BYTES = 128
MAX_VALUE_BYTES = 1024
MAX_METADATA_BYTES = 1024
MAX_METADATA_ENTRIES = 16


def invalid(field: str, limit: str, value: object) -> InvalidArgument:
    return InvalidArgument(f"{field} must be {limit}, but is {value!r:.100}", field=field, limit=limit)


def check_text(text: object, field: str, longest: int, *, shortest: int = 0, escapes: bool = False) -> str:
    text = "" if text is None else text  # In JSON, null stands for the default.
    if isinstance(text, str) and not re.search(r"[\x00-\x1f\x7f-\x9f]", text):
        if shortest <= len(urllib.parse.unquote_to_bytes(text) if escapes else text.encode()) <= longest:
            return text
    raise invalid(field, f"{shortest} to {longest} bytes of UTF-8 without control characters", text)


def check_namespace(name: object) -> str:
    label = "[a-z0-9][a-z0-9-]*"
    if isinstance(name, str) and len(name) <= MAX_NAMESPACE_BYTES and re.fullmatch(rf"{label}(\.{label})?", name):
        return name
    raise invalid("namespace", "1 to 63 lower-case letters, digits and - (a letter or digit first)", name)


def check_metadata(metadata: dict[str, object]) -> None:
    size = sum(len(check_text(text, "metadata", MAX_METADATA_BYTES, shortest=shortest).encode())
               for key, value in metadata.items() for text, shortest in ((key, 1), (value, 0)))
    if len(metadata) > MAX_METADATA_ENTRIES or size > MAX_METADATA_BYTES:
        raise invalid("metadata", "at most 16 entries and 1024 bytes in all", metadata)


def read_duration(request: dict[str, Any], field: str, least: int, most: int) -> float:
    seconds = parse_duration(request[field])
    if not least <= seconds <= most:
        limit = f"{least}s to {most}s"
        raise InvalidArgument(f"{field} is {request[field]} (allowed: {limit})", field=field, limit=limit)
    return seconds


def escaped(name: object, field: str = "resource") -> str:
    return escape_name(check_text(name, field, MAX_NAME_BYTES, shortest=1, escapes=True)).decode()


def escaped_prefix(prefix: str) -> str:
    # The end of a prefix is not the end of a name, where a slash or a dot would be escaped.
    return escape_name(check_text(prefix, "prefix", MAX_NAME_BYTES, escapes=True) + "x").decode()[:-1]
