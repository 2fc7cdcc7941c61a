"""Spells the name of a lock as the service does, and checks the types of names."""

import functools
import hashlib
import re
import urllib.parse

from ._errors import InvalidArgument

# The service escapes other characters, a first one that is no letter or digit, and the segments "", "." and "..".
_ESCAPED_BYTE = re.compile(rb"[^a-z0-9._:/-]|\A[^a-z0-9]|(?<=/)/|/\Z|(?<=/)\.(?=\.?(?:/|\Z))")
_MAX_FENCE_NAME_BYTES = 255


def check_string(text: object, field: str) -> None:
    """The service would name a place in the JSON body, and not the option. It takes None for an empty string."""
    if text is not None and not isinstance(text, str):
        raise InvalidArgument(f"{field} needs a string, but has {text!r:.100}", field=field, limit="a string")


@functools.lru_cache(maxsize=256)  # One lock needs the form of its name several times.
def escape_name(name: str) -> bytes:
    """Returns the form in which the service stores a name, and by which all clients sort names (C8)."""
    return _ESCAPED_BYTE.sub(lambda byte: b"%%%02x" % byte[0][0], urllib.parse.unquote_to_bytes(name))


def readable_name(name: str) -> str:
    """Returns the form that escapes only `%`, control characters, and bytes that are not UTF-8."""
    text = urllib.parse.unquote_to_bytes(name).decode(errors="surrogateescape")
    return re.sub(r"[%\x00-\x1f\x7f-\x9f\udc80-\udcff]",
                  lambda match: "".join(f"%{byte:02x}" for byte in match[0].encode(errors="surrogateescape")), text)


def format_fence(token: int, name: str) -> str:
    """Returns a fence with the first spelling of the name that fits: escaped, readable, or a digest."""
    spelling = escape_name(name).decode()
    if len(spelling) > _MAX_FENCE_NAME_BYTES:
        spelling = re.sub(r" \Z", "%20", readable_name(name))  # HTTP would remove the space from a header.
    if len(spelling.encode()) > _MAX_FENCE_NAME_BYTES:
        spelling = "sha256:" + hashlib.sha256(urllib.parse.unquote_to_bytes(name)).hexdigest()
    return f"{token}@{spelling}"
