"""A model of a rate limit, with a token bucket for each key."""

from __future__ import annotations

from .._errors import InvalidArgument, Unsupported
from .._time import format_duration
from ._locks import Json


class Buckets:
    def __init__(self, per_second: float, burst: float) -> None:
        self._per_second = per_second
        self._burst = burst
        #: The tokens of each key after its last take, and the time of that.
        self._levels: dict[str, tuple[float, float]] = {}

    def allow(self, request: Json, time: float) -> tuple[Json, int]:
        """Returns the body of the response, and the number of whole tokens that are left."""
        key, cost, action = request.get("key", ""), request["cost"], request["action"]
        if not key:
            raise InvalidArgument(f"the pool {request['pool']} is per key, but the request has no key (allowed: at "
                                  "least one byte)", field="key", limit="at least one byte")
        if action not in ("take", "check"):
            raise Unsupported(f"the in-memory service has only the actions take and check, and not {action!r}")
        if not isinstance(cost, (int, float)) or not 0 <= cost <= self._burst:
            raise InvalidArgument(f"the cost must be from 0 to the burst of the pool, but is {cost!r}", field="cost",
                                  limit=f"0 to {self._burst:g}")
        tokens, since = self._levels.get(key, (self._burst, time))
        tokens = min(tokens + (time - since) * self._per_second, self._burst)
        if tokens < cost:
            return {"reason": "EMPTY", "retry_after": format_duration((cost - tokens) / self._per_second)}, int(tokens)
        if action == "take":
            tokens -= cost
            self._levels[key] = tokens, time
        return {"allowed": True}, int(tokens)
