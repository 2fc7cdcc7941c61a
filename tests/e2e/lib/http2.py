"""An HTTP/2 client that sends exactly the frames that a test asks for, and never reconnects."""

import collections
import contextlib
import dataclasses
import json
import ssl
import struct

from lib import rpc_classes  # noqa: F401 (hpack is a package of Debian too.)
from lib import shortages

import hpack

DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, _, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = range(10)
END_STREAM, ACK, END_HEADERS = 1, 1, 4
NO_ERROR, PROTOCOL_ERROR, REFUSED_STREAM, CANCEL, ENHANCE_YOUR_CALM = 0, 1, 7, 8, 11
MAX_CONCURRENT_STREAMS, INITIAL_WINDOW_SIZE = 3, 4
FRAME_BYTES, DEFAULT_WINDOW, LARGE_WINDOW = 16384, 65535, 1 << 30
GRPC = {"content-type": "application/grpc", "te": "trailers"}
HEALTH = "/grpc.health.v1.Health/Check"


def frame(kind, flags, stream, body=b""):
    return len(body).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + body


def prefixed(message, flag=0):
    """`message` is a protobuf message, or its bytes."""
    data = message if isinstance(message, bytes) else message.SerializeToString()
    return struct.pack(">BI", flag, len(data)) + data


@dataclasses.dataclass
class Stream:
    id: int
    blocks: list = dataclasses.field(default_factory=list)  # Each block of header fields, as a dict.
    body: bytes = b""
    ended: bool = False
    reset: int | None = None

    @property
    def is_over(self):
        return self.ended or self.reset is not None

    @property
    def fields(self):
        return {name: value for block in self.blocks for name, value in block.items()}

    @property
    def status(self):
        return int(self.fields[":status"])

    @property
    def code(self):
        return int(self.fields["grpc-status"])

    @property
    def json(self):
        return json.loads(self.body)

    @property
    def messages(self):
        found, at = [], 0
        while (end := at + 5 + int.from_bytes(self.body[at + 1:at + 5], "big")) <= len(self.body):
            found.append(self.body[at + 5:end])
            at = end
        return found


class Connection:
    """`window` is what the server may send on each stream. `tls` is an SSLContext, or the file of a CA."""

    def __init__(self, case, address, tls=None, window=LARGE_WINDOW):
        self.socket = shortages.connect(case, address)
        if tls:
            context = ssl.create_default_context(cafile=tls) if isinstance(tls, str) else tls
            context.set_alpn_protocols(["h2", "http/1.1"])
            self.socket = case.enterContext(context.wrap_socket(self.socket, server_hostname="127.0.0.1"))
        self.received = case.enterContext(self.socket.makefile("rb"))
        self.encoder, self.decoder = hpack.Encoder(), hpack.Decoder()
        self.streams, self.settings, self.goaways = {}, {}, []
        self.credit = collections.Counter()  # Window updates less the bytes sent, by stream.
        self.pings, self.pongs, self.answers_pings, self.is_closed = 0, 0, True, False
        self.send(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
                  frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, window)))
        self.grant(0, LARGE_WINDOW)
        self.until(lambda: self.settings)

    def send(self, *frames):
        with contextlib.suppress(ConnectionError, ssl.SSLError):  # What the server has sent can still be read.
            self.socket.sendall(b"".join(frames))

    def close(self):
        self.received.close()
        self.socket.close()

    def grant(self, stream_id, count):
        self.send(frame(WINDOW_UPDATE, 0, stream_id, struct.pack(">I", count)))

    def cancel(self, stream, code=CANCEL):
        self.send(frame(RST_STREAM, 0, stream.id, struct.pack(">I", code)))

    def ping(self):
        """Returns when the server has read all earlier frames."""
        before = self.pongs
        self.send(frame(PING, 0, 0, bytes(8)))
        self.until(lambda: self.pongs > before)

    def open(self, method, path, headers=None, end=False):
        """A value of None leaves a field out, and a list repeats it."""
        fields = {":method": method, ":scheme": "http", ":path": path, ":authority": "localhost", **(headers or {})}
        block = self.encoder.encode([(name, each) for name, value in fields.items() if value is not None
                                     for each in (value if isinstance(value, list) else [value])], huffman=False)
        stream = Stream(2 * len(self.streams) + 1)
        self.streams[stream.id] = stream
        for at in range(0, len(block), FRAME_BYTES):
            flags = END_HEADERS * (at + FRAME_BYTES >= len(block)) | END_STREAM * (end and at == 0)
            self.send(frame(CONTINUATION if at else HEADERS, flags, stream.id, block[at:at + FRAME_BYTES]))
        return stream

    def room(self, stream):
        return min(DEFAULT_WINDOW + self.credit[0],
                   self.settings.get(INITIAL_WINDOW_SIZE, DEFAULT_WINDOW) + self.credit[stream.id])

    def write(self, stream, data, end=False):
        """Obeys flow control, and gives up when the response has ended."""
        data = memoryview(data)
        while self.until(lambda: self.room(stream) > 0 or stream.is_over) and not stream.is_over:
            size = min(len(data), self.room(stream), FRAME_BYTES)
            self.credit.subtract({0: size, stream.id: size})
            self.send(frame(DATA, END_STREAM * (end and size == len(data)), stream.id, bytes(data[:size])))
            if not (data := data[size:]):
                break
        return stream

    def begin(self, path, body=None, headers=None):
        """Begins a GET, or a POST of JSON."""
        if body is None:
            return self.open("GET", path, headers, end=True)
        stream = self.open("POST", path, {"content-type": "application/json", **(headers or {})})
        return self.write(stream, json.dumps(body).encode(), end=True)

    def request(self, *arguments, **options):
        return self.finish(self.begin(*arguments, **options))

    def begin_call(self, path, message=b"", headers=None, end=True):
        return self.write(self.open("POST", path, GRPC | (headers or {})), prefixed(message), end)

    def call(self, *arguments, **options):
        return self.finish(self.begin_call(*arguments, **options))

    def is_served(self, path, token=None):
        """Makes a call with an empty request, and returns whether a response message arrives."""
        stream = self.begin_call(path, headers={"authorization": token and f"Bearer {token}"})
        self.until(lambda: stream.messages or stream.is_over)
        return bool(stream.messages)

    def finish(self, stream):
        self.until(lambda: stream.is_over)
        return stream

    def until(self, condition=lambda: False):
        """Reads until the condition holds, and returns False if the connection closes first."""
        while not condition():
            head = b""
            with contextlib.suppress(ConnectionError, ssl.SSLError):
                head = self.received.read(9)
            if len(head) < 9:
                self.is_closed = True
                return False
            self._handle(*struct.unpack(">BBI", head[3:]), self.received.read(int.from_bytes(head[:3], "big")))
        return True

    def _handle(self, kind, flags, stream_id, body):
        stream = self.streams.get(stream_id)
        if kind == DATA:
            stream.body += body
        elif kind == HEADERS:
            stream.blocks.append(dict(self.decoder.decode(body)))
        elif kind == RST_STREAM:
            stream.reset = int.from_bytes(body, "big")
        elif kind == WINDOW_UPDATE:
            self.credit[stream_id] += int.from_bytes(body, "big")
        elif kind == GOAWAY:
            self.goaways.append((*struct.unpack(">II", body[:8]), body[8:].decode()))
        elif kind == SETTINGS and not flags & ACK:
            self.settings.update(struct.iter_unpack(">HI", body))
            self.send(frame(SETTINGS, ACK, 0))
        elif kind == PING and flags & ACK:
            self.pongs += 1
        elif kind == PING:
            self.pings += 1
            if self.answers_pings:
                self.send(frame(PING, ACK, 0, body))
        if kind in (DATA, HEADERS) and flags & END_STREAM:
            stream.ended = True
