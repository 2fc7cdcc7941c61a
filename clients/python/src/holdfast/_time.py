"""The clock of all deadlines, and the conversion of durations."""

from __future__ import annotations

import functools
import math
import random
import sys
import time
from collections.abc import Sequence
from datetime import datetime, timedelta, timezone
from typing import Callable, TypeVar, Union

from ._errors import InvalidArgument

T = TypeVar("T")
Seconds = Union[float, timedelta]

# Timers do not count suspended time, so no wait lasts longer than this without a look at the clock (C2).
MAX_SLEEP = 0.25

# This generator has no state, so a forked child does not repeat its parent's numbers.
_RANDOM = random.SystemRandom()


def _select_clock() -> Callable[[], float]:
    """Returns a monotonic clock that counts suspended time, which `time.monotonic` does not promise."""
    if sys.platform == "win32":
        import ctypes

        milliseconds = ctypes.WinDLL("kernel32").GetTickCount64
        milliseconds.restype = ctypes.c_uint64
        return lambda: float(milliseconds()) / 1000
    # On macOS, CLOCK_MONOTONIC_RAW keeps running during sleep.
    name = "CLOCK_MONOTONIC_RAW" if sys.platform == "darwin" else "CLOCK_BOOTTIME"
    return functools.partial(time.clock_gettime, getattr(time, name, time.CLOCK_MONOTONIC))


_read_clock = _select_clock()


def now() -> float:
    """Returns the time in seconds on the clock of the library's deadlines. Its origin is arbitrary."""
    return _read_clock()


def jitter() -> float:
    """Returns a random number from 0 up to 1."""
    return _RANDOM.random()


def shuffled(items: Sequence[T]) -> list[T]:
    """Returns the items in a random order, which `random.seed` does not affect."""
    return _RANDOM.sample(items, len(items))


def backoff(failures: int, first: float = 0.05, longest: float = 2.0) -> float:
    """Returns the pause after this many failures in a row: none for 0, and then one that doubles, with jitter."""
    if failures <= 0:
        return 0.0
    return min(longest, first * 2.0 ** min(failures - 1, 20)) * (1 + jitter()) / 2


def pause_between_terms() -> float:
    """Returns how long a former leader waits before it campaigns again, so that short terms are no busy loop."""
    return 0.25 * (1 + jitter())


def to_seconds(value: Seconds, field: str, *, allow_zero: bool = True, allow_infinite: bool = False) -> float:
    """Validates a duration that the caller has passed as `field`."""
    seconds = value.total_seconds() if isinstance(value, timedelta) else value
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        limit = "a number of seconds or a timedelta"
    elif math.isnan(seconds) or (math.isinf(seconds) and not allow_infinite):
        limit = "a finite number of seconds"
    elif seconds < 0 or (seconds < 1e-6 and not allow_zero):
        limit = "0 or more seconds" if allow_zero else "more than 0 seconds"
    else:
        return float(seconds)
    raise InvalidArgument(f"{field} must be {limit}, but is {value!r}", field=field, limit=limit)


@functools.lru_cache(maxsize=64)  # Most programs use the same few TTLs for all of their locks.
def format_duration(seconds: float) -> str:
    """Returns a duration in the form of the HTTP API, such as `1.5s`."""
    return f"{seconds:.6f}".rstrip("0").rstrip(".") + "s"


@functools.lru_cache(maxsize=64)
def parse_duration(text: str | None) -> float:
    """Reads a duration of the HTTP API. An absent one is 0."""
    return float(text.removesuffix("s")) if text else 0.0


def parse_timestamp(text: str | None) -> datetime | None:
    """Reads a timestamp of the HTTP API, whose fraction may have more digits than `datetime` accepts."""
    if not text:
        return None
    seconds, _, fraction = text.removesuffix("Z").partition(".")
    return datetime.fromisoformat(seconds).replace(microsecond=int(fraction[:6].ljust(6, "0")), tzinfo=timezone.utc)
