"""Gives all spellings of a lock's name one form."""

import functools
import re
import urllib.parse

# The service escapes other characters, a first one that is no letter or digit, and the segments "", "." and "..".
_ESCAPED_BYTE = re.compile(rb"[^a-z0-9._:/-]|\A[^a-z0-9]|(?<=/)/|/\Z|(?<=/)\.(?=\.?(?:/|\Z))")


@functools.lru_cache(maxsize=256)  # One lock needs the form of its name several times.
def escape_name(name: str) -> bytes:
    """Returns the form in which the service stores a name, and by which all clients sort names (C8)."""
    return _ESCAPED_BYTE.sub(lambda byte: b"%%%02x" % byte[0][0], urllib.parse.unquote_to_bytes(name))
