"""Applies the fence of a lock to a PostgreSQL transaction or an HTTP request."""

from __future__ import annotations

import contextlib
import importlib
import inspect
import string
import urllib.parse
from collections.abc import Iterable
from typing import Any, Union

from ._errors import InvalidArgument
from ._handles import BaseLock
from ._names import escape_name

#: A lock, the result of `lock_all`, or several of either.
Locks = Union[BaseLock, Iterable["Locks"]]

# `{0}` stands for the parameter, which each driver writes differently.
_SET_FENCE = "SELECT set_config('holdfast.fence', {0}, true)"
# Outside of a transaction, the setting ends with its statement. Reading it back detects that with every driver.
_FIND_FENCE = "SELECT 1 WHERE current_setting('holdfast.fence', true) = {0}"
_CHECK_FENCE = "SELECT holdfast.check_fence({0})"


def fence_headers(lock: BaseLock) -> dict[str, str]:
    """Returns the `Holdfast-Fence` header for a request to a guarded service. Raises `LockLost` if not held."""
    lock.check()
    return {"Holdfast-Fence": urllib.parse.quote(lock.fence, safe=string.punctuation)}


def fence_transaction(connection: Any, lock: Locks, *, check: bool = False) -> None:
    """Makes the current PostgreSQL transaction write with the fence of `lock`, instead of any earlier one.

    Args:
        connection: A connection or cursor of psycopg2, psycopg 3 or Django, or a connection or session of SQLAlchemy.
        lock: The lock that guards the data, the result of `lock_all`, or a list of locks.
        check: Whether to present the fence to the guard now. Do so before you read data that you will change,
            because the previous holder can write until the guard has seen the new token.

    Raises:
        LockLost: A lock is not held.
        InvalidArgument: The connection is in autocommit mode outside of a transaction, where the fence has no effect.
    """
    if inspect.iscoroutinefunction(getattr(connection, "execute", None)):
        raise InvalidArgument("an asynchronous connection needs fence_transaction_async", field="connection",
                              limit="a blocking connection")
    for statement, parameter in _statements(lock, check):
        _require_row(_fetch_row(connection, statement, parameter))


async def fence_transaction_async(connection: Any, lock: Locks, *, check: bool = False) -> None:
    """Like `fence_transaction`, for asyncpg and for the asynchronous classes of psycopg 3 and SQLAlchemy."""
    for statement, parameter in _statements(lock, check):
        _require_row(await _fetch_row_async(connection, statement, parameter))


def is_stale_fence(error: BaseException) -> bool:
    """Whether PostgreSQL has rejected a fence because a newer holder has written. Do not retry such a write."""
    cause: BaseException | None = error
    seen = set()
    while cause is not None and id(cause) not in seen:
        if "LF004" in (getattr(cause, "sqlstate", None), getattr(cause, "pgcode", None)):
            return True
        seen.add(id(cause))
        cause = cause.__cause__  # SQLAlchemy and Django wrap the driver's exception.
    return False


def _flatten(locks: Any) -> list[Any]:
    if hasattr(locks, "fence"):
        return [locks]
    if isinstance(locks, str) or not isinstance(locks, Iterable):
        raise InvalidArgument(f"{locks!r} is not a lock", field="lock", limit="a lock or several locks")
    return [lock for part in locks for lock in _flatten(part)]


def _statements(lock: Locks, check: bool) -> list[tuple[str, str]]:
    locks = _flatten(lock)
    if not locks:
        raise InvalidArgument("the list of locks is empty", field="lock", limit="a lock or several locks")
    if len(locks) > 1:  # All transactions check in one order, so that they cannot deadlock at the guard (C8).
        locks.sort(key=lambda each: escape_name(each.name))
    for each in locks:
        each.check()
    fences = list(dict.fromkeys(each.fence for each in locks))
    setting = "\n".join(fences)
    checks = [(_CHECK_FENCE, fence.partition("@")[2]) for fence in fences] if check else []
    return [(_SET_FENCE, setting), (_FIND_FENCE, setting), *checks]


def _require_row(row: object) -> None:
    if row is None:
        raise InvalidArgument("the connection is in autocommit mode, so begin a transaction before applying the fence",
                              field="connection", limit="a connection in a transaction")


def _as_sqlalchemy_text(connection: object, statement: str) -> Any:
    """Returns None unless `connection` is from SQLAlchemy, which is therefore imported only if it is in use."""
    if any(base.__module__.startswith("sqlalchemy.") for base in type(connection).__mro__):
        return importlib.import_module("sqlalchemy").text(statement.format(":value"))
    return None


def _fetch_row(connection: Any, statement: str, parameter: str) -> object:
    if (text := _as_sqlalchemy_text(connection, statement)) is not None:
        return connection.execute(text, {"value": parameter}).first()
    with contextlib.nullcontext(connection) if hasattr(connection, "fetchone") else connection.cursor() as cursor:
        cursor.execute(statement.format("%s"), (parameter,))
        return cursor.fetchone()


async def _fetch_row_async(connection: Any, statement: str, parameter: str) -> object:
    if (text := _as_sqlalchemy_text(connection, statement)) is not None:
        return (await connection.execute(text, {"value": parameter})).first()
    if hasattr(connection, "fetchrow"):
        return await connection.fetchrow(statement.format("$1"), parameter)
    cursor = await connection.execute(statement.format("%s"), (parameter,))
    return await cursor.fetchone()
