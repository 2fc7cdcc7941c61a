"""Tests that a client that speaks HTTP/2 but not gRPC never gets the 200 with which gRPC answers everything, and that
every program answers HEAD."""

import contextlib
import http.client
import os
import socket
import subprocess

from lib import agents, harness, shortages
from locks import security_test

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY = 0, 1, 3, 4, 6, 7
END_STREAM, ACK, END_HEADERS = 1, 1, 4
HTTP_1_1_REQUIRED = 13
HEALTH = "/grpc.health.v1.Health/Check"
# Firefox sends "TE: trailers" with every request, as gRPC clients do.
PLAIN_REQUESTS = [("GET", "/readyz", {}), ("HEAD", "/healthz", {}), ("GET", "/v1/check?pool=api", {"te": "trailers"}),
                  ("DELETE", "/", {}), ("POST", "/v1/allow", {"content-type": "application/json"}),
                  ("POST", "/v1/allow", {"content-type": "application/json", "te": "trailers"})]


class Http2(shortages.GrpcConnection):
    def next_frame(self):
        """Returns the type, stream and body of the next frame that needs no acknowledgement, or None at the end."""
        while len(head := self.received.read(9)) == 9:
            kind, flags, body = head[3], head[4], self.received.read(int.from_bytes(head[:3], "big"))
            if kind not in (SETTINGS, PING):
                return kind, int.from_bytes(head[5:], "big"), body
            if not flags & ACK:
                self.send(kind, ACK, 0, body if kind == PING else b"")
        return None

    def begin(self, method, path, headers, body=b""):
        fields = {":method": method, ":scheme": "http", ":path": path, ":authority": "localhost", **headers}
        self.stream += 2
        self.send(HEADERS, END_HEADERS, self.stream, b"".join(
            bytes((0, len(name))) + name.encode() + bytes((len(value),)) + value.encode()
            for name, value in fields.items()))
        self.send(DATA, END_STREAM, self.stream, body)

    def begin_call(self, path, message=b""):
        self.begin("POST", path, {"content-type": "application/grpc", "te": "trailers"},
                   b"\0" + len(message).to_bytes(4, "big") + message)

    def outcome(self):
        """Returns the error code with which the last stream is reset, or "a response"."""
        while frame := self.next_frame():
            if frame[1] == self.stream and frame[0] in (HEADERS, RST_STREAM):
                return int.from_bytes(frame[2], "big") if frame[0] == RST_STREAM else "a response"
        return "the end of the connection"


def assert_requires_http1(case, address):
    connection = Http2(case, address)
    for method, path, headers in PLAIN_REQUESTS:
        connection.begin(method, path, headers, b"{}" if method == "POST" else b"")
        case.assertEqual(connection.outcome(), HTTP_1_1_REQUIRED, (address, method, path, headers))
        # A proxy may carry both kinds of request on one connection.
        case.assertTrue(connection.call(HEALTH), address)
    connection.begin_call("/holdfast.v1.Locks/OfALaterRelease")
    case.assertEqual(connection.outcome(), "a response", "an unknown method gets a gRPC status")


class PlainText(agents.TestCase):
    def test_a_server(self):
        assert_requires_http1(self, self.server().address)

    def test_the_socket_and_the_grpc_port_of_an_agent_with_sessions(self):
        address = f"127.0.0.1:{harness.free_port()}"
        agent = self.agent(self.server().address, "--grpc", address)
        assert_requires_http1(self, agent.path)
        assert_requires_http1(self, address)

    def test_an_agent_for_quota_only(self):
        grpc, web = (f"127.0.0.1:{harness.free_port()}" for _ in range(2))
        agent = harness.Daemon(self.path("agent.log"))
        agent.launch([harness.BINARY, "agent", "--region", "eu", "--endpoints", self.server().address, "--grpc", grpc,
                      "--http", web], "agent is ready")
        self.addCleanup(agent.kill)
        assert_requires_http1(self, grpc)
        self.assert_answers_head(web, "/healthz", "/metrics")

    def assert_answers_head(self, address, *paths):
        for path in paths:
            request = f"HEAD {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
            response = shortages.read_until_closed(shortages.connect(self, address, request.encode()))
            self.assertTrue(response.startswith(b"HTTP/1.1 200 "), (path, response))
            self.assertEqual(response.partition(b"\r\n\r\n")[2], b"", path)

    def test_head_works_wherever_get_does(self):
        server = self.server()
        self.assert_answers_head(server.address, "/healthz", "/readyz", "/metrics", "/v1/status", "/v1/locks/watch")
        self.assert_answers_head(self.agent(server.address).path, "/healthz", "/metrics")
        with contextlib.closing(http.client.HTTPConnection(server.address, timeout=harness.DEADLINE)) as connection:
            connection.request("HEAD", "/v1/locks/acquire")
            self.assertEqual(connection.getresponse().status, 405)


class Tls(security_test.WithCertificates):
    def setUp(self):
        super().setUp()
        self.ca = self.certificate("tls")[0]
        self.holdfast = self.server(*self.tls())

    def test_curl_is_served(self):
        def status(path, *words):
            return subprocess.run(["curl", "-s", "--noproxy", "*", "--cacert", self.ca, "-o", os.devnull, "-w",
                                   "%{http_code}", *words, f"https://{self.holdfast.address}{path}"],
                                  capture_output=True, text=True, timeout=harness.DEADLINE, check=False).stdout
        self.holdfast.json("quota", "create", "api", "--mode", "central", "--rate", "1/h", "--ca", self.ca)
        allow = "/v1/allow", "-H", "Content-Type: application/json", "-d", '{"pool": "api"}'
        self.assertEqual([status(*allow), status(*allow), status("/v1/check?pool=api"), status("/no-such-path"),
                          status("/readyz")], ["200", "429", "429", "404", "200"])

    def test_a_proxy_that_offers_both_versions_carries_grpc(self):
        port = harness.free_port()
        config = self.write("haproxy.cfg", f"""
            listen grpc
                mode http
                timeout connect 30s
                timeout client 30s
                timeout server 30s
                bind 127.0.0.1:{port} proto h2
                server holdfast {self.holdfast.address} ssl verify required ca-file {self.ca} alpn h2,http/1.1
            """.rstrip(" "))
        proxy = harness.Daemon(self.path("haproxy.log"))
        proxy.launch(["haproxy", "-db", "-f", config], None)
        self.addCleanup(proxy.kill)

        def listens():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0
        harness.wait_until(listens, proxy.logged)
        answer = harness.run("acquire", "job", "--endpoints", f"127.0.0.1:{port}")
        self.assertEqual(answer.code, 0, answer)


if __name__ == "__main__":
    harness.main()
