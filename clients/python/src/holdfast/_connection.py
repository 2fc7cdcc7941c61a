"""HTTP connections whose reads have a deadline and can be cancelled."""

from __future__ import annotations

import contextlib
import http.client
import io
import os
import socket
import ssl
import threading
from typing import Any, Callable, cast

from ._cancellation import Cancellation
from ._endpoints import Endpoint
from ._time import MAX_SLEEP, now

# What a failed exchange can raise. A malformed response causes a ValueError.
NETWORK_ERRORS = (OSError, http.client.HTTPException, ValueError)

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
        #: Whether the endpoint has failed or this connection has carried a foreign response. It is not used again.
        self.is_suspect = False
        #: Whether its descriptor comes from the reserve, so that no waiter may occupy it.
        self.uses_spare = False
        #: The time at which connecting, writing and reading fail.
        self.deadline = 0.0
        #: This is called regularly while nothing arrives, and ends the read by raising an exception.
        self.on_silence: Callable[[], None] = lambda: None
        self._socket: socket.socket | None = None
        self._pid = os.getpid()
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
            left = self.deadline - now()
            self._socket.settimeout(max(0.0, min(left, interval)))
            try:
                return self._socket.recv(size)
            except (socket.timeout, BlockingIOError, ssl.SSLWantReadError) as error:
                if isinstance(error, socket.timeout) and error.errno is not None:
                    raise ConnectionError("the peer does not respond to TCP keepalives") from error
            # Only a read that began after the deadline shows that nothing has arrived during a pause (C23).
            if left <= 0:
                raise socket.timeout("timed out")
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
        if self._pid != os.getpid():  # A shutdown would also end the parent's connection.
            return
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
