"""Kills the leader while readers and a writer keep arriving, at the balancer's address and at a standby."""

import collections
import concurrent.futures
import threading

from deployed import fixture
from lib import agents
from lib import harness
from lib.lock_calls import Json, Locks, generation_of, token_of

LIMIT = 3
TURNS = 5  # Each caller must hold the lock this often before the failover, and again after it.


class Resource:
    """Stands for what the lock protects. It checks each caller that enters against those inside and before."""

    def __init__(self) -> None:
        self.mutex = threading.Lock()
        self.inside: list[Json] = []
        self.fence = 0
        self.slot_tokens: dict[int, int] = {}
        self.most_inside = 0
        self.turns: collections.Counter[int] = collections.Counter()

    def enter(self, grant: Json) -> None:
        with self.mutex:
            if "shared" in grant:
                assert all("shared" in other and generation_of(other) == generation_of(grant)
                           and other["slot"] != grant["slot"] for other in self.inside), (grant, self.inside)
                assert grant["slot"] < LIMIT and generation_of(grant) >= self.fence, (grant, self.fence)
                assert token_of(grant) > self.slot_tokens.get(grant["slot"], 0), (grant, self.slot_tokens)
                self.slot_tokens[grant["slot"]] = token_of(grant)
                self.fence = generation_of(grant)
            else:
                assert not self.inside and token_of(grant) > self.fence, (grant, self.inside, self.fence)
                self.fence = token_of(grant)
            self.inside.append(grant)
            self.most_inside = max(self.most_inside, len(self.inside))

    def leave(self, grant: Json, caller: int) -> None:
        with self.mutex:
            self.inside.remove(grant)
            self.turns[caller] += 1


class Failover(agents.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.site = fixture.Fixture(self, "tcp")
        self.resource = Resource()
        self.stopped = threading.Event()

    def locks_at(self, address: str) -> Locks:
        return Locks(lambda: self.site.connect(address), token=self.site.cluster.token("app"))

    def take_turns(self, caller: int, locks: Locks, route: str, fields: Json) -> None:
        while not self.stopped.is_set():
            # A waiter may lose its place or its unconfirmed grant in the failover. It then queues again.
            response = locks.call(route, "busy", ttl="120s", wait="20s", **fields)
            assert "granted" in response or "refused" in response, response
            grant = response.get("granted")
            if grant and "renewed" in locks.renew("busy", grant):
                self.resource.enter(grant)
                assert "renewed" in locks.renew("busy", grant), grant  # This takes the place of the work.
                self.resource.leave(grant, caller)
                locks.release("busy", grant)

    def wait_for_turns(self, callers: list[concurrent.futures.Future[None]]) -> None:
        before = self.resource.turns.copy()

        def have_had_turns() -> bool:
            for ended in (caller for caller in callers if caller.done()):
                ended.result()
            return all(self.resource.turns[number] >= before[number] + TURNS for number in range(len(callers)))

        harness.wait_until(have_had_turns, lambda: f"all have their turns: {self.resource.turns}", 3 * harness.DEADLINE)

    def test_the_limit_the_slots_and_the_generation_survive(self) -> None:
        cluster = self.site.cluster
        leader = cluster.wait_leader()
        balancer = self.locks_at(self.site.balancer.address)
        standby = self.locks_at(cluster.nodes[(leader + 1) % len(cluster.nodes)].address)
        kept = [locks.share("kept", limit=LIMIT, ttl="600s") for locks in (balancer, standby)]
        balancer.release("kept", kept[0])
        readers = [(locks, "acquire-shared", {"limit": LIMIT}) for locks in (balancer, standby) * LIMIT]

        with concurrent.futures.ThreadPoolExecutor(len(readers) + 1) as pool:
            callers = [pool.submit(self.take_turns, number, *request)
                       for number, request in enumerate([*readers, (balancer, "acquire", {})])]
            try:
                self.wait_for_turns(callers)
                cluster.kill(leader)
                self.wait_for_turns(callers)
            finally:
                self.stopped.set()
        for caller in callers:
            caller.result()
        self.assertIn(self.resource.most_inside, range(2, LIMIT + 1))

        # The hold that began the generation has ended, so the new leader cannot derive it from a token.
        later = [locks.share("kept", limit=LIMIT) for locks in (balancer, standby)]
        self.assertEqual([(grant["slot"], generation_of(grant)) for grant in later],
                         [(slot, token_of(kept[0])) for slot in (0, 2)])
        self.assertEqual(standby.call("acquire-shared", "kept", limit=LIMIT)["refused"]["sharing"]["holders"], LIMIT)


if __name__ == "__main__":
    harness.main()
