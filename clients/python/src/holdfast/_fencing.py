"""Applies the fence of a lock to a PostgreSQL transaction or an HTTP request."""

from __future__ import annotations

import contextlib
import importlib
import inspect
import string
import urllib.parse
from collections.abc import Awaitable, Iterable
from typing import Any, Callable, TypeVar, Union

from ._errors import InvalidArgument
from ._handles import BaseLock
from ._names import escape_name
from ._work import check_function, check_result

T = TypeVar("T")
C = TypeVar("C")

#: A lock, the result of `lock_all`, or several of either.
Locks = Union[BaseLock, Iterable["Locks"]]

# `{0}` stands for the parameter, which each driver writes differently.
_SET_FENCE = "SELECT set_config('holdfast.fence', {0}, true)"
# Outside of a transaction, the setting ends with its statement. Reading it back detects that with every driver.
_FIND_FENCE = "SELECT 1 WHERE current_setting('holdfast.fence', true) = {0}"
_CHECK_FENCE = "SELECT holdfast.check_fence({0})"
# This form needs no setting, and so also works for a connection that commits each statement by itself.
_CHECK_GIVEN_FENCE = ("SELECT holdfast.check_fence(substr(fence, strpos(fence, '@') + 1), fence) "
                      "FROM (SELECT CAST({0} AS text) AS fence) AS given")
# A check writes the guard's row. At a stricter level, the checks of overlapping readers would fail to serialize.
_PREPARE_CHECK = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE"


def fence_headers(lock: BaseLock, *, slot: bool = False) -> dict[str, str]:
    """Returns the `Holdfast-Fence` header with the lock's fence, or that of its slot. Raises `LockLost` if not held."""
    return {"Holdfast-Fence": urllib.parse.quote(_fences(lock, slot)[0], safe=string.punctuation)}


def fence_transaction(connection: Any, lock: Locks, *, check: bool = False, slot: bool = False) -> None:
    """Makes the current PostgreSQL transaction write with the fence of `lock`, instead of any earlier one.

    Args:
        connection: A connection or cursor of psycopg2, psycopg 3 or Django, or a connection or session of SQLAlchemy.
        lock: The lock that guards the data, the result of `lock_all`, or a list of locks.
        check: Whether to present the fence to the guard now. Do so before you read data that you will change,
            because the previous holder can write until the guard has seen the new token.
        slot: Whether to use `slot_fence` instead of `fence`, for each lock that has a slot.

    Raises:
        LockLost: A lock is not held.
        InvalidArgument: The connection is in autocommit mode outside of a transaction, where the fence has no effect.
    """
    _require_blocking(connection, "fence_transaction_async")
    for statement, parameter in _statements(lock, check, slot):
        _require_row(_fetch_row(connection, statement, parameter))


async def fence_transaction_async(connection: Any, lock: Locks, *, check: bool = False, slot: bool = False) -> None:
    """Like `fence_transaction`, for asyncpg and for the asynchronous classes of psycopg 3 and SQLAlchemy."""
    for statement, parameter in _statements(lock, check, slot):
        _require_row(await _fetch_row_async(connection, statement, parameter))


def fenced_read(connection: C, lock: Locks, read: Callable[[C], T], *, slot: bool = False) -> T:
    """Returns what `read(connection)` returns, if no newer holder has reached the PostgreSQL guard by its end.

    It commits three transactions: a check of the fence, the read, and a second check. A check locks the guard's row
    until its transaction ends, so readers that checked within their reads would run one at a time. If a check fails,
    the driver's error is raised, which `is_stale_fence` recognizes.

    Args:
        connection: A connection of psycopg2, psycopg 3 or Django, or a connection or session of SQLAlchemy.
        lock: The lock that guards the data, the result of `lock_all`, or a list of locks.
        read: It must return plain data, and not a cursor or an object that loads its fields after the second check.
        slot: Whether to use `slot_fence` instead of `fence`, for each lock that has a slot.

    Raises:
        LockLost: A lock is not held.
        InvalidArgument: The connection is in a transaction already.
    """
    _require_blocking(connection, "fenced_read_async")
    check_function(read, "read")
    locks = _flatten(lock)
    _check_alone(connection, locks, slot)
    with _begin(connection):
        result = check_result(read(connection), "read")
    _check_alone(connection, locks, slot)
    return result


async def fenced_read_async(connection: C, lock: Locks, read: Callable[[C], Awaitable[T]], *, slot: bool = False) -> T:
    """Like `fenced_read`, for asyncpg and for the asynchronous classes of psycopg 3 and SQLAlchemy."""
    check_function(read, "read")
    locks = _flatten(lock)
    await _check_alone_async(connection, locks, slot)
    async with _begin(connection):
        result = check_result(await read(connection), "read")
    await _check_alone_async(connection, locks, slot)
    return result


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


def _fences(lock: Locks, slot: bool = False) -> list[str]:
    """Returns the distinct fences of locks that are held."""
    locks = _flatten(lock)
    if not locks:
        raise InvalidArgument("the list of locks is empty", field="lock", limit="a lock or several locks")
    if slot and not any(each.slot_fence for each in locks):
        raise InvalidArgument("only a lock with a limit and one permit has a slot", field="slot",
                              limit="False for a lock without a slot")

    def name_of(each: Any) -> bytes:
        return escape_name(f"{each.name}/{each.slot}" if slot and each.slot_fence else each.name)

    if len(locks) > 1:  # All transactions check in one order, so that they cannot deadlock at the guard (C8).
        locks.sort(key=name_of)
    for each in locks:
        each.check()
    return list(dict.fromkeys(each.slot_fence if slot and each.slot_fence else each.fence for each in locks))


def _statements(lock: Locks, check: bool, slot: bool) -> list[tuple[str, str]]:
    fences = _fences(lock, slot)
    setting = "\n".join(fences)
    checks = [(_CHECK_FENCE, fence.partition("@")[2]) for fence in fences] if check else []
    return [(_SET_FENCE, setting), (_FIND_FENCE, setting), *checks]


def _check_alone(connection: Any, lock: Locks, slot: bool) -> None:
    fences = _fences(lock, slot)
    with _begin(connection):
        if (text := _as_sqlalchemy_text(connection, _PREPARE_CHECK)) is not None:
            connection.execute(text)
        else:
            with connection.cursor() as cursor:
                cursor.execute(_PREPARE_CHECK)
        for fence in fences:
            _fetch_row(connection, _CHECK_GIVEN_FENCE, fence)


async def _check_alone_async(connection: Any, lock: Locks, slot: bool) -> None:
    fences = _fences(lock, slot)
    async with _begin(connection):
        text = _as_sqlalchemy_text(connection, _PREPARE_CHECK)
        await connection.execute(_PREPARE_CHECK if text is None else text)
        for fence in fences:
            await _fetch_row_async(connection, _CHECK_GIVEN_FENCE, fence)


def _begin(connection: Any) -> Any:
    """Returns the driver's context manager for a new transaction."""
    if hasattr(connection, "in_transaction"):  # SQLAlchemy
        if not connection.in_transaction():
            return connection.begin()
    elif hasattr(connection, "is_in_transaction"):  # asyncpg
        if not connection.is_in_transaction():
            return connection.transaction()
    elif hasattr(connection, "in_atomic_block"):  # Django
        if not connection.in_atomic_block:
            if not connection.get_autocommit():  # In this mode, `atomic` would commit nothing.
                return _begin(connection.connection)
            if not connection.connection.info.transaction_status:
                return importlib.import_module("django.db.transaction").atomic(using=connection.alias)
    elif not hasattr(connection, "info"):
        raise InvalidArgument(f"a fenced read cannot begin a transaction on a {type(connection).__name__}",
                              field="connection", limit="a connection of a supported driver")
    elif not connection.info.transaction_status:
        # A connection of psycopg2 is such a context manager itself.
        return connection.transaction() if hasattr(connection, "transaction") else connection
    raise InvalidArgument("a fenced read commits transactions of its own, so it needs a connection that is not in one",
                          field="connection", limit="an open connection outside of a transaction")


def _require_blocking(connection: Any, alternative: str) -> None:
    if inspect.iscoroutinefunction(getattr(connection, "execute", None)):
        raise InvalidArgument(f"an asynchronous connection needs {alternative}", field="connection",
                              limit="a blocking connection")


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
