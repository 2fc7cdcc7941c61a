"""A model of the records of `run_once`."""

from __future__ import annotations

from datetime import datetime, timezone

from .._errors import InvalidArgument
from .._time import format_duration, parse_duration
from ._locks import Json, Key, Locks, key_of
from ._names import check_text, read_duration

# The wall clock starts at midnight, so that a test knows where its periods end.
START = datetime(2030, 1, 1, tzinfo=timezone.utc).timestamp()
DAY = 86400
# A period begins this much early, for machines whose clocks are ahead.
EARLY = 30.0


def _format_time(timestamp: float) -> str:
    return datetime.fromtimestamp(timestamp, timezone.utc).isoformat().replace("+00:00", "Z")


class Runs:
    def __init__(self, locks: Locks) -> None:
        self._locks = locks
        #: When each record is forgotten, and what it says.
        self._records: dict[tuple[Key, str], tuple[float, Json]] = {}

    def check(self, request: Json) -> Json:
        lock, time = key_of(request), self._locks.time
        keys = [check_text(request["key"], "key", 256)] if "key" in request else []
        if "period" in request:
            period = read_duration(request, "period", 1, 366 * DAY)
            if period % 1:
                raise InvalidArgument("period has a fraction of a second", field="period", limit="whole seconds")
            start = (START + time + min(EARLY, period / 2)) // period * period
            keys.append(f"{_format_time(start)}/PT{period:.0f}S")
            remember = 2 * period
        else:
            remember = read_duration(request, "remember", 1, 3650 * DAY)
        for key in keys:
            forgotten_at, done = self._records.get((lock, key), (0.0, {}))
            if time < forgotten_at:
                return {"done": done}
        return {"due": {"key": keys[-1], "remember": format_duration(remember)}}

    def record(self, request: Json) -> Json:
        holder, time = self._locks.claims.get(request["lease_id"]), self._locks.time
        if holder is None:
            return {"recorded": False, "cause": self._locks.ended[request["lease_id"]]}
        self._records[key_of(request), request["key"]] = (time + parse_duration(request["remember"]), {
            "key": request["key"], "owner": holder.request["owner"], "fencing_token": holder.token,
            "succeeded_at": _format_time(START + time)})
        return {"recorded": True}
