"""The options that make a lock shared, and how `lock_all` combines those of a repeated name (C27, C8)."""

from __future__ import annotations

from dataclasses import dataclass

from ._errors import InvalidArgument
from ._results import Share

MAX_LIMIT = 1_000_000


@dataclass(frozen=True)
class LockRequest:
    """An item for `lock_all` that can be shared. The options are those of `lock`."""

    name: str
    shared: bool = False
    limit: int | None = None
    permits: int | None = None


def read_share_options(shared: bool, limit: int | None, permits: int | None) -> Share | None:
    """Validates the options. Returns None for an exclusive lock."""
    if not isinstance(shared, bool):
        raise InvalidArgument(f"shared must be True or False, but is {shared!r}", field="shared", limit="True or False")
    if limit is None:
        if permits is not None:
            raise InvalidArgument("permits needs a limit", field="permits", limit="none without a limit")
        return Share(None, 1) if shared else None
    check_count(limit, "limit", MAX_LIMIT)
    return Share(limit, 1 if permits is None else check_count(permits, "permits", limit))


def strongest(first: Share | None, second: Share | None) -> Share | None:
    """Returns the weakest mode that is as strong as both. Its permits may exceed its limit."""
    if first is None or second is None:
        return None
    limits = [limit for limit in (first.limit, second.limit) if limit is not None]
    return Share(min(limits, default=None), max(first.permits, second.permits))


def check_combined(name: str, share: Share | None) -> None:
    if share is not None and share.limit is not None and share.permits > share.limit:
        raise InvalidArgument(f"the lock {name!r} is listed with {share.permits} permits, and also with a limit of "
                              f"{share.limit}", field="permits", limit=f"1 to {share.limit}")


def check_count(count: object, field: str, most: int) -> int:
    if isinstance(count, bool) or not isinstance(count, int) or not 1 <= count <= most:
        raise InvalidArgument(f"{field} must be a whole number from 1 to {most}, but is {count!r}", field=field,
                              limit=f"1 to {most}")
    return count
