"""Parses the list of endpoints, and chooses the one for the next attempt (C13 and C34)."""

from __future__ import annotations

import ipaddress
import math
import re
from collections.abc import Sequence
from typing import Literal, NamedTuple

from ._errors import InvalidArgument
from ._gevent import shared_mutex
from ._time import jitter, shuffled

EndpointOrder = Literal["random", "listed"]

DEFAULT_PORT = 7420
# A leader that has failed is not preferred for this long, because the client may be unable to reach it.
AVOID_FAILED_LEADER = 30.0
# A client moves to the leader only after this many responses within the window have named one. Clients that only
# renew therefore stay spread over the nodes, and do not all have to reconnect when the leader fails.
BUSY_RESPONSES = 16
BUSY_WINDOW = 1.0
# A holder returns to its first endpoint after once to twice the first delay. Otherwise each restart would gather more
# clients on the remaining nodes, until one failure displaced nearly all of them.
FIRST_RETURN_DELAY = 15.0
LONGEST_RETURN_DELAY = 300.0
# A client that has followed the leader waits longer, since it may still be busy.
BUSY_RETURN_DELAY = 150.0

_WORD = re.compile(r"[^, \t\r\n;]+")
_ADDRESS = re.compile(r"(?:(?:https?|grpc)://|dns:(?:///)?|ipv[46]:)?"
                      r"(?:\[(?P<ipv6>[0-9A-Za-z:.%_-]+)\]|(?P<host>[0-9A-Za-z._-]+))(?::(?P<port>[0-9]{1,5}))?/*")


class Endpoint(NamedTuple):
    """A TCP address, or the path of a Unix socket."""

    host: str = ""
    port: int = 0
    path: str = ""

    def __str__(self) -> str:
        if self.path:
            return f"unix:{self.path}"
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class Endpoints(NamedTuple):
    #: The endpoints without duplicates.
    addresses: list[Endpoint]
    #: Whether one of them asks for TLS with `https://`.
    https: bool
    #: Whether one of them begins with `http://`, which lets the token travel without TLS.
    http: bool
    #: Those that were written without a port.
    without_port: set[Endpoint]


def parse_endpoints(source: str | Sequence[str]) -> Endpoints:
    words: list[str] = []
    for text in [source] if isinstance(source, str) else source:
        # In a list, the path of a socket may contain separators.
        words += [text] if text is not source and text.startswith("unix:") else _WORD.findall(text)
    if not words:
        raise InvalidArgument("the list of endpoints is empty", field="endpoints", limit="HOST:PORT,...")
    return Endpoints(list(dict.fromkeys(map(_parse_endpoint, words))),
                     any(word.startswith("https://") for word in words),
                     any(word.startswith("http://") for word in words),
                     {_parse_endpoint(word) for word in words if not re.search(r"^unix:|:[0-9]+/*$", word)})


def check_cleartext_token(endpoint: Endpoint) -> None:
    """Raises an error unless a token that is sent to the endpoint stays on this machine."""
    try:
        is_local = ipaddress.ip_address(endpoint.host).is_loopback
    except ValueError:
        is_local = bool(endpoint.path) or endpoint.host == "localhost"
    if not is_local:
        raise InvalidArgument(f"the token would go to {endpoint} without TLS: give a CA file or write "
                              f"https://{endpoint}, or write http://{endpoint} to send it unencrypted",
                              field="endpoints", limit="TLS, or an endpoint that begins with http://")


def _parse_endpoint(word: str) -> Endpoint:
    if word.startswith("unix:"):
        path = word.removeprefix("unix:").removeprefix("//").rstrip("/")
        if path and "\0" not in path:
            return Endpoint(path=path)
    elif match := _ADDRESS.fullmatch(word):
        port = int(match["port"] or DEFAULT_PORT)
        if 0 < port < 65536:
            return Endpoint(match["ipv6"] or match["host"], port)
    word = re.sub(r":(?!//).*@", ":...@", word)  # A URL can contain a password.
    raise InvalidArgument(f"the endpoint {word!r} is not HOST:PORT or unix:PATH", field="endpoints",
                          limit="HOST:PORT,...")


class Failover:
    """The endpoint that all calls of a client currently use."""

    def __init__(self, endpoints: Sequence[Endpoint], order: EndpointOrder) -> None:
        # A list with an agent states a preference, so it keeps its order.
        self._has_agent = any(endpoint.path for endpoint in endpoints)
        self.endpoints = list(endpoints) if order == "listed" or self._has_agent else shuffled(endpoints)
        self.current = self.endpoints[0]
        self._mutex = shared_mutex()
        self._by_address = {str(endpoint): endpoint for endpoint in endpoints}
        self._failed_at: dict[Endpoint, float] = {}
        self._responded_at: dict[Endpoint, float] = {}
        self._window_ends = -math.inf
        #: The responses that have named a leader in the current window.
        self._leader_hints = 0
        self._return_at = self._return_delay = math.inf

    def record_failure(self, endpoint: Endpoint, now: float) -> None:
        """Moves on to the next endpoint. Concurrent failures of one endpoint move only one step."""
        with self._mutex:
            self._failed_at[endpoint] = now
            if endpoint == self.current:
                following = self.endpoints[(self.endpoints.index(endpoint) + 1) % len(self.endpoints)]
                self._move_to(following, FIRST_RETURN_DELAY, now)

    def record_response(self, endpoint: Endpoint, leader_address: str, now: float) -> None:
        """Notes that `endpoint` is alive, and switches a busy client to the leader that it has named, if any."""
        self._responded_at[endpoint] = now
        if leader := self._by_address.get(leader_address):
            with self._mutex:
                if now >= self._window_ends:
                    self._window_ends, self._leader_hints = now + BUSY_WINDOW, 0
                self._leader_hints += 1
                is_busy = self._leader_hints >= BUSY_RESPONSES
                if is_busy and now - self._failed_at.get(leader, -math.inf) >= AVOID_FAILED_LEADER:
                    self._move_to(leader, BUSY_RETURN_DELAY, now)

    def _move_to(self, endpoint: Endpoint, return_delay: float, now: float) -> None:
        # A client of an agent never returns, because no server knows the agent's leases.
        if self.current == self.endpoints[0] and not self._has_agent:
            self._return_delay = return_delay * (1 + jitter())
            self._return_at = now + self._return_delay
        self.current = endpoint

    def begin_return(self, now: float) -> bool:
        """Returns whether a renewal should try the first endpoint now.

        Other calls stay where they are until it has succeeded, so that an endpoint which is still down delays none.
        """
        with self._mutex:
            if self.current == self.endpoints[0] or now < self._return_at:
                return False
            self._return_delay = min(2 * self._return_delay, LONGEST_RETURN_DELAY)
            self._return_at = now + self._return_delay
            return True

    def complete_return(self) -> None:
        with self._mutex:
            self.current = self.endpoints[0]

    def last_response(self, endpoint: Endpoint) -> float:
        return self._responded_at.get(endpoint, -math.inf)
