"""Checks that the work of a function happens during its call, and whether an exit is a success."""

from __future__ import annotations

import asyncio
import concurrent.futures
import functools
import inspect
import signal
import traceback
from collections.abc import Coroutine
from types import FrameType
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


def is_success(ending: SystemExit) -> bool:
    """Returns whether an exit has the status 0, and has not cut the work short because of a signal."""
    if not (ending.code is None or (isinstance(ending.code, int) and ending.code == 0)):
        return False
    handlers = [_code_of(signal.getsignal(number)) for number in signal.valid_signals()]
    error: BaseException | None = ending
    while error is not None:  # The work may have caught the handler's exception, and exited in response.
        frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
        if isinstance(error, KeyboardInterrupt) or any(
                frame.f_code in handlers or _was_given(frame, caller) for caller, frame in zip(frames, frames[1:])):
            return False
        error = error.__context__
    return True


def _code_of(handler: object) -> object:
    while isinstance(handler, functools.partial):
        handler = handler.func
    return getattr(handler if inspect.isroutine(handler) else getattr(handler, "__call__", None), "__code__", None)


def _was_given(frame: FrameType, caller: FrameType) -> bool:
    """Recognizes a handler that is no longer installed: one of its arguments is the frame that it has interrupted."""
    names, rest, _, values = inspect.getargvalues(frame)
    extra = values.get(rest or "")
    arguments = [*map(values.get, names), *(extra if isinstance(extra, (tuple, list)) else ())]
    return any(argument is caller for argument in arguments)
