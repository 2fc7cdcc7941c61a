"""HTTP connections whose reads have a deadline and can be cancelled, and the pool that keeps them."""

from __future__ import annotations

import contextlib
import http.client
import io
import socket
import ssl
import threading
from typing import Any, Callable, cast

from ._cancellation import Cancellation
from ._endpoints import Endpoint
from ._time import MAX_SLEEP, now

# What a failed exchange can raise. A malformed response causes a ValueError.
NETWORK_ERRORS = (OSError, http.client.HTTPException, ValueError)

MAX_IDLE_CONNECTIONS = 64
# The server closes idle connections after 60 s, which must not coincide with a request.
MAX_IDLE_TIME = 50.0
MAX_RESPONSE_BYTES = 4 << 20
# A pinned connection cannot be shut down to wake its reader, who therefore checks for cancellation this often.
PINNED_POLL_INTERVAL = 0.05

_TCP_OPTIONS = {"TCP_NODELAY": 1, "TCP_KEEPIDLE": 10, "TCP_KEEPALIVE": 10, "TCP_KEEPINTVL": 3, "TCP_KEEPCNT": 3}


class Connection:
    """One socket, which one thread uses at a time.

    A *pinned* connection carries leases to an agent, which releases them when the connection closes. It therefore
    stays open even if its request is abandoned (C17).
    """

    def __init__(self, endpoint: Endpoint, pinned: bool) -> None:
        self.endpoint = endpoint
        self.pinned = pinned
        self.idle_since = 0.0
        #: Whether a request has been written whose response has not been read completely.
        self.awaits_response = False
        #: Whether another connection to the endpoint has failed, so that this one is not used again.
        self.is_suspect = False
        #: The time at which connecting, writing and reading fail.
        self.deadline = 0.0
        #: This is called regularly while nothing arrives, and ends the read by raising an exception.
        self.on_silence: Callable[[], None] = lambda: None
        self._socket: socket.socket | None = None
        # This keeps `interrupt` away from a descriptor that has been closed and reused.
        self._mutex = threading.RLock()
        # A pinned connection keeps what it has received of a response, so that it can parse it again later.
        self._received = bytearray()
        self._position = 0

    @property
    def is_open(self) -> bool:
        return self._socket is not None

    def connect(self, tls: ssl.SSLContext | None, cancel: Cancellation) -> None:
        if self.endpoint.path:
            self._connect_to(socket.AF_UNIX, self.endpoint.path, self._time_left(), cancel)
            return
        addresses = socket.getaddrinfo(self.endpoint.host, self.endpoint.port, type=socket.SOCK_STREAM)
        while True:
            family, _, _, _, address = addresses.pop(0)
            try:
                plain = self._connect_to(family, address, self._time_left() / (len(addresses) + 1), cancel)
                break
            except OSError:
                self.close()
                if not addresses:
                    raise
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in _TCP_OPTIONS.items():
            with contextlib.suppress(AttributeError, OSError):  # Each system has only some of them.
                plain.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
        if tls is not None:
            self._socket = tls.wrap_socket(plain, server_hostname=self.endpoint.host, do_handshake_on_connect=False)
            cancel._check()
            self._socket.settimeout(self._time_left())
            try:
                self._socket.do_handshake()
            except ssl.SSLError as error:
                if error.reason == "WRONG_VERSION_NUMBER":
                    raise ConnectionError("the client uses TLS, but the server does not") from error
                raise

    def _connect_to(self, family: int, address: Any, timeout: float, cancel: Cancellation) -> socket.socket:
        self._socket = socket.socket(family, socket.SOCK_STREAM)
        cancel._check()
        self._socket.settimeout(timeout)
        self._socket.connect(address)
        return self._socket

    def send(self, request: bytes) -> None:
        assert self._socket is not None
        self._socket.settimeout(self._time_left())
        self._received.clear()
        self.awaits_response = True
        self._socket.sendall(request)

    def read_head(self) -> http.client.HTTPResponse:
        self._position = 0
        response = http.client.HTTPResponse(cast(socket.socket, _Reader(self)))
        response.begin()
        return response

    def read_body(self, response: http.client.HTTPResponse) -> bytes:
        body = response.read(min(response.length or MAX_RESPONSE_BYTES, MAX_RESPONSE_BYTES))
        if response.length or response.read(1):
            raise http.client.HTTPException("the response is incomplete or too long")
        self.awaits_response = False
        if response.will_close:
            self.close()
        return body

    def receive(self, size: int) -> bytes:
        """Returns at most `size` bytes, or none at the end of the connection."""
        if not self.pinned:
            return self._receive(size, MAX_SLEEP)
        if self._position == len(self._received):
            self._received += self._receive(size, PINNED_POLL_INTERVAL)
        data = bytes(self._received[self._position:self._position + size])
        self._position += len(data)
        return data

    def _receive(self, size: int, interval: float) -> bytes:
        while self._socket is not None:
            self._socket.settimeout(max(0.0, min(self.deadline - now(), interval)))
            try:
                return self._socket.recv(size)
            except (socket.timeout, BlockingIOError, ssl.SSLWantReadError) as error:
                if isinstance(error, socket.timeout) and error.errno is not None:
                    raise ConnectionError("the peer does not respond to TCP keepalives") from error
            self._time_left()
            self.on_silence()
        return b""

    def _time_left(self) -> float:
        left = self.deadline - now()
        if left <= 0:
            raise socket.timeout("timed out")
        return left

    def check_ready(self) -> bool:
        """Returns without waiting whether a request can be sent, and closes the socket if the peer has done so."""
        self.deadline = 0.0
        try:
            if self.awaits_response:
                self.read_body(self.read_head())  # This discards the response to an abandoned request.
            self._receive(1, 0)
        except socket.timeout:
            return not self.awaits_response
        except NETWORK_ERRORS:
            pass
        self.close()
        return False

    def detach(self) -> Connection:
        """Moves the socket to a new object, which the caller must close."""
        other = Connection(self.endpoint, self.pinned)
        other.awaits_response = self.awaits_response
        with self._mutex:
            other._socket, self._socket = self._socket, None
        return other

    def interrupt(self) -> None:
        """Wakes the thread that is blocked on this connection, which cannot be used afterwards."""
        with self._mutex, contextlib.suppress(OSError):
            if self._socket is not None:
                # The method of SSLSocket would also discard the TLS state, which the other thread is using.
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)

    def close(self) -> None:
        """Closes the descriptor without a shutdown, so that a forked child does not disturb its parent."""
        with self._mutex:
            closing, self._socket = self._socket, None
            if closing is not None:
                closing.close()

    def close_after_fork(self) -> None:
        self._mutex = threading.RLock()  # Its owner may be a thread that exists only in the parent.
        self.close()


class _Reader(io.RawIOBase):
    """Stands in for the socket from which `http.client` reads a response."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def makefile(self, mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def close(self) -> None:
        """Stays open, because the garbage collector may close this before a response that still flushes it."""

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        data = self._connection.receive(len(buffer))
        buffer[:len(data)] = data
        return len(data)


class Pool:
    """Keeps idle connections. It never makes a caller wait, so a long poll cannot delay a renewal."""

    def __init__(self) -> None:
        # The garbage collector can end a stream, and so put a connection back, while this is held.
        self._mutex = threading.RLock()
        self._idle: dict[tuple[Endpoint, bool], list[Connection]] = {}
        self._in_use: set[Connection] = set()
        self._closed = False

    def take(self, endpoint: Endpoint, pinned: bool, reuse: bool = True) -> Connection:
        """Returns a live connection, or a new one that is not connected yet. Pass it to `put_back` afterwards."""
        busy = []
        while connection := self._pop(endpoint, pinned) if reuse else None:
            if (pinned or now() - connection.idle_since < MAX_IDLE_TIME) and connection.check_ready():
                break
            if not pinned:
                connection.close()
            busy.append(connection)
        for other in busy:
            self.put_back(other)
        connection = connection or Connection(endpoint, pinned)
        self._in_use.add(connection)
        return connection

    def _pop(self, endpoint: Endpoint, pinned: bool) -> Connection | None:
        with self._mutex:
            idle = self._idle.get((endpoint, pinned))
            if not idle:
                return None
            self._in_use.add(idle[-1])
            return idle.pop()

    def put_back(self, connection: Connection) -> None:
        connection.idle_since = now()
        connection.on_silence = lambda: None
        with self._mutex:
            idle = self._idle.setdefault((connection.endpoint, connection.pinned), [])
            keep = connection.pinned or (not connection.awaits_response and len(idle) < MAX_IDLE_CONNECTIONS)
            if keep and connection.is_open and not connection.is_suspect and not self._closed:
                idle.insert(0 if connection.awaits_response else len(idle), connection)
            else:
                connection.close()
            self._in_use.discard(connection)

    def park(self, connection: Connection) -> Connection:
        """Keeps the socket of a connection open after its use. Pass the result to `put_back` to close it."""
        with self._mutex:
            parked = connection.detach()
            parked.is_suspect = True
            self._in_use.add(parked)
        return parked

    def retire(self, endpoint: Endpoint) -> None:
        """Stops using the present connections to a TCP endpoint, which may all lead to the same failed node."""
        if endpoint.path:
            return
        with self._mutex:
            for connection in self._in_use.copy():
                connection.is_suspect |= connection.endpoint == endpoint
            for connection in self._idle.pop((endpoint, False), []):
                connection.close()

    def close(self) -> None:
        """Closes the idle connections now, and the others when they are put back."""
        with self._mutex:
            self._closed = True
            for idle in self._idle.values():
                while idle:
                    idle.pop().close()

    def close_after_fork(self) -> None:
        self._mutex = threading.RLock()
        for connections in (self._in_use, *self._idle.values()):
            for connection in connections:
                connection.close_after_fork()
        self.close()
