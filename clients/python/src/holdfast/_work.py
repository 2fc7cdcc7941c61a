"""Checks that the work of a function happens during its call, and so under the lock that surrounds the call."""

from __future__ import annotations

import asyncio
import concurrent.futures
import inspect
from collections.abc import Coroutine
from typing import TypeVar

from ._errors import InvalidArgument

T = TypeVar("T")

_LIMIT = "a function that has done its work when it returns"


def check_function(function: object, field: str) -> None:
    if not callable(function):
        raise InvalidArgument(f"the {field} must be a function, but is {function!r}", field=field, limit=_LIMIT)
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise InvalidArgument(f"the {field} is a generator, whose body would run after the release of the lock",
                              field=field, limit=_LIMIT)


def check_result(result: T, field: str) -> T:
    """Returns `result`, unless it stands for other work. Even a future that is done may have failed."""
    if isinstance(result, Coroutine):
        result.close()
    elif not (inspect.isgenerator(result) or inspect.isasyncgen(result)
              or isinstance(result, (asyncio.Future, concurrent.futures.Future))):
        return result
    raise InvalidArgument(f"the {field} has returned a {type(result).__name__}, whose work could fail unnoticed or "
                          "run after the release of the lock", field=field, limit=_LIMIT)
