"""`holdfast recover --etcd`: a replicated cluster that has lost its disks, or its etcd."""

import os
import shutil

from lib import ageing
from lib import harness
from lib.cluster import Cluster
from lib.overlap import Overlapping


class RecoverTest(Overlapping, harness.TestCase):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(*ageing.SETTINGS, "--set", "failover_grace=100ms")
        self.addCleanup(self.cluster.close)
        # Short promises, so that the pause after a recovery is short too.
        self.cluster.json("namespace", "set", "default", "--ttl-default", "2s", "--ttl-min", "100ms",
                          "--ttl-max", "3s", "--lock-delay", "0s")
        self.facts = ageing.age(self.cluster, redis=False)

    def stop_all(self):
        for node in self.cluster.nodes:
            node.kill()

    def start_all(self, kept=None):
        for node in self.cluster.nodes:
            if node is not kept:
                shutil.rmtree(node.data_dir)
            node.start(ready=False)
        self.cluster.wait_leader()

    def recover(self, *words, code=0):
        answer = harness.run("recover", *words, "--etcd", ",".join(self.cluster.etcd.clients),
                             "-o", "json", timeout=60)
        self.assertEqual(answer.code, code, answer)
        return answer

    def granted_above(self, token):
        outcomes = []

        def granted():
            answer = self.cluster.run("acquire", "after", "--ttl", "2s", "-o", "json").json
            outcomes.append(answer["outcome"])
            return answer if answer["outcome"] == "GRANTED" else None
        self.let_next_case_begin()
        answer = harness.wait_until(granted, "a grant after the block", 60)
        self.assertEqual(outcomes[0], "GRANTS_BLOCKED")
        self.assertGreater(int(answer["fencing_token"]), token)

    def test_with_every_disk_lost_tokens_go_on_above_the_floor_in_etcd(self):
        token = int(self.cluster.json("acquire", "before")["fencing_token"])
        self.assert_error(self.recover(code=69), 69, contains="stop all nodes")
        self.stop_all()
        for node in self.cluster.nodes:
            shutil.rmtree(node.data_dir)
            os.mkdir(node.data_dir)
        done = self.recover().json
        # Nothing knows the old policies, so the block is as long as any default policy allows.
        self.assertGreaterEqual(done["blocked_ms"], 7 * 86_400_000)
        self.assertEqual(done["state_index"], 0)
        self.assertGreater(int(done["token_floor"]), token)
        self.start_all()
        self.assertEqual(self.cluster.json("acquire", "after", code=75)["outcome"], "GRANTS_BLOCKED")
        self.cluster.json("namespace", "unblock", "--all", "--reason", "the old holders are gone")
        self.assertGreater(int(self.cluster.json("acquire", "after")["fencing_token"]), token)

    def test_the_directory_of_the_leader_is_the_state_to_go_on_with(self):
        self.assert_recovers_from(self.cluster.nodes[self.cluster.wait_leader()])

    def test_the_directory_of_a_standby_is_the_state_to_go_on_with(self):
        self.assert_recovers_from(self.cluster.nodes[self.cluster.wait_leader() - 1])

    def assert_recovers_from(self, kept):
        self.cluster.json("namespace", "create", "kept", "--ttl-default", "2s", "--ttl-max", "3s",
                          "--lock-delay", "0s")
        held = self.cluster.json("acquire", "held", "--ttl", "3s")
        self.stop_all()
        done = self.recover(kept.data_dir).json
        self.assertGreater(done["state_index"], 0)
        self.start_all(kept)
        self.assertIn("kept", [row["namespace"] for row in
                               self.cluster.json("namespace", "list")["namespaces"]])
        self.granted_above(int(held["fencing_token"]))
        self.facts.check(self.cluster, recovered=True)

    def test_nodes_refuse_an_etcd_that_was_replaced_until_it_is_recovered(self):
        held = self.cluster.json("acquire", "held", "--ttl", "3s")
        self.stop_all()
        self.cluster.etcd.replace()
        node = self.cluster.nodes[0]
        node.start(ready=False)
        harness.wait_until(lambda: (self.cluster.status(0) or {}).get("role") == "failed",
                           lambda: f"the node refuses\n{node.logged()}")
        node.kill()
        self.recover("--block", "5s")
        self.start_all()
        self.granted_above(int(held["fencing_token"]))


if __name__ == "__main__":
    harness.main()
