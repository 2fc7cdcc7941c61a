"""Provides the RESP client of all tests. It implements versions 2 and 3 itself, so that tests see every byte."""

import io
import socket
import ssl
from typing import Any, BinaryIO

from lib import harness


def command(*words: object) -> bytes:
    parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%b\r\n" % (len(part), part) for part in parts)


def read_frame(file: BinaryIO) -> tuple[str, Any]:
    """Returns the type character of the next value and its content: bytes, a list of frames, or None for a null. Raises
    EOFError if the input ends first."""
    line = file.readline()
    if not line.endswith(b"\r\n"):
        raise EOFError
    kind, text = chr(line[0]), line[1:-2]
    if kind in "+-:":
        return kind, text
    if kind == "_" or text == b"-1":
        return kind, None
    if kind in "$=":
        data = file.read(int(text) + 2)
        if len(data) < int(text) + 2:
            raise EOFError
        return kind, data[:-2]
    return kind, [read_frame(file) for _ in range(int(text) * (2 if kind == "%" else 1))]


def parse(data: bytes, at: int = 0) -> tuple[Any, int]:
    """Returns the value at offset `at`, as bytes or lists, and the offset of its end. It is for callers that read the
    socket themselves. Raises IndexError if the value is incomplete, and ValueError if it is an error reply."""
    def value_of(kind: str, content: Any) -> Any:
        if kind == "-":
            raise ValueError(content)
        return [value_of(*item) for item in content] if isinstance(content, list) else content

    file = io.BytesIO(data)
    file.seek(at)
    try:
        return value_of(*read_frame(file)), file.tell()
    except EOFError:
        raise IndexError from None


class Resp:
    """One connection to HOST:PORT or unix:PATH. Strings are returned as str, and errors as Exception."""

    def __init__(self, address: str, version: int = 2, source: str = "", tls: ssl.SSLContext | None = None) -> None:
        if address.startswith("unix:"):
            self.socket = socket.socket(socket.AF_UNIX)
            self.socket.settimeout(harness.DEADLINE)
            self.socket.connect(address.removeprefix("unix:"))
        else:
            host, port = address.rsplit(":", 1)
            self.socket = socket.create_connection((host, int(port)), harness.DEADLINE, (source, 0) if source else None)
            if tls is not None:
                self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.file = self.socket.makefile("rb")
        self.pushes: list[Any] = []
        if version == 3:
            self.call("HELLO", "3")

    def send(self, *words: object) -> None:
        self.raw(command(*words))

    def raw(self, data: bytes) -> None:
        self.socket.sendall(data)

    def call(self, *words: object) -> Any:
        self.send(*words)
        return self.reply()

    def outcome(self, *words: object) -> dict[str, Any]:
        """Sends a Holdfast command and returns the reply as a dictionary, in either protocol version."""
        reply = self.call(*words)
        return reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2]))

    def reply(self) -> Any:
        """Returns the next value that is not a push. Pushes are kept for push()."""
        while True:
            kind, value = self.read()
            if kind != ">":
                return value
            self.pushes.append(value)

    def push(self) -> Any:
        while not self.pushes:
            kind, value = self.read()
            assert kind == ">", value
            self.pushes.append(value)
        return self.pushes.pop(0)

    def read(self) -> tuple[str, Any]:
        kind, content = read_frame(self.file)
        return kind, self.value_of(kind, content)

    def value_of(self, kind: str, content: Any) -> Any:
        if isinstance(content, list):
            values = [self.value_of(*item) for item in content]
            return dict(zip(values[::2], values[1::2])) if kind == "%" else values
        if content is None:
            return None
        return int(content) if kind == ":" else Exception(content.decode()) if kind == "-" else content.decode()

    def close(self) -> None:
        self.file.close()
        self.socket.close()
