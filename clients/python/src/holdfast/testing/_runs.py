"""A model of the records of `run_once`."""

from __future__ import annotations

import contextlib
import zoneinfo
from datetime import datetime, timedelta, timezone, tzinfo

from .._errors import InvalidArgument
from .._time import format_duration, parse_duration
from ._checks import check_text, invalid, read_duration
from ._locks import Json, Key, Locks, key_of

# The wall clock starts at midnight, so that a test knows where its periods end.
START = datetime(2030, 1, 1, tzinfo=timezone.utc).timestamp()
DAY = 86400
# A period begins this much early, for machines whose clocks are ahead.
EARLY = 30.0


def _format_time(timestamp: float) -> str:
    return datetime.fromtimestamp(timestamp, timezone.utc).isoformat().replace("+00:00", "Z")


def _load_zone(name: str) -> tzinfo:
    if name == "UTC":  # This one needs no database, which Windows lacks.
        return timezone.utc
    # The capitals exclude entries such as `localtime`, which differ between machines.
    if all(part[:1].isupper() for part in name.split("/")):
        with contextlib.suppress(zoneinfo.ZoneInfoNotFoundError, ValueError, OSError):
            return zoneinfo.ZoneInfo(name)
    raise invalid("time_zone", "an IANA name such as Europe/London", name)


def _find_in_calendar(time: float, calendar: str, zone: tzinfo) -> tuple[str, float, float]:
    """Returns the key and the start of the period that contains `time`, and the end of the next one."""
    start = datetime.fromtimestamp(time, zone).replace(hour=0, minute=0, second=0, microsecond=0, fold=0)
    if calendar == "DAY":
        key, end = f"{start:%Y-%m-%d}", start + timedelta(days=2)
    elif calendar == "WEEK":
        start -= timedelta(days=start.weekday())
        key, end = "{}-W{:02}".format(*start.isocalendar()), start + timedelta(days=14)
    else:
        start = start.replace(day=1)
        key, end = f"{start:%Y-%m}", (start + timedelta(days=62)).replace(day=1)
    return key, start.timestamp(), end.timestamp()


class Runs:
    def __init__(self, locks: Locks) -> None:
        self._locks = locks
        #: When each record is forgotten, and what it says.
        self._records: dict[tuple[Key, str], tuple[float, Json]] = {}

    def check(self, request: Json) -> Json:
        lock, key = key_of(request), check_text(request["key"], "key", 256, shortest=1)
        remember = read_duration(request, "remember", 1, 3650 * DAY)
        return self._find(lock, key) or {"due": {"key": key, "remember": format_duration(remember)}}

    def check_period(self, request: Json) -> Json:
        lock, time = key_of(request), START + self._locks.time
        began = time - read_duration(request, "elapsed", 0, 3650 * DAY)
        if "calendar" in request:
            lead = EARLY
            key, start, end = _find_in_calendar(began + lead, request["calendar"], _load_zone(request["time_zone"]))
        else:
            period = read_duration(request, "period", 1, 366 * DAY)
            if period % 1:
                raise InvalidArgument("period has a fraction of a second", field="period", limit="whole seconds")
            lead = min(EARLY, period / 2)
            start = (began + lead) // period * period
            key, end = f"{_format_time(start)}/PT{period:.0f}S", start + 2 * period
        time_left = end - lead - (end - start) / 20 - time
        due = {"key": key, "remember": format_duration(end - start), "time_left": format_duration(time_left)}
        return self._find(lock, key) or ({"due": due} if time_left > 0 else {"missed": {"key": key}})

    def record(self, request: Json) -> Json:
        holder, time = self._locks.claims.get(request["lease_id"]), self._locks.time
        if holder is None:
            return {"recorded": False, "cause": self._locks.ended[request["lease_id"]]}
        self._records[key_of(request), request["key"]] = (time + parse_duration(request["remember"]), {
            "key": request["key"], "owner": holder.request["owner"], "fencing_token": holder.token,
            "succeeded_at": _format_time(START + time)})
        return {"recorded": True}

    def _find(self, lock: Key, key: str) -> Json | None:
        forgotten_at, done = self._records.get((lock, key), (0.0, {}))
        return {"done": done} if self._locks.time < forgotten_at else None
