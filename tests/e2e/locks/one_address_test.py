"""Tests that the server's main address serves HTTP beside gRPC, with the rules of that address."""

import contextlib
import http.client
import json
import socket
import ssl

from lib import harness
from lib.cluster import Cluster
from locks import security_test

JSON = {"Content-Type": "application/json"}


def request(connection, path, body=None, headers=None):
    with contextlib.closing(connection):
        connection.request("GET" if body is None else "POST", path, body and json.dumps(body),
                           {**JSON, **(headers or {})})
        response = connection.getresponse()
        response.text = response.read().decode()
        return response


def plain(address):
    return http.client.HTTPConnection(address, timeout=harness.DEADLINE)


class PlainText(harness.TestCase):
    def test_both_protocols_see_the_same_lock(self):
        server = self.server()
        self.assertIn("granted", request(plain(server.address), "/v1/locks/acquire", {"resource": "job"}).text)
        self.assertEqual(server.json("describe", "job")["state"], "TAKEN")
        self.assertIn("holdfast_holds 1\n", request(plain(server.address), "/metrics").text)

    def test_a_web_page_cannot_rebind_its_name_to_loopback(self):
        response = request(plain(self.server().address), "/v1/status", headers={"Host": "page.example"})
        self.assertEqual(response.status, 421)

    def test_a_request_may_begin_like_http2_and_arrive_in_pieces(self):
        server = self.server()
        with socket.create_connection(("127.0.0.1", server.port), harness.DEADLINE) as slow:
            slow.sendall(b"P")
            server.json("status")  # The listener has seen that byte, and still serves others.
            slow.sendall(b"OST /v1/status HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                         b"Content-Length: 2\r\n\r\n{}")
            self.assertTrue(slow.recv(100).startswith(b"HTTP/1.1 200"))

    def test_a_silent_connection_is_closed(self):
        server = self.server("--set", "auth_timeout=1s")
        with socket.create_connection(("127.0.0.1", server.port), harness.DEADLINE) as silent:
            self.assertEqual(silent.recv(1), b"")
        harness.wait_until(lambda: 'timed_out_total{listener="grpc"} 1\n' in request(
            plain(server.address), "/metrics").text, "the timeout is counted")

    def test_a_silent_connection_does_not_delay_a_stop(self):
        server = self.server("--set", "auth_timeout=60s")
        with socket.create_connection(("127.0.0.1", server.port), harness.DEADLINE):
            server.json("status")
            self.assertEqual(server.stop(), 0)

    def test_only_the_address_on_loopback_makes_anonymous_clients_administrators(self):
        port = harness.free_port()
        server = self.server("--insecure", "--http", f"0.0.0.0:{port}")
        create = "/v1/namespaces/create", {"name": "team"}
        self.assertEqual(request(plain(f"127.0.0.1:{port}"), *create).status, 403)
        self.assertEqual(request(plain(server.address), *create).status, 200)

    def test_only_the_wildcard_of_ipv6_opens_the_other_listeners_to_both_families(self):
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError as error:
            self.skipTest(f"there is no IPv6 loopback address: {error}")
        for host, has_ipv6 in (("[::]", True), ("0.0.0.0", False)):
            web, resp = harness.free_port(), harness.free_port()
            self.server("--insecure", "--http", f"{host}:{web}", "--resp", f"{host}:{resp}", name=str(web))
            for port in (web, resp):
                with socket.socket() as v4, socket.socket(socket.AF_INET6) as v6:
                    self.assertEqual(v4.connect_ex(("127.0.0.1", port)), 0)
                    self.assertEqual(v6.connect_ex(("::1", port)) == 0, has_ipv6)

    def test_clients_of_the_main_address_leave_the_limits_of_the_second_one_alone(self):
        second = f"127.0.0.1:{harness.free_port()}"
        server = self.server("--http", second, "--set", "http.max_connections=2", "--set", "http.max_watches=1")
        statuses = []
        for address in [server.address] * 3 + [second] * 2:
            connection = plain(address)
            connection.request("GET", "/v1/locks/watch")
            statuses.append(self.enterContext(connection.getresponse()).status)
            self.addCleanup(connection.close)
        self.assertEqual(statuses, [200, 200, 200, 200, 429])

    def test_a_standby_names_the_leader(self):
        cluster = Cluster(size=2)
        self.addCleanup(cluster.close)
        leader = cluster.wait_leader()
        leader, standby = cluster.nodes[leader], cluster.nodes[1 - leader]

        def named_by(node):
            return request(plain(node.address), "/v1/locks/describe?resource=job").getheader("Holdfast-Leader")
        harness.wait_until(lambda: named_by(standby) == leader.address, "the standby names the leader")
        self.assertIsNone(named_by(leader))


class Tls(security_test.WithCertificates):
    def setUp(self):
        super().setUp()
        self.certificate("tls")
        self.ca, self.token = self.path("tls.pem"), self.write("token", security_test.token("worker"))
        config = self.write("holdfast.toml", f"[[identity]]\nname = 'worker'\ntoken_file = '{self.token}'\n")
        self.holdfast = self.server("--config", config, *self.tls())

    def connect(self, *protocols):
        context = ssl.create_default_context(cafile=self.ca)
        if protocols:
            context.set_alpn_protocols(protocols)
        return http.client.HTTPSConnection(self.holdfast.address, timeout=harness.DEADLINE, context=context)

    def test_http_needs_the_same_token_as_grpc(self):
        path, token = "/v1/locks/describe?resource=a", security_test.bearer(security_test.token("worker"))
        for protocols in ((), ("http/1.1",)):
            self.assertEqual(request(self.connect(*protocols), path).status, 401)
            self.assertEqual(request(self.connect(*protocols), path, None, token).status, 200)
        environment = {"HOLDFAST_CA": self.ca, "HOLDFAST_TOKEN_FILE": self.token}
        self.assertEqual(self.holdfast.json("describe", "a", env=environment)["state"], "FREE")

    def test_a_client_that_offers_both_versions_gets_http2(self):
        with contextlib.closing(self.connect("http/1.1", "h2")) as connection:
            connection.connect()
            self.assertEqual(connection.sock.selected_alpn_protocol(), "h2")

    def test_plain_text_is_not_served(self):
        with self.assertRaises((OSError, http.client.HTTPException)):
            request(plain(self.holdfast.address), "/healthz")


if __name__ == "__main__":
    harness.main()
