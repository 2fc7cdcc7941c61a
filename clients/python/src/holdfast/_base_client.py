"""The options and requests that the blocking and the asynchronous client share."""

from __future__ import annotations

import math
import threading
from collections.abc import Mapping, Sequence
from typing import Any, Callable

from ._acquire import LockOptions, acquire, open_session
from ._async_locks import AsyncLock, AsyncSession, Pending, acquire_async
from ._cancellation import Cancellation
from ._config import (Config, apply_profile, read_environment, select_endpoint_order, select_endpoints, select_tls,
                      select_tokens)
from ._core import Core
from ._credentials import Path
from ._cursors import LeaderCursor, WatchCursor
from ._decorator import F, Name, decorate
from ._endpoints import EndpointOrder, check_cleartext_token
from ._errors import InvalidArgument, Refused
from ._handles import Handle, OnLost
from ._hold import SessionHold
from ._hooks import Attempt, StateChange
from ._lease import check_stop_time
from ._locks import Lock, Session
from ._names import check_string
from ._responses import read_description, read_leader
from ._results import Change, Description, Gap, Leader, Share
from ._sharing import read_share_options
from ._steps import run_blocking
from ._stream import Stream
from ._time import Seconds, to_seconds
from ._transport import Request


class BaseClient:
    def __init__(self, endpoints: str | Sequence[str] | None = None, *, namespace: str | None = None,
                 profile: Path | None = None, owner: str | None = None, token: str | Callable[[], str] | None = None,
                 token_file: Path | None = None, tls: bool | None = None, ca: Path | None = None,
                 cert: Path | None = None, key: Path | None = None, timeout: Seconds = 10,
                 attempt_timeout: Seconds = 3, on_attempt: Callable[[Attempt], object] | None = None,
                 on_state_change: Callable[[StateChange], object] | None = None,
                 endpoint_order: EndpointOrder | None = None) -> None:
        """Creates a client, which connects when it is first used.

        Args:
            endpoints: `HOST:PORT` or `unix:PATH`, in a list or separated by commas. The default is
                `HOLDFAST_ENDPOINTS`, or else `127.0.0.1:7420`.
            namespace: The default is `HOLDFAST_NAMESPACE`, or else `default`.
            profile: A folder with the endpoints, the token and the trusted certificates. It replaces their three
                variables, and other options override it. The default is `HOLDFAST_PROFILE`, which is used only if
                nothing else names endpoints, and which the other variables override.
            owner: The name under which others see this client's locks. The default is `HOSTNAME:PID`.
            token: A bearer token, or a function that returns the current one.
            token_file: A file with the token. The default is `HOLDFAST_TOKEN_FILE`.
            tls: Whether to use TLS. By default, `https://`, `ca` or `cert` turns it on. Without TLS, a token goes
                to another machine only if this is false, or an endpoint begins with `http://`.
            ca: A PEM file of trusted certificates. The default is `HOLDFAST_CA`, or else those of the system.
            cert: A PEM file with the client's certificate. The default is `HOLDFAST_CERT`.
            key: A PEM file with the key of that certificate. The default is `HOLDFAST_KEY`.
            timeout: For how long a call is retried, in addition to its `wait`.
            attempt_timeout: How long one attempt may take, in addition to its `wait`.
            on_attempt: This is called after each attempt of a request, on any thread. It must not block.
            on_state_change: This is called for each new state of a lease, on any thread. It must not block.
            endpoint_order: With `random`, each client tries the endpoints in an order of its own, so that clients
                spread over the nodes. With `listed`, or if one is a Unix socket, it keeps their order. The default is
                `HOLDFAST_ENDPOINT_ORDER`, or else `random`.
        """
        environment, applied = apply_profile(profile, endpoints is not None, self._read_environment())
        if tls is None and applied and applied.tls:
            tls = True
        addresses, https, http, without_port = select_endpoints(endpoints, environment)
        tokens = select_tokens(token, token_file, environment)
        certificates = select_tls(tls, https, ca, cert, key, environment)
        # A profile that leaves TLS off says so, but only for its own endpoints.
        allows_cleartext = http or tls is False or (applied is not None and endpoints is None)
        keeps_token_local = tokens is not None and certificates is None and not allows_cleartext
        if keeps_token_local:
            for address in addresses:
                check_cleartext_token(address)
        self._current_core = self._make_core(Config(
            endpoints=addresses, endpoints_without_port=without_port,
            endpoint_order=select_endpoint_order(endpoint_order, environment),
            namespace=namespace or environment.get("NAMESPACE") or "default", owner=owner,
            tokens=tokens, tls=certificates, keeps_token_local=keeps_token_local,
            timeout=to_seconds(timeout, "timeout", allow_zero=False),
            attempt_timeout=to_seconds(attempt_timeout, "attempt_timeout", allow_zero=False),
            on_attempt=on_attempt, on_state_change=on_state_change))

    @property
    def home(self) -> str | None:
        """`DOMAIN@REGION` of the last response that named the region which serves the namespace."""
        return self._core.transport.home

    @property
    def unchecked_requests(self) -> int:
        """How many rate limit calls of this process were admitted, or lost a charge or refund, without a decision."""
        return self._core.unchecked.total

    def locked(self, name: Name, *, wait: Seconds = 0, ttl: Seconds | None = None, stop_time: Seconds = 0,
               max_hold: Seconds | None = None, session: Session | AsyncSession | None = None,
               owner: str | None = None, metadata: Mapping[str, str] | None = None,
               shared: bool = False, limit: int | None = None, permits: int | None = None,
               on_lost: OnLost | None = None) -> Callable[[F], F]:
        """Returns a decorator that runs each call of a plain or an async function under a lock.

        `name` may be a function, which gets the arguments of the call. The options are those of `lock`. Inside the
        call, `holdfast.current_lock()` returns the lock.
        """
        def options() -> LockOptions:
            return self._lock_options(ttl, wait, stop_time, max_hold, owner, metadata, session,
                                      share=read_share_options(shared, limit, permits))

        def lock(name: str) -> Lock:
            hold = run_blocking(acquire(self._core, name, options(), threading.current_thread(), None))
            return Lock(hold)._listen(on_lost)

        options()  # An invalid option is reported now, and not by the first call.
        return lambda function: decorate(
            function, name, lock, lambda name: Pending(acquire_async(AsyncLock, self._core, name, options(), on_lost)))

    # `holdfast.testing` replaces the next two methods for its clients.

    def _read_environment(self) -> Mapping[str, str]:
        return read_environment()

    def _make_core(self, config: Config) -> Core:
        return Core(config)

    @property
    def _core(self) -> Core:
        while (core := self._current_core).inherited:
            self._current_core = core.successor()
        return core

    def _lock_options(self, ttl: Seconds | None, wait: Seconds, stop_time: Seconds, max_hold: Seconds | None,
                      owner: str | None, metadata: Mapping[str, str] | None, session: Handle | None,
                      value: str | None = None, share: Share | None = None) -> LockOptions:
        options = LockOptions(
            ttl=None if ttl is None else to_seconds(ttl, "ttl", allow_zero=False),
            wait=to_seconds(wait, "wait", allow_infinite=True), stop_time=to_seconds(stop_time, "stop_time"),
            max_hold=math.inf if max_hold is None else to_seconds(max_hold, "max_hold", allow_zero=False),
            owner=self._core.owner if owner is None else owner, metadata=dict(metadata or {}),
            session=None if session is None else self._own_session(session), value=value, share=share)
        check_string(options.owner, "owner")
        check_string(value, "value")
        for text in options.metadata.values():
            check_string(text, "metadata")
        if options.session and options.ttl is not None:
            raise InvalidArgument("a lock on a session has no TTL of its own", field="ttl", limit="none with a session")
        if options.session and max_hold is not None:
            raise InvalidArgument("a lock on a session cannot have a maximum hold, because the session would keep it",
                                  field="max_hold", limit="none with a session")
        if known_ttl := options.session.lease.ttl if options.session else options.ttl:
            check_stop_time(options.stop_time, known_ttl)
        return options

    def _own_session(self, session: Handle) -> SessionHold:
        hold = session._holds[0] if isinstance(session, Handle) else None
        if hold is not None and hold.core.inherited:
            raise Refused("the session belongs to the parent process", code="SESSION_ENDED")
        if not isinstance(hold, SessionHold) or hold.core is not self._core:
            raise InvalidArgument("the session is not from this client", field="session", limit="one of this client")
        hold.loss()  # If its deadline has passed, this ends it before a request is sent.
        return hold

    async def _open_session(self, ttl: Seconds | None, stop_time: Seconds, owner: str | None, queue_locally: bool,
                            cancel: Cancellation | None) -> SessionHold:
        options = self._lock_options(ttl, 0, stop_time, None, owner, None, None)
        return await open_session(self._core, options.ttl, options.stop_time, options.owner, queue_locally, cancel)

    async def _describe(self, name: str, cancel: Cancellation | None) -> Description:
        return read_description(await self._query("locks/describe", name, cancel))

    async def _leader(self, name: str, cancel: Cancellation | None) -> Leader | None:
        return read_leader(await self._query("elections/leader", name, cancel))

    async def _query(self, operation: str, name: str, cancel: Cancellation | None) -> Any:
        core = self._core
        check_string(name, "resource")
        return await core.call(Request(operation, {"namespace": core.config.namespace, "resource": name}), cancel)

    async def _watch(self, prefix: str, exact: bool, after_index: int,
                     cancel: Cancellation | None) -> Stream[Change | Gap]:
        query = {"prefix": prefix, "exact": "true"} if exact else {"prefix": prefix}
        return await Stream(self._core, "locks/watch", query, WatchCursor(after_index))._open(cancel)

    async def _observe(self, name: str, cancel: Cancellation | None) -> Stream[Leader | None]:
        return await Stream(self._core, "elections/observe", {"resource": name}, LeaderCursor())._open(cancel)
