"""Lets a test connect, and run programs, as an account other than root."""

import contextlib
import os
import unittest
from collections.abc import Iterator

NOBODY = 65534
# An account without a name, which is neither root nor nobody.
SERVICE = 64123


@contextlib.contextmanager
def acting_as(uid: int) -> Iterator[None]:
    """Sockets that are created inside belong to this account. It affects all threads of the test."""
    if os.getuid() != 0:
        raise unittest.SkipTest("only root may become somebody else")
    "localhost".encode("idna")  # The other account may be unable to load this codec.
    os.seteuid(uid)
    try:
        yield
    finally:
        os.seteuid(0)
