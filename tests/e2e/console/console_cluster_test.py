"""The console on a cluster: a step-down, and a failover while the page is open."""

import browser
from lib import harness
from lib.cluster import Cluster


class OnACluster(browser.TestCase):
    def test_leader_changes(self):
        audit = self.path("audit.log")  # All nodes append to it.
        cluster = Cluster("--set", f"audit_log={audit}")
        self.addCleanup(cluster.close)

        def each_member(action):
            return lambda: [action(number) for number in range(len(cluster.etcd.clients))]

        self.browse("cluster", {"urls": [browser.url_of(node) for node in cluster.nodes], "auditLog": audit},
                    leader=cluster.wait_leader, kill=lambda number: cluster.nodes[number].kill(),
                    start=lambda number: cluster.nodes[number].start(),
                    kill_etcd=each_member(cluster.etcd.kill), start_etcd=each_member(cluster.etcd.start))


if __name__ == "__main__":
    harness.main()
