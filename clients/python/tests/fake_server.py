"""An in-process HTTP server that grants everything, unless a test scripts other responses."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import functools
import json
import logging
import os
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from http.client import parse_headers
from typing import Any, BinaryIO, Callable
from unittest import mock

import holdfast
import holdfast.testing

DEADLINE = 30.0
Json = dict[str, Any]


def wait_until(condition: Callable[[], object], what: str) -> None:
    end = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < end, f"timed out waiting for {what}"
        threading.Event().wait(0.005)


def in_event_loop(test: Callable[[Any], Any]) -> Callable[[Any], None]:
    return functools.wraps(test)(lambda self: asyncio.run(test(self)))


@dataclass
class Received:
    operation: str
    body: Json
    headers: dict[str, str]
    #: The number of the connection that carried the request.
    connection: int


@dataclass
class Reply:
    body: Json | bytes | None = None
    status: int = 200
    headers: dict[str, str] = field(default_factory=dict)
    #: The response is held back until this is set.
    gate: threading.Event | None = None
    #: Whether the connection is closed instead of a response.
    drop: bool = False


def problem(status: int, reason: str, **members: str) -> Reply:
    return Reply({"reason": reason, "detail": reason.lower(), **members}, status)


def refusal(code: str) -> Reply:
    return Reply({"refused": {"code": code, "holder": {"owner": "rival", "fencing_token": "7"}, "retry_after": "2s"}})


def events(*items: tuple[str, Json, int]) -> Reply:
    """Returns a stream that ends after these events. Each has a name, data, and an ID or 0."""
    return Reply("".join(f"event: {name}\ndata: {json.dumps(data)}\n" + (f"id: {id}\n\n" if id else "\n")
                         for name, data, id in items).encode(), headers={"Content-Type": "text/event-stream"})


class FakeServer:
    def __init__(self, path: str = "", tls: ssl.SSLContext | None = None) -> None:
        self._tls = tls
        self._listener = socket.socket(socket.AF_UNIX if path else socket.AF_INET)
        self._listener.bind(path or ("127.0.0.1", 0))
        self._listener.listen(256)
        self.address = f"unix:{path}" if path else f"127.0.0.1:{self._listener.getsockname()[1]}"
        self.received: list[Received] = []
        self.connections: list[socket.socket] = []
        #: The numbers of the connections that have ended.
        self.ended: set[int] = set()
        self.revocations = 0
        self.provisional = False
        self._scripts: dict[str, collections.deque[Reply]] = collections.defaultdict(collections.deque)
        self._gates: list[threading.Event] = []
        self._handshake_gates: dict[int, threading.Event] = {}
        threading.Thread(target=self._accept, daemon=True).start()

    def script(self, operation: str, *replies: Reply) -> None:
        self._scripts[operation].extend(replies)

    def hold_back(self, operation: str, count: int = 1, body: Json | None = None) -> threading.Event:
        """Delays the next responses until the returned event is set."""
        self._gates.append(threading.Event())
        self.script(operation, *[Reply(body, gate=self._gates[-1])] * count)
        return self._gates[-1]

    def hold_back_handshake(self, number: int) -> threading.Event:
        """Delays the TLS handshake of the connection with this number until the returned event is set."""
        self._gates.append(self._handshake_gates.setdefault(number, threading.Event()))
        return self._gates[-1]

    def requests(self, operation: str) -> list[Received]:
        return [request for request in self.received if request.operation == operation]

    def wait_for(self, operation: str, count: int = 1) -> list[Received]:
        wait_until(lambda: len(self.requests(operation)) >= count, f"{count} of {operation}")
        return self.requests(operation)

    def disconnect(self) -> None:
        for connection in self.connections:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(connection, socket.SHUT_RDWR)  # This leaves the TLS state to its thread.

    def close(self) -> None:
        for gate in self._gates:
            gate.set()
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self.disconnect()
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                self.connections.append(self._listener.accept()[0])
                threading.Thread(target=self._serve, args=(len(self.connections) - 1,), daemon=True).start()

    def _serve(self, number: int) -> None:
        if self._tls is not None:
            if number in self._handshake_gates:
                self._handshake_gates[number].wait()
            try:
                self.connections[number] = self._tls.wrap_socket(self.connections[number], server_side=True)
            except OSError:
                self.ended.add(number)
                return
        with self.connections[number] as connection, connection.makefile("rb") as file, contextlib.suppress(OSError):
            while request := self._read(file, number):
                script = self._scripts[request.operation]
                reply = script.popleft() if script else Reply()
                self.received.append(request)
                if reply.gate is not None:
                    reply.gate.wait()
                if reply.drop:
                    break
                body = self._default_body(request) if reply.body is None else reply.body
                content = body if isinstance(body, bytes) else json.dumps(body).encode()
                headers = {"Content-Length": str(len(content)), **reply.headers}
                head = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
                connection.sendall(f"HTTP/1.1 {reply.status} -\r\n{head}\r\n".encode() + content)
        self.ended.add(number)

    @staticmethod
    def _read(file: BinaryIO, number: int) -> Received | None:
        line = file.readline().decode()
        if not line:
            return None
        path, _, query = line.split()[1].partition("?")
        headers = dict(parse_headers(file))  # type: ignore[arg-type]
        content = file.read(int(headers.get("Content-Length", 0)))
        body = json.loads(content) if content else dict(urllib.parse.parse_qsl(query))
        return Received(path.removeprefix("/v1/"), body, headers, number)

    def _default_body(self, request: Received) -> Json:
        if request.operation == "allow":
            return {"allowed": True}
        fields = request.body.get("acquire", request.body)
        # Each ID ends with the TTL of its lease, so that the server needs no state.
        ttl = fields.get("ttl") or fields.get("lease_id", fields.get("session_id", "30s")).rpartition(" ")[2]
        times, secret = {"ttl": ttl, "remaining": ttl}, f"secret {fields.get('resource')} {ttl}"
        if request.operation == "locks/acquire-shared":
            return {"resource": fields["resource"], "name": fields["resource"],
                    "granted": {"lease_id": secret, "fencing_token": "42", "fence": "40@" + fields["resource"],
                                "shared": {"generation": "40"}, **times}}
        if request.operation in ("locks/acquire", "elections/campaign"):
            return {"resource": fields["resource"], "name": fields["resource"], "from_a_newer_server": 1,
                    "granted": {"lease_id": secret, "fencing_token": "42", "fence": "42@" + fields["resource"],
                                "provisional": self.provisional, **times}}
        return {"opened": {"session_id": secret, "session_fp": "fp", **times}, "renewed": times, "remaining": ttl,
                "alive": True, "revocations": str(self.revocations), "released": True, "closed": True,
                "proclaimed": True, "outcome": "WAITER_REMOVED", "state": "FREE", "queue_length": 0, "vacant": True,
                "due": {"key": "k", "remember": "60s"}, "recorded": True}


class TestCase(unittest.TestCase):
    """Provides a server, a clean environment, and a clock that the test can move forward."""

    def setUp(self) -> None:
        self.skipped_time = 0.0
        environment = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST_")}
        patches: list[Any] = [mock.patch("holdfast._time._read_clock", lambda: time.monotonic() + self.skipped_time),
                              mock.patch.dict(os.environ, environment, clear=True),
                              mock.patch.object(logging.getLogger("holdfast"), "propagate", False)]
        for patch in patches:
            patch.start()
            self.addCleanup(patch.stop)
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        self.server = self.start_server()

    def start_server(self, path: str = "", tls: ssl.SSLContext | None = None) -> FakeServer:
        server = FakeServer(path, tls)
        self.addCleanup(server.close)
        return server

    def dead_address(self) -> str:
        """Returns an address that refuses connections, and that stays reserved during the test."""
        reserved = socket.socket()
        self.addCleanup(reserved.close)
        reserved.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{reserved.getsockname()[1]}"

    def client(self, endpoints: str | list[str] | None = None, **options: Any) -> holdfast.Client:
        options.setdefault("endpoint_order", "listed")
        client = holdfast.Client(endpoints or self.server.address, **options)
        self.addCleanup(client.close)
        return client

    def memory_service(self) -> holdfast.testing.MemoryService:
        service = holdfast.testing.MemoryService()
        self.addCleanup(service.close)
        return service

    def record_warnings(self) -> list[str]:
        """Returns the list to which the library's warnings are added."""
        messages: list[str] = []
        handler = mock.Mock(level=logging.WARNING, handle=lambda record: messages.append(record.getMessage()))
        logging.getLogger("holdfast").addHandler(handler)
        self.addCleanup(logging.getLogger("holdfast").removeHandler, handler)
        return messages

    def skip_time(self, seconds: float) -> None:
        """Moves the library's clock without waking any timer, as a suspension of the machine does."""
        self.skipped_time += seconds

    def stop_clock(self) -> None:
        """Lets only the test move the clock, so that a busy machine cannot cause a timeout."""
        clock = mock.patch("holdfast._time._read_clock", lambda: self.skipped_time)
        clock.start()
        self.addCleanup(clock.stop)
        self.threads = ThreadPoolExecutor(32)
        self.addCleanup(self.threads.shutdown)
        self.addCleanup(self.skip_time, 1000)


class TlsTestCase(TestCase):
    """Provides a server with TLS, and a clock that stands still."""

    certificate: str
    context: ssl.SSLContext

    @classmethod
    def setUpClass(cls) -> None:
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.certificate, key = f"{folder.name}/cert.pem", f"{folder.name}/key.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out",
                        cls.certificate], check=True, capture_output=True)
        cls.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        cls.context.load_cert_chain(cls.certificate, key)

    def setUp(self) -> None:
        super().setUp()
        self.server = self.start_server(tls=self.context)
        self.stop_clock()
