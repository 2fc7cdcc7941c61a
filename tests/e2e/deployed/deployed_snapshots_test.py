"""Incremental snapshots in the cluster as it is deployed, while clients keep using a standby through the balancer."""

from cluster import incremental_snapshots_test as snapshots
from deployed import callers
from deployed import fixture
from lib import agents
from lib import harness


class DeployedSnapshots(agents.TestCase):
    def as_application(self, *words):
        answer = harness.run(*words, "-o", "json", env=self.site.env)
        if answer.code != 0:
            failures = [line for line in self.site.balancer.logged().splitlines() if " 200 " not in line]
            self.fail("\n".join([str(answer), *failures[-20:]]))
        return answer.json

    def load_until(self, condition, what):
        # Each round opens new TLS connections. On a busy machine, many handshakes would use up a short round, and
        # exceed the proxy's timeouts.
        def loaded():
            self.as_application("bench", "locks", "--mode", "http", "--concurrency", "24", "--warm-up", "10ms",
                                "--duration", "8s", "--request-ids", "remembered", "--quiet")
            return condition()
        harness.wait_until(loaded, what, 240)

    def test_holders_and_request_ids_survive_snapshots_a_restart_of_all_nodes_and_a_restore(self):
        site = self.site = fixture.AgedFixture(self, "proxy")
        cluster = site.cluster
        leader = cluster.nodes[cluster.wait_leader()]
        standbys = [node for node in cluster.nodes if node is not leader]
        site.balancer.send_only_to(standbys[0].name)
        grant = self.as_application(*snapshots.KEPT)
        site.cli("quota", "create", callers.POOL, "--rate", "100/s", "--burst", "1200", "--regions", "eu")
        agent = callers.Agent(site, "agent", "eu")
        agent.hold()

        self.load_until(lambda: all(map(snapshots.extents_of, standbys))
                        and int(cluster.leader_status()["journal_first_index"]) > 1, "extents and a trimmed log")
        agent.check_holds()
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        cluster.wait_leader()
        site.balancer.send_only_to(*site.balancer.names)
        self.assertEqual(grant["lease_id"], self.as_application(*snapshots.KEPT)["lease_id"])
        for name, token in agent.tokens.items():
            self.assertEqual(token, site.describe(name)["token"])

        site.fault_backup(standbys[0])
        site.fault_restore()
        cluster.wait_leader()
        self.assertEqual(int(grant["fencing_token"]), site.describe("kept")["token"])


if __name__ == "__main__":
    harness.main()
