"""Runs each call of a function under a lock."""

from __future__ import annotations

import contextlib
import contextvars
import functools
import inspect
from collections.abc import Iterator
from typing import Any, Callable, TypeVar, Union, cast

from ._async_locks import AsyncLock, Pending
from ._handles import BaseLock
from ._locks import Lock
from ._work import check_function, check_result

F = TypeVar("F", bound=Callable[..., Any])
#: The name of a lock, or a function that computes it from the arguments of a call.
Name = Union[str, Callable[..., str]]

_current: contextvars.ContextVar[BaseLock] = contextvars.ContextVar("holdfast_lock")


def current_lock() -> BaseLock:
    """Returns the lock of the innermost running function that is decorated with `locked`."""
    lock = _current.get(None)
    if lock is None:
        raise RuntimeError("current_lock() was called outside of a function that is decorated with client.locked()")
    return lock


@contextlib.contextmanager
def _make_current(lock: BaseLock) -> Iterator[None]:
    previous = _current.set(lock)
    try:
        yield
    finally:
        _current.reset(previous)


def decorate(function: F, name: Name, acquire: Callable[[str], Lock],
             acquire_async: Callable[[str], Pending[AsyncLock]]) -> F:
    check_function(function, "function")

    def name_for(arguments: tuple[Any, ...], keywords: dict[str, Any]) -> str:
        return name(*arguments, **keywords) if callable(name) else name

    def call(*arguments: Any, **keywords: Any) -> Any:
        with acquire(name_for(arguments, keywords)) as lock, _make_current(lock):
            return check_result(function(*arguments, **keywords), "function")

    async def call_async(*arguments: Any, **keywords: Any) -> Any:
        async with acquire_async(name_for(arguments, keywords)) as lock:
            with _make_current(lock):
                return await function(*arguments, **keywords)

    return cast(F, functools.wraps(function)(call_async if inspect.iscoroutinefunction(function) else call))
