"""Tests the rows of the fault table in docs/operating/regions.md on real processes. tests/cluster checks their timing
in virtual time, and chaos_regions_test.py cuts regions off under load."""

import shutil

from lib import ageing
from lib import harness
from lib.regions import WITNESS, World


class RegionFaults(harness.TestCase):
    def setUp(self):
        self.world = World(*ageing.SETTINGS)
        self.addCleanup(self.world.close)
        self.a, self.b = self.world["a"], self.world["b"]
        self.world.create("a", "eu.fenced", "--protection", "fenced")
        self.a.json("region", "freeze", "eu")  # This prevents a promotion on a busy machine.
        self.held = self.a.json("acquire", "x", "-n", "eu.fenced", "--ttl", "10m")

    def assert_still_held(self):
        self.assertEqual(self.a.json("renew", "x", "-n", "eu.fenced", "--lease-id", self.held["lease_id"])["outcome"],
                         "RENEWED")

    def assert_not_served(self, reason):
        answer = self.a.run("acquire", "y", "-n", "eu.fenced", "--timeout", "2s")
        self.assertEqual(answer.code, 69, answer)
        self.assertIn(reason, answer.err)
        self.a.json("acquire", "local")

    def test_witness_lost_then_the_tier_then_the_other_region_and_an_operator_rebuilds(self):
        facts = ageing.age(self.a)
        tier = self.world.tier
        tier.kill(*self.world.voters_at(WITNESS))
        self.a.wait_alarm("may not survive the loss of a region")
        self.assert_still_held()
        tier.kill(*self.world.voters_at("a"))
        self.a.wait_state("eu", "FAILSAFE")
        self.assert_still_held()
        self.world.kill("b")
        self.a.wait_state("eu", "LAPSED")
        self.assert_not_served("not all other regions have agreed to failsafe mode")
        tier.replace()
        self.a.wait_alarm("holdfast region recover")
        self.a.json("region", "recover", "--without", "b")
        self.a.wait_state("eu", "SERVED")
        self.assertGreater(int(self.a.json("acquire", "x", "-n", "eu.fenced")["fencing_token"]), 1 << 40)
        facts.check(self.a)

    def test_a_voter_that_was_reinstalled_as_an_empty_etcd_is_skipped(self):
        tier = self.world.tier
        (voter,) = self.world.voters_at("a")  # Region a prefers it, because it is the nearest.
        tier.kill(voter)
        shutil.rmtree(tier.data_dir(voter))
        tier.words = ("--initial-cluster", f"e{voter}=http://{tier.peers[voter]}")
        tier.start(voter)
        for node in self.a.nodes:
            node.restart()
        self.a.wait_alarm("VOTER_UNHEALTHY")
        self.a.wait_state("eu", "SERVED")
        self.assert_still_held()
        self.world.create("a", "eu.later")
        self.assertEqual(tier.call(voter, "kv/range", {"key": "AA==", "range_end": "AA=="}).get("kvs"), None)

    def test_regions_that_do_not_reach_each_other_keep_their_domains_and_a_lost_tier_is_recovered(self):
        facts = ageing.age(self.a)
        self.world.lose(("a", "b"), ("b", "a"))
        self.a.wait_alarm("region b does not respond")
        self.a.wait_state("eu", "SERVED")
        self.assert_still_held()
        self.world.heal()
        self.a.wait_healthy()
        self.world.tier.replace()
        self.b.wait_alarm("the global tier has lost state")
        self.b.json("region", "recover")
        self.a.wait_healthy()
        self.assertEqual(self.a.domain("eu")["epoch"], 1)
        self.assert_still_held()
        facts.check(self.a)

    def test_region_cut_off_and_alive_stops_though_nobody_is_promoted_and_ends_its_locks_when_it_is_back(self):
        self.world.cut_off("a")
        self.a.wait_state("eu", "LAPSED")
        self.assert_not_served("the region's ownership has expired")
        self.b.json("region", "promote", "eu")
        again = self.b.json("acquire", "x", "-n", "eu.fenced", "--ttl", "10m")
        self.assertGreater(int(again["fencing_token"]), int(self.held["fencing_token"]))
        self.world.heal()
        self.a.wait_state("eu", "ELSEWHERE")
        answer = self.a.run("renew", "x", "-n", "eu.fenced", "--lease-id", self.held["lease_id"], "-o", "json",
                            "--timeout", "25s")
        self.assertEqual((answer.json["outcome"], answer.json["region"]), ("NOT_RENEWED", "b"), answer)


if __name__ == "__main__":
    harness.main()
