"""Tests shared locks in a domain: requests from another region, a planned move and a promotion."""

from lib import harness
from lib import lock_calls
from lib.lock_calls import generation_of, token_of
from regions import regions_operating_test

NAMESPACE = "eu.jobs"


class SharedLocksInDomain(regions_operating_test.RegionCase):
    def setUp(self) -> None:
        super().setUp()
        store = self.etcd("store")
        self.a, self.b = (self.region(name, store, store) for name in "ab")
        self.until_done(self.a, "namespace", "create", NAMESPACE, "--lock-delay", "0s")
        self.until_done(self.a, "region", "freeze", "eu")  # This prevents a promotion on a busy machine.
        self.until_done(self.b, "describe", "gpus", "-n", NAMESPACE)
        self.at_a, self.at_b = (lock_calls.at_node(node, NAMESPACE) for node in (self.a, self.b))
        self.grants = [locks.share("gpus", limit=2, ttl="600s") for locks in (self.at_a, self.at_b)]

    def refusal_at_b(self) -> str:
        return str(self.at_b.call("acquire-shared", "gpus", limit=3)["refused"]["code"])

    def assert_new_generation_at_b(self) -> None:
        grant = self.at_b.share("gpus", limit=2)
        self.assertEqual((grant["slot"], generation_of(grant)), (0, token_of(grant)))
        self.assertGreater(generation_of(grant), max(map(token_of, self.grants)))
        self.assertEqual(self.at_b.call("describe", "gpus")["region"], "b")

    def test_another_region_sees_every_holder_and_a_move_waits_for_the_last(self) -> None:
        first, second = self.grants
        self.assertEqual((second["slot"], generation_of(second)), (1, token_of(first)))
        self.assertEqual(self.refusal_at_b(), "HELD")
        for route in ("describe", "holders"):
            self.assertEqual([holder["slot"] for holder in self.at_b.call(route, "gpus")["holders"]], [0, 1])
        broken = self.at_b.call("break-holder", "gpus", fencing_token=second["fencing_token"], reason="test",
                                dry_run=True)
        self.assertEqual(list(map(token_of, broken["holders"])), [token_of(second)])

        move = self.background(self.a, "region", "move", "eu", "--to", "b")
        for grant in self.grants:
            harness.wait_until(lambda: "not_renewed" in self.at_b.renew("gpus", grant), "the move revokes the hold")
        self.at_b.release("gpus", first)
        described = self.at_b.call("describe", "gpus")
        self.assertEqual((described["region"], described["sharing"]["holders"]), ("a", 1))
        self.assertEqual(self.refusal_at_b(), "GRANTS_BLOCKED")
        self.at_b.release("gpus", second)
        self.assertEqual(move.wait().code, 0)
        self.assert_new_generation_at_b()

    def test_the_block_of_a_promotion_covers_shared_holds(self) -> None:
        self.a.kill()
        self.until_done(self.b, "region", "promote", "eu")
        refused = self.at_b.call("acquire-shared", "gpus", limit=3)["refused"]
        self.assertEqual(refused["code"], "GRANTS_BLOCKED")
        self.assertGreater(float(refused["retry_after"].removesuffix("s")), 500, "the old holds last for 10 minutes")
        self.assertIn("not_renewed", self.at_b.renew("gpus", self.grants[1]))
        self.b.json("namespace", "unblock", NAMESPACE, "--reason", "all holders have stopped")
        self.assert_new_generation_at_b()


if __name__ == "__main__":
    harness.main()
