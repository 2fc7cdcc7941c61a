"""Tests gossip between real nodes and agents: the member list, wrong and rotated keys, and an agent's routes."""

import os
import secrets
import signal
from typing import Any

from lib import agents
from lib import cluster
from lib import harness
from locks import metrics_test


def udp() -> str:
    return f"127.0.0.1:{harness.free_port()}"


class Case(agents.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.key = secrets.token_urlsafe(32)
        self.write("key", self.key + "\n")
        self.seed = udp()

    def node_options(self, listen: str) -> list[str]:
        return ["--set", f"gossip.listen={listen}", "--set", f"gossip.key_file={self.path('key')}",
                "--set", f"gossip.join={self.seed}"]

    def member(self, service: str, name: str, key: str = "key") -> agents.Agent:
        return self.agent(service, "--gossip", udp(), "--gossip-join", self.seed, "--gossip-key-file", self.path(key),
                          "--name", name, name=name)

    @staticmethod
    def members(observer: Any) -> dict[str, dict[str, Any]]:
        return {member["name"]: member for member in observer.json("members")["members"]}

    def wait_state(self, observer: Any, name: str, state: str) -> None:
        harness.wait_until(lambda: self.members(observer).get(name, {}).get("state") == state,
                           lambda: f"{name} is {state} in {self.members(observer)}", 60)


class Members(Case):
    def setUp(self) -> None:
        super().setUp()
        self.service = self.server(*self.node_options(self.seed))
        self.a, self.b = (self.member(self.service.address, name) for name in "ab")
        self.wait_state(self.a, "b", "ALIVE")

    def test_members_leave_die_and_come_back(self) -> None:
        self.assertEqual([(member["kind"], member["client_address"]) for member in self.members(self.a).values()
                          if member["name"] not in "ab"], [("node", self.service.address)])
        self.assertEqual(self.b.stop(), 0)
        self.wait_state(self.service, "b", "LEFT")
        self.b.start()
        self.wait_state(self.service, "b", "ALIVE")
        self.assertEqual(self.members(self.service)["b"]["incarnation"], 2)
        self.b.json("acquire", "x")
        self.b.kill()
        self.wait_state(self.a, "b", "DEAD")
        self.assertEqual(self.a.metric('holdfast_gossip_members{state="dead"}'), 1)
        self.assertEqual(self.service.json("describe", "x")["state"], "TAKEN", "gossip never decides ownership")
        os.remove(self.b.path + ".incarnation")
        self.b.start()
        self.wait_state(self.a, "b", "ALIVE")
        self.assertGreater(self.members(self.a)["b"]["incarnation"], 2)

    def test_a_paused_member_refutes_the_suspicion(self) -> None:
        self.b.process.send_signal(signal.SIGSTOP)
        self.wait_state(self.a, "b", "SUSPECT")
        self.b.process.send_signal(signal.SIGCONT)
        harness.wait_until(lambda: self.b.metric('holdfast_gossip_refuted_total{of="self"}'), "its refutation")
        self.wait_state(self.a, "b", "ALIVE")

    def test_the_key_of_another_cluster(self) -> None:
        self.write("other", secrets.token_urlsafe(32))
        stranger = self.member(self.service.address, "stranger", "other")
        harness.wait_until(lambda: "a key that this member does not have" in self.service.logged(), self.service.logged)
        harness.wait_until(lambda: "or use a key other than" in stranger.logged(), stranger.logged)
        self.assertEqual(list(self.members(stranger)), ["stranger"])
        self.assertNotIn("stranger", self.members(self.service))
        stranger.json("acquire", "x")  # The configured endpoint still works.

    def test_the_key_is_changed_while_all_run(self) -> None:
        new = secrets.token_urlsafe(32)
        for step, keys in enumerate(([self.key, new], [new, self.key], [new]), 1):
            self.write("key", "\r\n".join(keys))
            for member in (self.service, self.a, self.b):
                harness.wait_until(lambda: member.logged().count("keys reloaded") == step, member.logged)
        self.write("key", "short")
        harness.wait_until(lambda: "keeping the old ones" in self.a.logged(), self.a.logged)
        self.write("new", new)
        self.member(self.service.address, "c", "new")
        self.wait_state(self.a, "c", "ALIVE")
        self.assertEqual(self.a.metric("holdfast_gossip_refused_total"), 0)

    def test_the_metrics_match_their_documentation(self) -> None:
        documented = metrics_test.documented("### Agent sessions", "### Agent connections", "## Gossip")
        self.assertEqual({line.split()[2] for line in self.a.scrape().splitlines() if line.startswith("# TYPE")},
                         set(documented))


class BadInput(Case):
    def test_settings(self) -> None:
        agent = ["agent", "--data-dir", self.path("state"), "--gossip"]
        server = ["server", "--data-dir", self.path("data"), "--listen", udp(), "--set"]
        for words, text in (([*agent, udp()], "gossip needs a shared key"),
                            ([*agent, udp(), "--gossip-key-file", self.write("short", "secret")], "only 6 characters"),
                            ([*agent, udp(), "--gossip-key-file", self.path("key"), "--gossip-address", "0.0.0.0"],
                             "other members cannot send to"),
                            ([*agent, udp(), "--gossip-key-file", self.path("key"), "--name", "a b"], "without spaces"),
                            ([*server, f"gossip.join={udp()}"], "gossip requires both gossip.listen")):
            answer = harness.run(*words)
            self.assertEqual(answer.code, 64, answer)
            self.assertIn(text, answer.err)
        self.assertIn("gossip is not enabled", self.server().json("members", code=64)["error"]["message"])


class Routes(Case):
    def test_an_agent_finds_the_nodes_that_nobody_told_it_of(self) -> None:
        etcd = cluster.Etcd(self.folder, 1)
        self.addCleanup(etcd.close)
        stranger = self.server(*self.node_options(udp()), name="stranger")
        first, second = (self.server("--etcd", etcd.clients[0], "--node", name, "--node-listen", udp(),
                                     *self.node_options(listen), name=name)
                         for name, listen in (("first", self.seed), ("second", udp())))
        agent = self.member(first.address, "a")
        lease = agent.json("acquire", "x")["lease_id"]
        harness.wait_until(lambda: len({member["cluster"] for member in self.members(agent).values()}) == 3 and
                           self.members(agent).get("second", {}).get("way") == "OPEN", lambda: self.members(agent))
        first.kill()
        harness.wait_until(lambda: agent.run("acquire", "y").code == 0, agent.logged)
        agent.json("renew", "x", "--lease-id", lease)
        self.assertEqual([item["resource"] for item in second.json("list")["resources"]], ["x", "y"])
        self.assertEqual(stranger.json("list")["resources"], [])


if __name__ == "__main__":
    harness.main()
