"""Tests shared requests at a cluster that is still below feature level 6: at its leader, a standby and an agent."""

from lib import agents
from lib import harness
from lib import lock_calls
from lib.cluster import Cluster, Etcd


class BelowLevelSix(agents.TestCase):
    def test_shared_requests_fail_without_a_trace_until_the_level_is_raised(self) -> None:
        etcd = Etcd(self.folder, 1)
        self.addCleanup(etcd.close)
        cluster = Cluster("--set", "initial_feature_level=5", size=2, shared_etcd=etcd)
        self.addCleanup(cluster.close)
        agent = self.agent(cluster.nodes[1 - cluster.wait_leader()].address)
        ways_in = [*map(lock_calls.at_node, cluster.nodes), lock_calls.at_agent(agent)]

        for locks in ways_in:
            for error in (locks.call("acquire-shared", "gpus", limit=3, request_id="again"),
                          locks.call("break-holder", "gpus", fencing_token="1", reason="test")):
                self.assertEqual(error["field"], "level", error)
                self.assertIn("needs feature level 6", error["detail"])
            self.assertEqual(locks.call("describe", "gpus")["state"], "FREE")
        self.assertEqual(agent.metric("holdfast_agent_holds"), 0)

        cluster.json("feature-level", "6")
        first = ways_in[-1].share("gpus", limit=3, request_id="again")
        self.assertEqual([first["slot"], *(locks.share("gpus", limit=3)["slot"] for locks in ways_in[:-1])], [0, 1, 2])


if __name__ == "__main__":
    harness.main()
