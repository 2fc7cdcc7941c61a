"""Sends requests: single attempts, and calls that fail over and retry (C13, C14)."""

from __future__ import annotations

import contextlib
import http.client
import json
import math
from collections.abc import Generator, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Callable, NamedTuple, TypeVar

from . import _errors
from ._cancellation import Cancellation
from ._config import Config
from ._connection import NETWORK_ERRORS, Connection
from ._descriptors import Priority, is_shortage, reserve
from ._endpoints import Endpoint, Failover
from ._errors import HoldfastError, InvalidArgument, Unauthenticated, Unavailable, UnknownOutcome
from ._hooks import Attempt, call_hook, logger
from ._names import escape_name
from ._runtime import Runtime
from ._sse import Event, EventParser
from ._time import backoff, now, parse_duration

T = TypeVar("T")

# The server closes the connection after a longer body, and an agent would then release its locks (C17).
MAX_BODY_BYTES = 64 << 10
# A long poll cannot tell a stalled server from a long queue, so it checks an endpoint that is silent for this long.
PROBE_INTERVAL = 5.0
# Behind a load balancer that check may reach another node, so a waiter with one endpoint is sent again this often.
RESEND_INTERVAL = 5.0
# The server sends a comment every 15 s, so a stream that is silent for this long is broken.
MAX_SILENCE = 45.0
RETRYABLE = (Unavailable, UnknownOutcome)

_MAY_QUEUE = {"locks/acquire", "elections/campaign"}
_EXTEND_LEASE = {"locks/renew", "sessions/keep-alive"}
_OBTAIN_OR_EXTEND_LEASE = {"sessions/open", *_MAY_QUEUE, *_EXTEND_LEASE}
_READ_ONLY = {"locks/describe", "locks/check-run", "locks/watch", "elections/leader", "elections/observe"}
_ERRORS: dict[str, type[HoldfastError]] = {
    "INVALID_ARGUMENT": InvalidArgument,
    "UNAUTHENTICATED": Unauthenticated,
    "PERMISSION_DENIED": _errors.PermissionDenied,
    "NOT_FOUND": _errors.NotFound,
    "UNSUPPORTED": _errors.Unsupported,
    "UNAVAILABLE": Unavailable,
    "OVERLOADED": Unavailable,
}


@dataclass
class Request:
    """A request, which is the same for all of its attempts."""

    #: The path without `/v1/`.
    operation: str
    body: Mapping[str, object]
    #: For how long the server may delay its response on purpose.
    wait: float = 0.0
    #: Whether some attempt may have taken effect.
    may_have_arrived: bool = False
    #: The connection of a waiting attempt that a later one replaces. Closing it earlier would detach the waiter.
    parked: Connection | None = None

    @property
    def priority(self) -> Priority:
        if self.operation in _EXTEND_LEASE:
            return Priority.RENEWAL
        return Priority.WAIT if self.wait and self.operation in _MAY_QUEUE else Priority.CALL

    def is_answered_by(self, body: Mapping[str, object]) -> bool:
        """Returns False if a response names another request ID or another lock (C26)."""
        fields: Any = self.body.get("acquire", self.body)
        ids = fields.get("request_id"), body.get("request_id")
        names = fields.get("resource"), body.get("resource")
        if all(ids) and ids[0] != ids[1]:
            return False
        return not all(names) or names[0] == names[1] or escape_name(str(names[0])) == escape_name(str(names[1]))


class _ResendDue(Exception):
    """Ends the wait for the response to one attempt, without counting as a failure."""


class _OutOfDescriptors(Unavailable):
    """A failure of this process, which says nothing about the endpoint."""


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    #: The JSON object, which is empty if the body is anything else.
    body: Any
    #: When this attempt was sent.
    sent: float


def parse_object(text: str | bytes) -> Any:
    try:
        value = json.loads(text)
    except (ValueError, RecursionError):
        return {}
    return value if isinstance(value, dict) else {}


def read_error(status: int, problem: Mapping[str, Any], retry_after: str = "") -> HoldfastError:
    """Returns the exception for an error response."""
    code = str(problem.get("reason", "")).replace("FAILED_PRECONDITION", "UNSUPPORTED")
    message = str(problem.get("detail") or f"the response has the status {status}, and is not from Holdfast")
    if code not in _ERRORS:
        # A proxy that responds with 5xx may have forwarded the request. One that redirects or rejects it has not.
        fallback = "UNAVAILABLE" if 300 <= status < 500 else "UNKNOWN_OUTCOME"
        code = {401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED"}.get(status, fallback)
    if code == "INVALID_ARGUMENT" and problem.get("limit"):
        message += f" (allowed: {problem['limit']})"
    try:
        pause = min(parse_duration(str(problem.get("retry_after") or retry_after)), 3600.0)
    except ValueError:
        pause = 0.0
    return _ERRORS.get(code, UnknownOutcome)(message, code=code, field=str(problem.get("field", "")),
                                             limit=str(problem.get("limit", "")), retry_after=pause or None)


def expect_success(response: Response) -> Response:
    if response.status != 200 or not response.body:
        raise read_error(response.status, response.body, response.headers.get("Retry-After", ""))
    return response


def encode_body(body: Mapping[str, object]) -> bytes:
    try:
        encoded = json.dumps(body, ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode()
    except (TypeError, ValueError) as error:
        raise InvalidArgument(f"the request cannot be encoded: {error}", field="body", limit="JSON in UTF-8") from None
    if len(encoded) > MAX_BODY_BYTES:
        raise InvalidArgument(f"the request has {len(encoded)} bytes", field="body", limit=f"{MAX_BODY_BYTES} bytes")
    return encoded


class Transport:
    """The connections of one client in one process. All methods block the calling thread."""

    #: An endless wait consists of requests that each wait this long, or for the namespace's shorter `wait_max`.
    longest_wait = 24 * 3600.0

    def __init__(self, config: Config, runtime: Runtime) -> None:
        self.config = config
        self.runtime = runtime
        self.failover = Failover(config.endpoints)
        #: The last `Holdfast-Home` header.
        self.home: str | None = None

    def call(self, request: Request, cancel: Cancellation, deadline: float,
             attempt_timeout: float | None = None) -> Response:
        """Repeats an idempotent request until the service has decided it, or until `deadline`."""
        try:
            return self._repeat(request, cancel, deadline, attempt_timeout)
        finally:
            self._replace_parked(request, None)

    def _repeat(self, request: Request, cancel: Cancellation, deadline: float,
                attempt_timeout: float | None) -> Response:
        failures = 0
        while True:
            try:
                return self.attempt(request, cancel, deadline, attempt_timeout)
            except _ResendDue:
                failures = 0
            except HoldfastError as error:
                cancel._check()
                failures += 1
                if isinstance(error, _OutOfDescriptors):
                    self._replace_parked(request, None)  # Its response would go unread, and its descriptor is needed.
                pause = max(self.pause_after(failures), error.retry_after or 0)
                if isinstance(error, RETRYABLE) and now() + pause < deadline:
                    cancel.wait(pause)
                    continue
                if request.may_have_arrived and not isinstance(error, UnknownOutcome):
                    raise UnknownOutcome(f"an earlier attempt got no response; last error: {error}") from error
                raise

    def pause_after(self, failures: int) -> float:
        """Each endpoint gets one immediate attempt before the client backs off."""
        return backoff(failures - len(self.config.endpoints) + 1)

    def attempt(self, request: Request, cancel: Cancellation, deadline: float = math.inf,
                timeout: float | None = None) -> Response:
        """Sends a request to the current endpoint, and once more if it has rejected a token that is out of date."""
        tokens = self.config.tokens
        token = tokens.get() if tokens else ""
        try:
            return self.send(request, self.failover.current, expect_success, cancel, deadline, timeout)
        except Unauthenticated:
            if not tokens or tokens.get() == token:
                raise
        return self.send(request, self.failover.current, expect_success, cancel, deadline, timeout)

    def send(self, request: Request, endpoint: Endpoint, read: Callable[[Response], T], cancel: Cancellation,
             deadline: float = math.inf, timeout: float | None = None) -> T:
        """Transmits a request exactly once, and returns what `read` makes of the response."""
        pinned = bool(endpoint.path) and request.operation in _OBTAIN_OR_EXTEND_LEASE
        message = self._format_request(endpoint, f"/v1/{request.operation}", encode_body(request.body), pinned)
        had_arrived = request.may_have_arrived
        with self.track_attempt(request.operation, endpoint):
            written = False
            try:
                with self._connect(endpoint, cancel, request.priority, deadline, timeout, pinned=pinned,
                                   reuse=request.parked is None) as connection:
                    if request.operation in _MAY_QUEUE and len(self.config.endpoints) == 1 and not endpoint.path:
                        connection.on_silence = self._make_resender(request, connection, cancel, deadline)
                    elif request.wait:
                        connection.on_silence = self._make_probe(endpoint, cancel)
                    written = request.may_have_arrived = request.operation not in _READ_ONLY
                    sent = now()
                    connection.send(message)
                    connection.deadline = min(deadline, connection.deadline + request.wait)
                    head = connection.read_head()
                    connection.on_silence = cancel._check
                    body = parse_object(connection.read_body(head))
                    if not request.is_answered_by(body):
                        connection.is_suspect = True
                        raise ConnectionError("the response belongs to another request")
            except NETWORK_ERRORS as error:
                cancel._check()
                raise self._explain(endpoint, error, written) from error
            self._record_headers(endpoint, head.headers)
            try:
                return read(Response(head.status, head.headers, body, sent))
            except UnknownOutcome as error:
                if written:
                    raise
                raise Unavailable(str(error), field=error.field, limit=error.limit) from None
            except HoldfastError:
                request.may_have_arrived = had_arrived
                raise

    def read_events(self, endpoint: Endpoint, operation: str, query: str, cancel: Cancellation,
                    deadline: float) -> Generator[Event, None, None]:
        """Yields the events of one connection, and then raises the error that has ended it."""
        with contextlib.ExitStack() as stack:
            with self.track_attempt(operation, endpoint), self._translate_errors(endpoint, cancel):
                message = self._format_request(endpoint, f"/v1/{operation}?{query}")
                connection = stack.enter_context(self._connect(endpoint, cancel, Priority.WAIT, deadline, reuse=False))
                connection.send(message)
                response = connection.read_head()
                self._record_headers(endpoint, response.headers)
                if response.status != 200:
                    raise read_error(response.status, parse_object(connection.read_body(response)),
                                     response.headers.get("Retry-After", ""))
            parser = EventParser()
            try:
                with self._translate_errors(endpoint, cancel):
                    while piece := response.read1(1 << 16):
                        for event in parser.feed(piece):
                            if event.name == "problem":
                                raise read_error(500, parse_object(event.data))
                            yield event
                        connection.deadline = now() + MAX_SILENCE
                    raise ConnectionError("the stream has ended")
            except RETRYABLE as error:
                self._record_failure(endpoint, error)
                raise

    @contextlib.contextmanager
    def _translate_errors(self, endpoint: Endpoint, cancel: Cancellation) -> Iterator[None]:
        try:
            yield
        except HoldfastError:
            raise
        except NETWORK_ERRORS as error:
            cancel._check()
            raise self._explain(endpoint, error, written=False) from error

    def _explain(self, endpoint: Endpoint, error: Exception, written: bool) -> HoldfastError:
        """Returns the exception for a failed connection."""
        message = f"{endpoint}: {error}"
        if is_shortage(error) and not written:
            return _OutOfDescriptors(message)
        if endpoint in self.config.endpoints_without_port:
            message += (f" (the endpoint has no port, so {endpoint.port} was tried; to use another one, write it as in "
                        f"{endpoint._replace(port=443)})")
        return (UnknownOutcome if written else Unavailable)(message)

    def _format_request(self, endpoint: Endpoint, target: str, body: bytes | None = None,
                        pinned: bool = False) -> bytes:
        lines = [f"{'GET' if body is None else 'POST'} {target} HTTP/1.1",
                 f"Host: {'localhost' if endpoint.path else endpoint}"]
        if self.config.tokens:
            lines.append(f"Authorization: Bearer {self.config.tokens.get()}")
        if pinned:
            lines.append("Holdfast-Linger: 0")
        if body is not None:
            lines += ["Content-Type: application/json", f"Content-Length: {len(body)}"]
        return "\r\n".join([*lines, "", ""]).encode() + (body or b"")

    @contextlib.contextmanager
    def _connect(self, endpoint: Endpoint, cancel: Cancellation, priority: Priority, deadline: float = math.inf,
                 timeout: float | None = None, *, pinned: bool = False, reuse: bool = True) -> Iterator[Connection]:
        """Lends a connected connection for one attempt. `cancel` interrupts its operations."""
        cancel._check()
        pool = self.runtime.pool
        connection = pool.take(endpoint, pinned, reuse, priority)
        subscription = cancel._subscribe((lambda: None) if pinned else connection.interrupt)
        try:
            # The attempt's time begins only now, because `take` may have waited long for the GIL.
            connection.deadline = min(deadline, now() + (timeout or self.config.attempt_timeout))
            connection.on_silence = cancel._check
            if not connection.is_open:
                try:
                    with reserve().make_room(priority):
                        connection.connect(self.config.tls.get() if self.config.tls else None, cancel)
                    connection.uses_spare = not reserve().is_full
                except BaseException:
                    connection.close()
                    raise
            yield connection
        finally:
            if not cancel._unsubscribe(subscription) and not pinned:
                connection.close()
            pool.put_back(connection)

    @contextlib.contextmanager
    def track_attempt(self, operation: str, endpoint: Endpoint) -> Iterator[None]:
        """Reports the attempt that runs inside, and prepares the next one after a failure."""
        started = now()
        result = "CANCELLED"
        try:
            yield
            result = "OK"
        except _ResendDue:
            result = "SUPERSEDED"
            raise
        except HoldfastError as error:
            result = error.code
            logger.debug("%s at %s has failed: %s", operation, endpoint, error)
            if isinstance(error, RETRYABLE):
                self._record_failure(endpoint, error)
            elif isinstance(error, Unauthenticated) and self.config.tokens:
                self.config.tokens.refresh()
            raise
        finally:
            if self.config.on_attempt:
                call_hook(self.config.on_attempt, Attempt(operation, str(endpoint), result, now() - started))

    def _record_failure(self, endpoint: Endpoint, error: HoldfastError) -> None:
        """Moves later attempts to the next endpoint, and to a new connection in case this is a load balancer."""
        if isinstance(error, _OutOfDescriptors):
            return
        self.failover.record_failure(endpoint, now())
        if error.code != "OVERLOADED":
            self.runtime.for_each_pool(lambda pool: pool.retire(endpoint))

    def _record_headers(self, endpoint: Endpoint, headers: http.client.HTTPMessage) -> None:
        self.failover.record_response(endpoint, headers.get("Holdfast-Leader", ""), now())
        self.home = headers.get("Holdfast-Home", self.home)

    def _replace_parked(self, request: Request, connection: Connection | None) -> None:
        previous, request.parked = request.parked, connection
        if previous is not None:
            self.runtime.pool.put_back(previous)

    def _make_resender(self, request: Request, connection: Connection, cancel: Cancellation,
                       deadline: float) -> Callable[[], None]:
        """Returns a function that ends a long poll when it is time to send it again on a new connection."""
        due = now() + RESEND_INTERVAL

        def resend_when_due() -> None:
            cancel._check()
            if request.parked is not None and request.parked.check_ready():
                self._replace_parked(request, None)  # The present attempt has superseded it.
            if request.wait and due <= now() < deadline - RESEND_INTERVAL and reserve().has_room():
                self._replace_parked(request, self.runtime.pool.park(connection))
                raise _ResendDue

        return resend_when_due

    def _make_probe(self, endpoint: Endpoint, cancel: Cancellation) -> Callable[[], None]:
        """Returns a function that fails a long poll if its endpoint has stalled and there is another one."""
        started = now()

        def probe() -> None:
            cancel._check()
            silence = now() - max(started, self.failover.last_response(endpoint))
            if silence >= PROBE_INTERVAL and len(self.config.endpoints) > 1:
                try:
                    with self._connect(endpoint, cancel, Priority.CALL) as connection:
                        connection.send(self._format_request(endpoint, "/healthz"))
                        head = connection.read_head()
                        connection.read_body(head)
                    self._record_headers(endpoint, head.headers)
                except OSError as error:
                    if not is_shortage(error):
                        raise

        return probe
