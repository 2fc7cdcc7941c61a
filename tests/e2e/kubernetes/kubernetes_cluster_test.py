"""The Kubernetes Lease API in a cluster and across regions."""

import unittest

from lib import harness
from lib.cluster import Cluster
from lib.kubernetes import Leases, holder_of, lease, token_of, with_holder
from lib.regions import World


def wait_lead(leases, identity, seconds=300):
    return harness.wait_until(lambda: leases.lead("db", identity, seconds), f"{identity} leads", 2 * harness.DEADLINE)


class InACluster(unittest.TestCase):
    def test_a_lease_survives_a_failover(self):
        cluster = Cluster()
        self.addCleanup(cluster.close)
        leader = cluster.wait_leader()
        leases = Leases(cluster.nodes[(leader + 1) % 3].address)
        leases.get("db", 404)
        first = leases.create(lease("db", "a"))
        leases.create(lease("other", "old"))
        leases.delete("other")
        leases.create(lease("other", "new"))
        seen = leases.update(first)["metadata"]["resourceVersion"]

        cluster.nodes[leader].kill()
        cluster.wait_leader(but=leader)
        renewed = wait_lead(leases, "a")
        self.assertEqual(token_of(renewed), token_of(first))
        leases.update(with_holder(renewed, "b"), 409)
        with leases.watch(resourceVersion=seen) as events:
            kind, changed = next(events)
            self.assertEqual((kind, holder_of(changed)), ("MODIFIED", "a"))
        self.assertEqual(token_of(leases.patch("db", lease("db", "a"))), token_of(first))
        # The new leader refuses the release that "old" may send, although it was a standby when "old" led.
        self.assertIn("former leader", leases.update(with_holder(leases.get("other"), ""), 422)["message"])


class AcrossRegions(unittest.TestCase):
    def test_electors_of_two_regions_share_a_lease_which_moves_with_its_domain(self):
        world = World(nodes=1)
        self.addCleanup(world.close)
        world.create("a", "eu.control", "--protection", "fenced")
        world["b"].wait(lambda: world["b"].try_json("namespace", "alias", "control", "eu.control"), "the alias")
        in_a, in_b = Leases(world["a"].nodes[0].http, "eu.control"), Leases(world["b"].nodes[0].http, "control")

        first = wait_lead(in_a, "in-a")
        self.assertEqual(in_b.get("db")["metadata"], {**first["metadata"], "namespace": "control"})
        in_b.update(with_holder(in_b.get("db"), "in-b"), 409)
        version = in_b.list()["metadata"]["resourceVersion"]
        with in_b.watch(resourceVersion=version) as events:
            in_a.update(with_holder(first, ""))
            second = wait_lead(in_b, "in-b")
            self.assertEqual([holder_of(next(events)[1]) for _ in range(2)], ["", "in-b"])
        self.assertGreater(token_of(second), token_of(first))

        world["a"].json("region", "move", "eu", "--to", "b")
        world["b"].wait(lambda: in_b.call("GET", "/db")[0] == 404, "the domain begins without its objects")
        in_b.update(second, 409)
        third = wait_lead(in_a, "in-a")
        self.assertGreater(token_of(third), token_of(second))
        in_a.update(with_holder(third, ""), 422)  # "in-b" has led in the other region's log, and may send this.
        self.assertGreater(int(third["metadata"]["resourceVersion"]), int(second["metadata"]["resourceVersion"]))
        with in_b.watch(resourceVersion=version) as events:
            self.assertEqual([(kind, status["code"]) for kind, status in events], [("ERROR", 410)])


if __name__ == "__main__":
    harness.main()
