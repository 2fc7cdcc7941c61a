"""The pytest plugin, which pytest finds through the package's entry point.

It is outside of the package, so that a test run imports the library only if it uses the fixture. An earlier import of
`ssl` would break tests that patch it with gevent.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from holdfast.testing import TemporaryServer


@pytest.fixture
def holdfast_server() -> Iterator[TemporaryServer]:
    """A new Holdfast server for this test, with `endpoint`, `client()` and `async_client()`."""
    from holdfast.testing import TemporaryServer

    with TemporaryServer() as server:
        yield server
