"""Follows a stream of server-sent events across connections (C16)."""

from __future__ import annotations

import collections
import contextlib
import math
import threading
import urllib.parse
from collections.abc import Generator, Iterator
from typing import Generic, TypeVar

from ._cancellation import Cancellation
from ._core import Core
from ._cursors import Cursor
from ._endpoints import Endpoint, check_cleartext_token, parse_endpoints
from ._errors import Cancelled, ClientClosed, HoldfastError, InvalidArgument, Unauthenticated, Unavailable
from ._hooks import logger
from ._retry_here import RetryHere
from ._sse import Event
from ._steps import Step, run_blocking, sleep
from ._time import backoff, now
from ._transport import RETRYABLE

T = TypeVar("T")

MAX_QUERY_BYTES = 4096


class Stream(Generic[T]):
    """An endless iterator that reconnects by itself. It ends when it or its client is closed."""

    def __init__(self, core: Core, operation: str, query: dict[str, str], cursor: Cursor[T]) -> None:
        self._core = core
        self._operation = operation
        self._query = {"namespace": core.config.namespace, **query}
        self._cursor = cursor
        self._closed = Cancellation()
        self._reading = threading.Lock()
        self._items: collections.deque[T] = collections.deque()
        self._events: Generator[Event | Step, None, None] | None = None
        self._failures = 0
        #: The endpoint in another region to which the service has sent the stream.
        self._home: Endpoint | None = None

    def __iter__(self) -> Iterator[T]:
        return self

    def __next__(self) -> T:
        self._check_process()
        if not run_blocking(self._fill()):
            raise StopIteration
        return self._items.popleft()

    def close(self) -> None:
        """Ends the iteration. Any thread may call it."""
        if self._core.inherited:
            return
        self._closed.cancel()
        if self._reading.acquire(blocking=False):  # Otherwise, the reader disconnects when it wakes up.
            try:
                self._disconnect()
            finally:
                self._reading.release()

    def __enter__(self) -> Stream[T]:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _check_process(self) -> None:
        if self._core.inherited:
            raise ClientClosed("the stream belongs to the parent process")

    async def _fill(self) -> bool:
        """Returns True when there is an item, or False when the stream has been closed."""
        try:
            while not self._items:
                await self._read(math.inf)
            self._closed._check()
        except Cancelled:
            return False
        return True

    async def _open(self, cancel: Cancellation | None) -> Stream[T]:
        """Returns once the first event has arrived. From then on, the stream misses nothing."""
        subscription = cancel._forward_to(self._closed) if cancel else None
        try:
            await self._read(now() + self._core.config.timeout)
        finally:
            if cancel:
                cancel._unsubscribe(subscription)
        return self

    async def _read(self, deadline: float) -> None:
        """Processes one event, and reconnects as often as that takes."""
        with self._reading:
            retried_token, retry_here = False, RetryHere(lambda: deadline)
            while True:
                try:
                    self._events = self._events or self._connect(deadline, retry_here)
                    while isinstance(event := next(self._events), Step):
                        await event
                    self._items += self._cursor.accept(event)
                    self._failures = 0
                    self._closed._check()
                    return
                except Unauthenticated:
                    self._disconnect()
                    if retried_token or not self._core.config.tokens:
                        raise
                    retried_token = True
                except RETRYABLE as error:
                    self._disconnect()
                    pause = retry_here.pause() if retry_here.stays else self._plan_reconnection(error)
                    if now() + pause >= deadline:
                        raise Unavailable(str(error), field=error.field, limit=error.limit) from error
                    logger.info("reconnecting %s: %s", self._operation, error)
                    with self._core.follow(self._closed) as cancel:
                        await sleep(pause, cancel)
                except BaseException:
                    self._disconnect()
                    raise

    def _disconnect(self) -> None:
        events, self._events = self._events, None
        if events is not None:
            events.close()

    def _plan_reconnection(self, error: HoldfastError) -> float:
        """Chooses the next endpoint, and returns the pause before it is tried."""
        was_redirected, self._home = self._home is not None, None
        self._failures += 1
        if error.field == "endpoints":
            with contextlib.suppress(InvalidArgument):
                homes = [endpoint for endpoint in parse_endpoints(error.limit).addresses if not endpoint.path]
                self._home = homes[self._failures // 2 % len(homes)] if homes else None
        # A region that has not learned of a move yet sends the stream back, which must not become a busy loop.
        if self._home is not None and not was_redirected:
            return 0.0
        pause = backoff(self._failures) if was_redirected else self._core.transport.pause_after(self._failures)
        return max(pause, error.retry_after or 0)

    def _connect(self, deadline: float, retry_here: RetryHere) -> Generator[Event | Step, None, None]:
        try:
            query = urllib.parse.urlencode({**self._query, **self._cursor.reconnect()}, quote_via=urllib.parse.quote)
        except UnicodeError:
            raise InvalidArgument("the name is not valid text", field="name", limit="a string of UTF-8") from None
        if len(query) > MAX_QUERY_BYTES:
            raise InvalidArgument("the name is too long", field="name", limit="1,024 bytes")
        endpoint = self._home or self._core.transport.failover.current
        if self._core.transport.config.keeps_token_local:
            check_cleartext_token(endpoint)
        return _read_events(self._core, endpoint, self._operation, query, self._closed, deadline, retry_here)


def _read_events(core: Core, endpoint: Endpoint, operation: str, query: str, closed: Cancellation,
                 deadline: float, retry_here: RetryHere) -> Generator[Event | Step, None, None]:
    """This is no method, because a stream that the application drops must close its connection at once."""
    with core.follow(closed) as cancel:
        yield from core.transport.read_events(endpoint, operation, query, cancel, deadline, retry_here)
