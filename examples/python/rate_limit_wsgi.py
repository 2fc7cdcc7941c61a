"""Rate limit middleware for any WSGI application. The demo is `application`."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from typing import Any, Callable, Literal

import holdfast

Environ = dict[str, Any]
StartResponse = Callable[..., object]
App = Callable[[Environ, StartResponse], Iterable[bytes]]


class RateLimit:
    """Takes one token from each pool for the key of each request. A request without a key gets a 401."""

    def __init__(self, app: App, client: holdfast.Client, pools: Sequence[str], key: Callable[[Environ], str],
                 on_unavailable: Literal["allow", "deny"] = "allow", timeout: float = 0.5) -> None:
        self.app, self.client, self.pools, self.key = app, client, pools, key
        self.on_unavailable, self.timeout = on_unavailable, timeout

    def __call__(self, environ: Environ, start_response: StartResponse) -> Iterable[bytes]:
        # A browser sends a CORS preflight by itself, and without the API key.
        if environ["REQUEST_METHOD"] == "OPTIONS" and environ.get("HTTP_ACCESS_CONTROL_REQUEST_METHOD"):
            return self.app(environ, start_response)
        key = self.key(environ)
        if not key:
            return respond(start_response, "401 Unauthorized", "The request has no API key.\n")
        decision = self.client.allow_all([holdfast.Price(pool, key, hash_key=True) for pool in self.pools],
                                         timeout=self.timeout, on_unavailable=self.on_unavailable)

        def start_with_headers(status: str, headers: list[tuple[str, str]], exc_info: object = None) -> object:
            return start_response(status, [*headers, *decision.headers.items()], exc_info)

        if decision.allowed:
            return self.app(environ, start_with_headers)
        status = "429 Too Many Requests" if decision.counted else "503 Service Unavailable"
        return respond(start_with_headers, status, "Try again later.\n")


def respond(start_response: StartResponse, status: str, text: str) -> Iterable[bytes]:
    start_response(status, [("Content-Type", "text/plain")])
    return [text.encode()]


def hello(environ: Environ, start_response: StartResponse) -> Iterable[bytes]:
    return respond(start_response, "200 OK", "Hello\n")


application = RateLimit(hello, holdfast.Client(), ["burst", "plan"], lambda environ: environ.get("HTTP_X_API_KEY", ""),
                        on_unavailable="deny" if os.environ.get("ON_UNAVAILABLE") == "deny" else "allow",
                        timeout=float(os.environ.get("DECISION_SECONDS", 0.5)))
