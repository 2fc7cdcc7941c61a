"""Tests that clients that do not read their lists take bounded memory, and that connections are limited."""

import concurrent.futures
import contextlib
import http.client
import json
import select
import socket

from lib import harness, http2, shortages
from locks.security_test import Secured, bearer, token

LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
LEASE_COUNT = 600
READERS = 60


class SlowReaders(Secured):
    def call(self, name, path, body=None):
        with contextlib.closing(http.client.HTTPConnection(self.holdfast.address, timeout=harness.DEADLINE)) as peer:
            peer.request("GET" if body is None else "POST", path, body and json.dumps(body), bearer(token(name)))
            response = peer.getresponse()
            return response.status, json.loads(response.read())

    def test_lists_wait_for_room_while_locks_and_other_callers_are_served(self):
        self.holdfast = self.serve(self.identity("slow"), self.identity("quick"),
                                   words=("--set", "http.request_timeout=60s"))

        def create(number):
            return self.call("quick", LEASES, {"metadata": {"name": f"lease-{number}", "annotations": {
                "note": "x" * 7000}}, "spec": {}})[0]
        self.assertEqual(create(0), 201)
        with concurrent.futures.ThreadPoolExecutor(10) as pool:
            self.assertEqual(set(pool.map(create, range(1, LEASE_COUNT))), {201})

        readers = []
        for _ in range(READERS):
            reader = self.enterContext(socket.socket())
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            reader.connect(("127.0.0.1", self.holdfast.port))
            reader.sendall(f"GET {LEASES} HTTP/1.1\r\nAuthorization: Bearer {token('slow')}\r\n\r\n".encode())
            readers.append(reader)
        self.assertIn("granted", self.call("slow", "/v1/locks/acquire", {"resource": "job"})[1])
        self.assertEqual(len(self.call("quick", LEASES)[1]["items"]), LEASE_COUNT)
        self.assertEqual(self.call("slow", LEASES + "/lease-1")[0], 200)

        harness.wait_until(lambda: len(select.select(readers, [], [], 0)[0]) == READERS, "every list is answered")
        statuses = [reader.recv(12)[-3:] for reader in readers]
        self.assertEqual(set(statuses), {b"200", b"429"})
        self.assertLessEqual(statuses.count(b"200"), 8, "one caller has 32 MiB, and a list has 4")
        for reader in readers:
            reader.close()
        self.assertEqual(len(self.call("slow", LEASES)[1]["items"]), LEASE_COUNT)

    def test_many_lists_at_once_are_all_served_in_order(self):
        self.holdfast = self.serve(self.identity("app"))
        connections = [self.resp(token("app")) for _ in range(50)]
        for number, connection in enumerate(connections):
            connection.send("HOLDFAST.LIST", "PREFIX", f"{number}/")
            connection.send("HOLDFAST.ACQUIRE", f"{number}/job")
            connection.send("HOLDFAST.LIST", "PREFIX", f"{number}/")
        for connection in connections:
            self.assertEqual(["/job" in str(connection.reply()) for _ in range(3)][::2], [False, True])


class Connections(harness.TestCase):
    def test_the_main_address_has_a_limit_for_both_protocols(self):
        second = f"127.0.0.1:{harness.free_port()}"
        server = self.server("--set", "max_connections=2", "--http", second)
        request = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"
        grpc = http2.Connection(self, server.address)
        self.assertTrue(grpc.is_served("/grpc.health.v1.Health/Check"))
        shortages.connect(self, server.address, shortages.BUSY_HTTP1)
        self.assertEqual(shortages.first_reply(self, server.address, request), b"")
        self.assertIn(b" 200 ", shortages.first_reply(self, second, request))
        self.assertIn("too many connections, the limit is 2", server.logged())
        grpc.socket.shutdown(socket.SHUT_RDWR)
        harness.wait_until(lambda: shortages.first_reply(self, server.address, request), "there is room again")


if __name__ == "__main__":
    harness.main()
