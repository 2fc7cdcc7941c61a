"""Tests that a node that stays unready closes the connections of its clients, and can still be inspected."""

import contextlib
import http.client
import json

from lib import harness, http2, shortages
from lib.cluster import Cluster
from lib.resp import Resp
from locks.grpc_protocol_test import DESCRIBE, JOB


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
        grpc = http2.Connection(self, self.node.address)
        call, events = grpc.begin_call("/holdfast.v1.Locks/Watch"), grpc.begin("/v1/locks/watch")
        grpc.until(lambda: call.body and events.body)

        for number in (0, 1):
            cluster.etcd.kill(number)
        # At first the node takes this for a failover, and asks those clients to stay that can wait for one.
        early = http2.Connection(self, self.node.address)
        refused = [early.begin("/v1/locks/acquire", {"resource": "early"}), early.begin_call(DESCRIBE, JOB),
                   early.begin("/v1/allow", {"pool": "api"})]
        early.until(lambda: all(stream.is_over for stream in refused))
        self.assertEqual([stream.fields.get("holdfast-retry-here") for stream in refused], ["10", "10", None])
        grpc.until()
        self.assertEqual(grpc.goaways, [(2**31 - 1, http2.NO_ERROR, ""), (events.id, http2.NO_ERROR, "")])
        self.assertIn("cannot serve", call.fields["grpc-message"])
        self.assertIn(b"cannot serve", events.body)
        self.assertIn(b"this node cannot serve requests", watch.read())
        self.assertEqual(shortages.read_until_closed(idle.sock), b"")
        self.assertRaises(EOFError, resp.reply)

        late = self.request("/v1/locks/acquire", {"resource": "late"}).getresponse()
        self.assertEqual((late.status, late.getheader("Holdfast-Retry-Here")), (503, None))

        self.assertEqual([self.status_of(path) for path in ("/healthz", "/readyz", "/metrics", "/v1/status")],
                         [200, 503, 200, 200])
        self.assertIn("etcd", self.node.run("status", "-o", "json").json["problem"])
        self.assertTrue(http2.Connection(self, self.node.address).is_served(http2.HEALTH))

        cluster.etcd.start(0)
        harness.wait_until(lambda: self.status_of("/readyz") == 200, cluster.logged)
        harness.wait_until(lambda: self.node.run("acquire", "job").code == 0, cluster.logged)


if __name__ == "__main__":
    harness.main()
