"""Converts the responses of `/v1/allow` to decisions."""

from __future__ import annotations

from typing import Literal

from . import _wire
from ._results import Decision, PoolResult
from ._time import parse_duration
from ._transport import Response, expect_success

OnUnavailable = Literal["allow", "deny", "retry"]

_HEADERS = {"RateLimit": "ratelimit", "RateLimit-Policy": "ratelimit-policy", "Retry-After": "retry-after"}
_REFUSALS = ("EMPTY", "ABOVE_BURST", "KEY_LIMIT", "OVERLOADED")


def decide_without_service(allowed: bool, reason: str) -> Decision:
    if allowed:
        return Decision(True, reason, 0.0, None, counted=False)
    return Decision(False, reason, 1.0, None, counted=False, headers={"Retry-After": "1"})


def read_decision(response: Response) -> Decision:
    body = response.body
    # A refusal has a type of the RateLimit draft. Without one, 503 is an error, and 429 may be a proxy's own limit.
    has_type = str(body.get("type")).endswith(("#quota-exceeded", "#temporary-reduced-capacity"))
    refused = response.status in (429, 503) and "reason" in body and (
        has_type or (response.status == 429 and body["reason"] in _REFUSALS))
    if not refused:
        expect_success(response)
    counted = response.status != 503 and body.get("counted") is not False
    headers = {name: response.headers[key] for name, key in _HEADERS.items() if key in response.headers}
    own = _read_result(body)
    return Decision(body.get("allowed") is True, own.reason, own.retry_after or parse_duration(body.get("retry_after")),
                    own.remaining, own.limit, own.used, own.reset_after if counted else None, own.window,
                    body.get("wait_ms", 0) / 1000, counted, tuple(map(_read_result, body.get("results", ()))), headers,
                    own.capped)


def _read_result(result: _wire.AllowResult) -> PoolResult:
    return PoolResult(result.get("pool", ""), result.get("reason", ""), result.get("retry_after_ms", 0) / 1000,
                      int(result["remaining"]) if "remaining" in result else None, result.get("capacity"),
                      result.get("used"), result["reset_after_ms"] / 1000 if "reset_after_ms" in result else None,
                      result.get("window"), result.get("capped", 0.0))
