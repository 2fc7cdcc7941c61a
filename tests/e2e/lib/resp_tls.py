"""Provides RESP clients over TLS, and a test case for a server with `resp_tls`."""

import contextlib
import socket
import ssl
import subprocess

from lib import harness
from lib.resp import Resp
from locks import access_test
from locks import security_test


class TlsResp(Resp):
    """A connection over TLS. Reading raises ssl.SSLError if the server closes it without close_notify."""

    def __init__(self, address: str, context: ssl.SSLContext) -> None:
        super().__init__(address)
        self.file.close()
        self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1", suppress_ragged_eofs=False)
        self.file = self.socket.makefile("rb")


class ManualTls:
    """A connection whose test decides which encrypted bytes are sent, and when."""

    def __init__(self, address: str, context: ssl.SSLContext) -> None:
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), harness.DEADLINE)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.session = context.wrap_bio(self.incoming, self.outgoing, server_hostname=host)

    def hello(self) -> bytes:
        """Returns the first message of the handshake."""
        with contextlib.suppress(ssl.SSLWantReadError):
            self.session.do_handshake()
        return self.outgoing.read()

    def handshake(self) -> None:
        """With TLS 1.3, the client's last message is not sent. It precedes the next result of encrypt()."""
        while True:
            try:
                return self.session.do_handshake()
            except ssl.SSLWantReadError:
                self.socket.sendall(self.outgoing.read())
                self.receive()

    def encrypt(self, *records: bytes) -> bytes:
        for record in records:
            self.session.write(record)
        return self.outgoing.read()

    def close_notify(self) -> bytes:
        with contextlib.suppress(ssl.SSLWantReadError):
            self.session.unwrap()
        return self.outgoing.read()

    def receive(self) -> None:
        data = self.socket.recv(1 << 16)
        if not data:
            raise EOFError("the server closed the connection without close_notify")
        self.incoming.write(data)

    def read(self, size: int) -> bytes:
        """Returns `size` bytes, or fewer if the server sends close_notify."""
        data = b""
        while len(data) < size:
            try:
                more = self.session.read(size - len(data))
            except ssl.SSLWantReadError:
                self.receive()
                continue
            except ssl.SSLZeroReturnError:
                break
            if not more:
                break
            data += more
        return data


class TestCase(security_test.Secured):
    """It has the authority ca.pem, which has signed server.pem."""

    openssl, certificate = access_test.Access.openssl, access_test.Access.certificate

    def setUp(self) -> None:
        super().setUp()
        self.certificate("ca", "/CN=first authority")
        self.issue_server_certificate("server")

    def issue_server_certificate(self, common_name: str) -> None:
        self.certificate("server", "/CN=" + common_name, "subjectAltName=IP:127.0.0.1,DNS:localhost")

    def tls_settings(self) -> tuple[str, ...]:
        return "--set=tls.cert=" + self.path("server.pem"), "--set=tls.key=" + self.path("server.key")

    def client_ca_setting(self) -> str:
        return "--set=tls.client_ca=" + self.path("ca.pem")

    def serve_tls(self, *words: str, identities: tuple[str, ...] = ()) -> harness.Server:
        return self.serve(*identities, words=("--resp-tls", *self.tls_settings(), *words))

    def context(self, client: str = "", version: ssl.TLSVersion = ssl.TLSVersion.TLSv1_3) -> ssl.SSLContext:
        """Returns the settings of a client that trusts ca.pem, and presents the certificate `client`."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
        context.load_verify_locations(self.path("ca.pem"))
        context.minimum_version = context.maximum_version = version
        if client:
            context.load_cert_chain(self.path(client + ".pem"), self.path(client + ".key"))
        return context

    def connect(self, context: ssl.SSLContext | None = None, address: str = "") -> TlsResp:
        connection = TlsResp(address or self.resp_address, context or self.context())
        self.addCleanup(connection.close)
        return connection

    def connect_plain(self) -> Resp:
        connection = Resp(self.resp_address)
        self.addCleanup(connection.close)
        return connection

    def connect_manually(self) -> ManualTls:
        connection = ManualTls(self.resp_address, self.context())
        self.addCleanup(connection.socket.close)
        return connection

    def wait_logged(self, server: harness.Server, text: str) -> None:
        harness.wait_until(lambda: text in server.logged(), lambda: f"{text!r} in\n{server.logged()}")

    def output(self, *words: str) -> str:
        """Runs a client that must succeed, and returns what it has printed."""
        done = subprocess.run(words, capture_output=True, text=True, timeout=harness.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout
