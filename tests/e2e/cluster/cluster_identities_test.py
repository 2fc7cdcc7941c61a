"""Tests the identities in the log on a cluster with TLS: behind one address, in failovers, and at nodes that are
starting or cut off."""

import contextlib
import http.client
import pathlib
import shutil
import time

from deployed.fixture import shared_etcd
from lib import ageing, harness, secure
from lib.balancer import Balancer
from lib.links import Links
from lib.resp import Resp
from locks.security_test import bearer, sha256, token


class Identities(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.cluster = secure.SecureCluster(shared_etcd(), Links(), 'snapshot_bytes = "1MiB"\n')
        self.addCleanup(self.cluster.close)
        self.number_of_leader = self.cluster.wait_leader()
        self.number_of_standby = (self.number_of_leader + 1) % 3
        self.leader = self.cluster.nodes[self.number_of_leader]
        self.standby = self.cluster.nodes[self.number_of_standby]

    def status_at(self, node, secret, path="/v1/locks/describe?resource=a"):
        with contextlib.closing(http.client.HTTPSConnection(
                node.address, timeout=harness.DEADLINE, context=secure.trusting(self.cluster.ca))) as connection:
            connection.request("GET", path, headers=bearer(secret))
            return connection.getresponse().status

    def wait_status(self, secret, status, nodes=None, **options):
        for node in nodes or self.cluster.healthy_nodes():
            harness.wait_until(lambda node=node: self.status_at(node, secret, **options) == status,
                               lambda node=node: f"{status} at {node.name}\n{self.cluster.logged()}")

    def add(self, name, at=None, env=None):
        answer = harness.run("identity", "add", name, "--out", self.path(name), "--endpoints",
                             at or self.standby.address, env={**self.leader.credentials, **(env or {})})
        self.assertEqual(answer.code, 0, answer)
        secret = pathlib.Path(self.path(name), "token").read_text().strip()
        self.wait_status(secret, 200)
        return secret

    def test_a_holder_behind_a_balancer_outlasts_a_rotation_and_a_failover(self):
        balancer = Balancer("proxy", self.cluster)
        self.addCleanup(balancer.kill)
        old = self.add("billing", balancer.address, {"HOLDFAST_CA": balancer.ca})
        holder = harness.Background(["lock", "job", "--ttl", "20s", "--profile", self.path("billing"), "--", "sh", "-c",
                                     "echo working; exec tail -f /dev/null"])
        self.addCleanup(holder.close)
        holder.wait_line(lambda line: line == "working", "the lock is held")
        self.standby.json("identity", "rotate", "billing", "--out", self.path("billing"))
        self.standby.json("identity", "revoke", "billing", sha256(old))
        self.wait_status(old, 401)
        ageing.age(self.cluster)
        self.cluster.kill(self.number_of_leader)
        self.cluster.wait_leader(but=self.number_of_leader)
        shutil.rmtree(self.leader.data_dir)
        self.cluster.heal()
        self.wait_status(pathlib.Path(self.path("billing/token")).read_text().strip(), 200)
        self.wait_status(old, 401)
        harness.wait_until(lambda: self.standby.json("describe", "job")["holder"]["held_for_ms"] > 21_000,
                           "the lock has outlasted its TTL", 60)
        self.assertIsNone(holder.process.poll())

    def test_a_standby_without_etcd_cannot_forward_with_a_revoked_token(self):
        secret = self.add("billing")
        for link in self.cluster.store_links[self.number_of_standby]:
            self.cluster.links.deafen(link, "in", "out")
        self.leader.json("identity", "remove", "billing")
        deadline = time.monotonic() + 1

        def is_refused():
            is_late = time.monotonic() > deadline
            status = self.status_at(self.standby, secret)
            self.assertFalse(is_late and status == 200)
            return status == 503
        harness.wait_until(is_refused, "the leader refuses")
        self.wait_status(secret, 503, [self.standby], path="/v1/status")
        self.assertEqual(self.status_at(self.standby, self.cluster.token("admin"), "/v1/status"), 200)
        for link in self.cluster.store_links[self.number_of_standby]:
            self.cluster.links.heal(link)
        self.wait_status(secret, 401)

    def test_a_node_that_starts_alone_admits_only_its_file(self):
        added, imported = self.add("billing"), self.cluster.token("app")
        self.standby.json("identity", "import", "app")
        self.standby.json("identity", "revoke", "app", sha256(imported))
        self.wait_status(imported, 401)
        self.standby.json("status")
        self.standby.kill()
        self.cluster.cut_off(self.number_of_standby)
        address = f"127.0.0.1:{harness.free_port()}"
        self.standby.words = (*self.standby.words, "--resp", address)
        self.standby.start()
        self.assertEqual([self.status_at(self.standby, secret, "/v1/status")
                          for secret in (added, imported, self.cluster.token("admin"))], [503, 503, 200])
        with contextlib.closing(Resp(address)) as redis:
            self.assertIn("this node is starting", str(redis.call("AUTH", added)))
        self.cluster.heal()
        self.wait_status(added, 200)
        self.wait_status(imported, 401)

    def test_different_files_raise_an_alarm_and_prevent_an_import(self):
        def differing():
            return [alarm["subject"] for alarm in self.leader.json("status")["node_alarms"]
                    if alarm["code"] == "IDENTITIES_DIFFER"]
        self.assertEqual(differing(), [])
        config = pathlib.Path(self.standby.config)
        original = config.read_text()
        config.write_text(f"{original}\n[[identity]]\nname = 'more'\ntoken_sha256 = '{sha256(token('more'))}'\n")
        self.standby.restart()
        harness.wait_until(lambda: differing() == [self.standby.name], "the alarm")
        for name in ("billing", "shop", "stock"):
            self.add(name)
            self.assertEqual(differing(), [self.standby.name], "a change in the log hides the alarm")
        self.assertIn(self.standby.name, self.leader.json("identity", "import", "app", code=64)["error"]["message"])
        config.write_text(original)
        self.standby.restart()
        harness.wait_until(lambda: not differing(), "the end of the alarm")


if __name__ == "__main__":
    harness.main()
