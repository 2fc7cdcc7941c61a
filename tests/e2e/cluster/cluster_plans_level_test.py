"""Tests the rate limit features of level 6 at a cluster that is still below it: at its leader and at a standby."""

import functools
import http.client

from lib import harness
from lib.cluster import Cluster, Etcd
from lib.quota_calls import TOKEN, Pool

SPEC = {"tokens": TOKEN, "period_seconds": 3600, "burst": 3 * TOKEN, "per_key": True, "allow_refund": True}
PLAN = {"tokens": TOKEN, "period_seconds": 3600, "burst": 10 * TOKEN}


class BelowLevelSix(harness.TestCase):
    def test_new_requests_change_nothing_until_the_level_is_raised_and_the_counts_survive_that(self) -> None:
        etcd = Etcd(self.folder, 1)
        self.addCleanup(etcd.close)
        cluster = Cluster("--set", "initial_feature_level=5", size=2, shared_etcd=etcd)
        self.addCleanup(cluster.close)
        pools = [Pool("api", functools.partial(http.client.HTTPConnection, node.address, timeout=harness.DEADLINE))
                 for node in cluster.nodes]
        pools[0].manage("set", spec=SPEC)
        requests = [("/v1/quota/central/set-plans", {"changes": [{"key": "ann", "plan": PLAN}]}),
                    ("/v1/quota/central/set", {"spec": SPEC, "store_keys": True}),
                    ("/v1/allow", {"key": "ann", "wait": "1s"}),
                    ("/v1/allow", {"key": "ann", "action": "refund", "cost": 0, "window": 0})]

        for pool in pools:
            self.assertEqual(pool.allow("ann")[0], 200)
            for path, fields in requests:
                error = pool.once(path, **fields)[1]
                self.assertIn("needs feature level 6", str(error), path)
        for pool in pools:
            self.assertEqual(pool.manage("usage")["keys"][0]["current"]["limit"], str(3 * TOKEN))

        cluster.json("feature-level", "6")
        for path, fields in requests:
            self.assertEqual(pools[1].once(path, **fields)[0], 200, path)
        self.assertEqual([int(pool.allow("ann")[1]["remaining"]) for pool in pools], [6, 5])


if __name__ == "__main__":
    harness.main()
