"""Tests that a node that stays unready closes the connections of its clients, and can still be inspected."""

import contextlib
import http.client
import json

from lib import harness, shortages
from lib.cluster import Cluster
from lib.resp import Resp
from locks import http2_clients_test as http2


class Drain(harness.TestCase):
    def request(self, path, body=None):
        connection = http.client.HTTPConnection(self.node.address, timeout=harness.DEADLINE)
        self.addCleanup(connection.close)
        connection.request("GET" if body is None else "POST", path, body and json.dumps(body),
                           {"Content-Type": "application/json"})
        return connection

    def status_of(self, path):
        with contextlib.closing(self.request(path)) as connection, contextlib.suppress(OSError):
            return connection.getresponse().status
        return None

    def test_a_node_without_etcd_closes_its_connections(self):
        cluster = Cluster(size=1)
        self.addCleanup(cluster.close)
        self.node = cluster.nodes[0]
        idle = self.request("/healthz")
        idle.getresponse().read()
        watch = self.enterContext(self.request("/v1/locks/watch").getresponse())
        self.assertEqual(watch.status, 200)
        resp = Resp(self.node.resp)
        self.addCleanup(resp.close)
        self.assertEqual(resp.call("PING"), "PONG")
        grpc = http2.Http2(self, self.node.address)
        grpc.begin_call("/holdfast.v1.Locks/Watch", b"\x0a\x07default")
        self.assertEqual(grpc.outcome(), "a response")

        for number in (0, 1):
            cluster.etcd.kill(number)
        frames = list(iter(grpc.next_frame, None))
        self.assertIn(bytes(4), [body[4:8] for kind, _, body in frames if kind == http2.GOAWAY], "GOAWAY has no error")
        self.assertTrue(any(kind == http2.HEADERS and b"cannot serve" in body for kind, _, body in frames), frames)
        self.assertIn(b"this node cannot serve requests", watch.read())
        self.assertEqual(shortages.read_until_closed(idle.sock), b"")
        self.assertRaises(EOFError, resp.reply)

        self.assertEqual([self.status_of(path) for path in ("/healthz", "/readyz", "/metrics", "/v1/status")],
                         [200, 503, 200, 200])
        self.assertIn("etcd", self.node.run("status", "-o", "json").json["problem"])
        self.assertTrue(shortages.GrpcConnection(self, self.node.address).call(http2.HEALTH))

        cluster.etcd.start(0)
        harness.wait_until(lambda: self.status_of("/readyz") == 200, cluster.logged)
        harness.wait_until(lambda: self.node.run("acquire", "job").code == 0, cluster.logged)

        peers = http2.Http2(self, self.node.words[self.node.words.index("--node-listen") + 1])
        peers.begin("GET", "/readyz", {})
        self.assertEqual(peers.outcome(), http2.HTTP_1_1_REQUIRED)


if __name__ == "__main__":
    harness.main()
