"""Incremental snapshots with real processes: restarts, damaged files, backups and a node that is behind."""

import collections
import pathlib

from lib import ageing
from lib import harness
from lib.cluster import Cluster
from lib.regions import World

OFTEN = ("--set", "snapshot_bytes=1MiB")
KEPT = ("acquire", "kept", "--ttl", "10m", "--request-id", "kept")


def extents_of(server):
    return sorted(pathlib.Path(server.data_dir).glob("extent-*.hfx"))


def load_until(server, condition, what):
    def loaded():
        server.load("--mode", "shared", "--concurrency", "256", "--request-ids", "remembered")
        return condition()
    harness.wait_until(loaded, what, 120)


class IncrementalSnapshots(harness.TestCase):
    def assert_backup_restores(self, facts, *source):
        """A backup is one file, from which a directory without any extents can be restored."""
        backup, restored = self.path("backup"), self.path("restored")
        made = harness.run("backup", *source, backup)
        self.assertEqual(0, made.code, made)
        done = harness.run("restore", backup, restored)
        self.assertEqual(0, done.code, done)
        self.assertEqual([], list(pathlib.Path(restored).glob("extent-*")))
        verified = harness.run("journal", "verify", restored)
        self.assertEqual(0, verified.code, verified)
        server = self.server(name="restored")
        facts.check(server, recovered=True)

    def test_a_single_server_survives_the_loss_of_an_extent(self):
        server = self.server(*OFTEN, "--set", "segment_bytes=64KiB")
        grant = server.json(*KEPT)
        facts = ageing.age(server)
        load_until(server, lambda: len(extents_of(server)) >= 8, "several extents")
        remembered = server.json("status")["request_ids"]
        self.assert_backup_restores(facts, server.data_dir)
        server.kill()
        first_copies = [path for path in extents_of(server) if path.name.endswith("-1.hfx")]
        first_copies[0].unlink()
        first_copies[1].write_bytes(b"damaged")
        server.start()
        self.assertEqual(remembered, server.json("status")["request_ids"])
        self.assertEqual(grant["lease_id"], server.json(*KEPT)["lease_id"])

    def test_an_idle_single_server_finds_and_repairs_damage(self):
        server = self.server(*ageing.SETTINGS)
        facts = ageing.age(server)
        ageing.add_extents(server)
        for pattern in ("extent-*-2.hfx", "snapshot-*.hfs"):
            with self.subTest(pattern):
                harness.wait_until(lambda: server.json("status")["shadow_lag"] == 0, "the last snapshot")
                max(pathlib.Path(server.data_dir).glob(pattern)).write_bytes(b"damaged")
                alarms = harness.wait_until(lambda: server.json("status")["node_alarms"], server.logged, 120)
                self.assertEqual(["SNAPSHOT_DAMAGED"], [alarm["code"] for alarm in alarms])
                harness.wait_until(lambda: harness.run("journal", "verify", server.data_dir).code == 0, server.logged)
                server.restart()
                facts.check(server)

    def test_a_node_that_lost_its_extents_gets_a_snapshot_and_can_lead(self):
        cluster = Cluster(*OFTEN)
        self.addCleanup(cluster.close)
        grant = cluster.json(*KEPT)
        facts = ageing.age(cluster, redis=False)
        leader = cluster.nodes[cluster.wait_leader()]
        late, other = (node for node in cluster.nodes if node is not leader)
        load_until(leader, lambda: min(len(extents_of(late)), len(extents_of(other))) >= 4
                   and int(cluster.leader_status()["journal_first_index"]) > 1, "extents and a trimmed log")
        self.assert_backup_restores(facts, "--etcd", ",".join(cluster.etcd.clients), other.data_dir)
        remembered = cluster.leader_status()["request_ids"]
        late.kill()
        for path in extents_of(late):
            path.write_bytes(b"damaged")
        late.start()
        number = cluster.nodes.index(late)
        harness.wait_until(lambda: (cluster.status(number) or {}).get("role") == "standby", late.logged)
        self.assertIn("snapshot received", late.logged())

        # The received snapshot must be on the disk, with intact extents.
        for node in cluster.nodes:
            node.kill()
        late.start()
        cluster.wait_leader()
        self.assertEqual(remembered, late.json("status")["request_ids"])
        self.assertEqual(grant["lease_id"], late.json(*KEPT)["lease_id"])
        facts.check(cluster)

    def test_a_leader_without_peers_writes_two_copies_of_the_extents_that_it_lost(self):
        cluster = Cluster(*OFTEN, size=1)
        self.addCleanup(cluster.close)
        node = cluster.nodes[0]
        grant = cluster.json(*KEPT)
        load_until(node, lambda: extents_of(node), "extents")

        def has_fallen_back_to_its_own_state():
            if "state serialised" in node.logged():
                return True
            for path in extents_of(node):
                path.unlink(missing_ok=True)
            return False
        load_until(node, has_fallen_back_to_its_own_state, "a snapshot that is not made from the log")

        def copies():
            return collections.Counter(path.name.split("-")[1] for path in extents_of(node))
        harness.wait_until(lambda: "snapshot written" in node.logged().rpartition("state serialised")[2], node.logged)
        harness.wait_until(lambda: set(copies().values()) == {2}, copies)
        node.restart()
        self.assertEqual(grant["lease_id"], cluster.json(*KEPT)["lease_id"])

    def test_a_region_restarts_from_its_extents(self):
        world = World(*OFTEN, "--set", "global.validity=20s", nodes=1)
        self.addCleanup(world.close)
        node = world["a"].nodes[0]
        world.create("a", "eu.shop")
        grant = node.json(*KEPT, "--namespace", "eu.shop")
        load_until(node, lambda: extents_of(node), "extents")

        node.restart()
        world["a"].wait_state("eu", "SERVED")
        self.assertEqual(grant["lease_id"], world["a"].json(*KEPT, "--namespace", "eu.shop")["lease_id"])


if __name__ == "__main__":
    harness.main()
