"""Trimming of a replicated log, and a node that comes back behind it."""

import unittest

from lib import harness
from lib.cluster import Cluster


class TrimTest(unittest.TestCase):
    def test_the_log_is_trimmed_and_a_late_node_gets_a_snapshot(self):
        cluster = Cluster("--set", "snapshot_bytes=1MiB")
        self.addCleanup(cluster.close)
        late = (cluster.wait_leader() + 1) % 3
        cluster.nodes[late].kill()
        held = cluster.json("acquire", "held", "--ttl", "300s", "--owner", "me")
        leader = cluster.nodes[cluster.wait_leader()]

        def trimmed():
            leader.load("--mode", "shared", "--concurrency", "256", duration="1s")
            return int(cluster.leader_status()["journal_first_index"]) > 1
        harness.wait_until(trimmed, "the log is trimmed", 60)
        cluster.nodes[late].start()
        harness.wait_until(lambda: (cluster.status(late) or {}).get("role") == "standby",
                           lambda: f"the late node follows\n{cluster.nodes[late].logged()}")
        self.assertIn("snapshot received", cluster.nodes[late].logged())
        for number in range(3):
            if number != late:
                cluster.nodes[number].kill()
        cluster.wait_leader()
        described = cluster.nodes[late].json("describe", "held")
        self.assertEqual("me", described["holder"]["owner"])
        self.assertEqual(held["fencing_token"], described["holder"]["fencing_token"])

    def test_a_leader_without_standbys_makes_its_snapshots_from_the_log(self):
        cluster = Cluster("--set", "snapshot_bytes=1MiB", size=1)
        self.addCleanup(cluster.close)
        node = cluster.nodes[0]
        held = cluster.json("acquire", "held", "--ttl", "300s", "--owner", "me")
        seen = set()

        def trimmed_twice():
            node.load("--mode", "shared", "--concurrency", "256", duration="1s")
            seen.add(cluster.leader_status()["journal_first_index"])
            return len(seen) > 2
        harness.wait_until(trimmed_twice, lambda: f"the log is trimmed\n{node.logged()}", 60)
        self.assertNotIn("state serialised", node.logged())
        node.kill()
        node.start()
        described = cluster.json("describe", "held")
        self.assertEqual("me", described["holder"]["owner"])
        self.assertEqual(held["fencing_token"], described["holder"]["fencing_token"])


if __name__ == "__main__":
    harness.main()
