"""Makes a program under test run out of descriptors or disk space."""

import contextlib
import os
import resource
import select
import socket
import subprocess
import unittest
from typing import Any, Iterator

from lib import harness

LIMIT = 128
# This is the client's half of the HTTP/2 handshake: the preface and an empty SETTINGS frame.
HTTP2_HELLO = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])
# These are the head of a POST without its body. If no credentials are required, such a connection is not evicted.
BUSY_HTTP1 = b"POST / HTTP/1.1\r\nContent-Length: 1\r\n\r\n"
BUSY_HTTP2 = HTTP2_HELLO + bytes([0, 0, 3, 1, 4, 0, 0, 0, 1, 0x83, 0x86, 0x84])


def limit_descriptors(process: subprocess.Popen[Any], limit: int = LIMIT) -> None:
    resource.prlimit(process.pid, resource.RLIMIT_NOFILE, (limit, LIMIT))


def connect(case: unittest.TestCase, address: str, first_bytes: bytes = b"") -> socket.socket:
    """`address` is HOST:PORT or the path of a Unix socket."""
    if address.startswith("/"):
        connection = case.enterContext(socket.socket(socket.AF_UNIX))
        connection.connect(address)
    else:
        host, _, port = address.rpartition(":")
        connection = case.enterContext(socket.create_connection((host.strip("[]"), int(port))))
    connection.settimeout(harness.DEADLINE)
    with contextlib.suppress(ConnectionError):  # It may have been refused already.
        connection.sendall(first_bytes)
    return connection


@contextlib.contextmanager
def flood(case: unittest.TestCase, address: str, first_bytes: bytes = b"") -> Iterator[socket.socket]:
    """Holds more connections than LIMIT allows. Yields the last of the more than 20 that the program has closed."""
    connections = {each.fileno(): each for each in (connect(case, address, first_bytes) for _ in range(LIMIT + 20))}
    hang_ups = select.poll()
    for descriptor in connections:
        hang_ups.register(descriptor, select.POLLRDHUP)
    harness.wait_until(lambda: len(hang_ups.poll(0)) > 20, "connections are refused")
    yield connections[hang_ups.poll(0)[-1][0]]
    for connection in connections.values():
        connection.close()


def read_until_closed(connection: socket.socket) -> bytes:
    received = b""
    with contextlib.suppress(ConnectionResetError):
        while piece := connection.recv(65536):
            received += piece
    return received


def first_reply(case: unittest.TestCase, address: str, request: bytes) -> bytes:
    """Sends the request on a new connection. Returns the first bytes received, or none if the connection is closed."""
    with connect(case, address, request) as connection, contextlib.suppress(ConnectionResetError):
        return connection.recv(4096)
    return b""


def send_without_reading(connection: socket.socket, command: bytes) -> None:
    """Repeats the command until the other side has stopped reading."""
    connection.settimeout(1)
    with contextlib.suppress(TimeoutError, ConnectionError):
        while True:
            connection.sendall(command * 1000)
    connection.settimeout(harness.DEADLINE)


def sample(scrape: str, series: str) -> float:
    """Returns the sum of the samples that begin with `series`. There must be at least one."""
    values = [float(line.split()[-1]) for line in scrape.splitlines() if line.startswith(series)]
    assert values, f"{series} is not in\n{scrape}"
    return sum(values)


def small_disk(case: harness.TestCase, size: str = "2m") -> str:
    """Mounts a file system for the rest of the test, and returns its path."""
    disk = case.path("disk")
    os.mkdir(disk)
    case.enterContext(harness.mounted(disk, "-t", "tmpfs", "-o", f"size={size}", "none"))
    return disk


@contextlib.contextmanager
def full(disk: str) -> Iterator[None]:
    filler = os.path.join(disk, "filler")
    with open(filler, "wb", buffering=0) as file, contextlib.suppress(OSError):
        while file.write(bytes(4096)):
            pass
    yield
    os.remove(filler)
