"""Combines a client's options with the environment."""

from __future__ import annotations

import functools
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Callable, cast

from ._credentials import Path, TlsSource, TokenSource, check_token, read_token_file
from ._endpoints import DEFAULT_PORT, Endpoint, EndpointOrder, Endpoints, parse_endpoints
from ._errors import InvalidArgument
from ._hooks import Attempt, StateChange
from ._profile import Profile, read_profile


@dataclass(frozen=True)
class Config:
    """The validated options of a client. They contain no locks, so a forked child or a pickle can have them."""

    endpoints: list[Endpoint]
    endpoints_without_port: set[Endpoint]
    endpoint_order: EndpointOrder
    namespace: str
    owner: str | None
    tokens: TokenSource | None
    tls: TlsSource | None
    #: Whether there is a token that must not leave the machine, because it would travel without TLS, unasked.
    keeps_token_local: bool
    timeout: float
    attempt_timeout: float
    on_attempt: Callable[[Attempt], object] | None
    on_state_change: Callable[[StateChange], object] | None


def read_environment() -> dict[str, str]:
    """Returns the variables `HOLDFAST_*`, without that prefix. An empty variable counts as unset."""
    return {name.removeprefix("HOLDFAST_"): value for name, value in os.environ.copy().items()
            if name.startswith("HOLDFAST_") and value}


def apply_profile(option: Path | None, has_endpoints: bool,
                  environment: Mapping[str, str]) -> tuple[Mapping[str, str], Profile | None]:
    """Returns the environment with the settings of the profile, if there is one, and that profile.

    A profile from the option replaces the variables. One from `HOLDFAST_PROFILE` supplies only those that are unset.
    """
    # Other endpoints may belong to another service, which must not get the token of HOLDFAST_PROFILE.
    folder = option or (None if has_endpoints or "ENDPOINTS" in environment else environment.get("PROFILE"))
    if not folder:
        return environment, None
    profile = read_profile(folder)
    settings = {"ENDPOINTS": profile.endpoints, "TOKEN_FILE": profile.token_file, "CA": profile.ca}
    merged = {**environment, **settings} if option else {**settings, **environment}
    return {name: value for name, value in merged.items() if value}, profile


def select_endpoints(endpoints: str | Sequence[str] | None, environment: Mapping[str, str]) -> Endpoints:
    if endpoints is None:
        endpoints = environment.get("ENDPOINTS") or f"127.0.0.1:{DEFAULT_PORT}"
    return parse_endpoints(endpoints)


def select_endpoint_order(option: EndpointOrder | None, environment: Mapping[str, str]) -> EndpointOrder:
    order = environment.get("ENDPOINT_ORDER", "random") if option is None else option
    if order not in ("random", "listed"):
        source = "HOLDFAST_ENDPOINT_ORDER" if option is None else "endpoint_order"
        raise InvalidArgument(f"{source} must be 'random' or 'listed', but is {order!r}", field="endpoint_order",
                              limit="random or listed")
    return cast(EndpointOrder, order)


def select_tokens(token: str | Callable[[], str] | None, token_file: Path | None,
                  environment: Mapping[str, str]) -> TokenSource | None:
    if token is not None and token_file is not None:
        raise InvalidArgument("pass either a token or a token file", field="token", limit="none with token_file")
    if callable(token):
        return TokenSource(token)
    if token is not None:
        return TokenSource(functools.partial(str, check_token(token)))
    path = token_file or environment.get("TOKEN_FILE")
    if path is None:
        return None
    read_token_file(path)  # A wrong path is reported now, and not by the first request.
    return TokenSource(functools.partial(read_token_file, os.path.abspath(path)))


def select_tls(tls: bool | None, https: bool, ca: Path | None, cert: Path | None, key: Path | None,
               environment: Mapping[str, str]) -> TlsSource | None:
    if tls is False:
        if https or ca or cert or key:
            raise InvalidArgument("tls=False contradicts https://, ca, cert and key", field="tls", limit="None or True")
        return None
    if not cert:  # The key in the environment belongs to the certificate there.
        cert, key = environment.get("CERT"), key or environment.get("KEY")
    files = [os.path.abspath(path) if path else None for path in (ca or environment.get("CA"), cert, key)]
    return TlsSource(*files) if tls or https or any(files) else None
