"""Tests the history of a cluster's leaders with each cause, and what a standby can tell."""

import datetime
import shutil

from lib import ageing
from lib import harness
from lib import inspection
from lib.inspection import pick

CHANGES = "/v1/leader-changes"


class Case(inspection.TestCase):
    def start(self, size, *words):
        """Starts nodes over one etcd member. The first one leads."""
        self.store = self.etcd()
        identities = self.identities(root='role = "admin"', user='namespaces = ["other"]')
        self.nodes = {}
        for name in (f"n{number}" for number in range(size)):
            self.nodes[name] = inspection.Client(self, self.node(name, self.store, *identities, *words), "root")
            self.wait_history(lambda changes: changes)

    def running(self):
        return [node for node in self.nodes.values() if node.server.process.poll() is None]

    def wait_history(self, condition):
        """Waits until all running nodes serve and have the same history, which must meet the condition."""
        def histories():
            return [node.get(CHANGES)["changes"] for node in self.running()]

        def agreed():
            first, *others = histories()
            return (condition(first) and all(other == first for other in others)
                    and not any(node.get("/v1/status")["problem"] for node in self.running()) and first)
        return harness.wait_until(agreed, lambda: f"one history in {histories()}")

    def change(self, provoke):
        """Returns the first leader change after provoke(), which gets the client of the leader."""
        before = self.wait_history(lambda changes: changes)
        provoke(self.nodes[before[0]["to_node"]])
        after = self.wait_history(lambda changes: changes and changes[0] != before[0])
        start = after.index(before[0])
        self.assertEqual(after[start:], before[:16 - start])
        change = after[start - 1]
        self.assertEqual((change["from_node"], int(change["epoch"])),
                         (before[0]["to_node"], int(before[0]["epoch"]) + 1))
        return change


class History(Case):
    def test_the_first_leader_a_crash_and_a_shutdown(self):
        self.start(3)
        first = self.nodes["n2"].get(CHANGES)["changes"][-1]
        self.assertEqual(pick([first], "cause", "from_node", "to_node"), [("FIRST_LEADER", "", "n0")])
        age = datetime.datetime.now(datetime.timezone.utc) - datetime.datetime.fromisoformat(first["at"])
        self.assertLess(abs(age), datetime.timedelta(minutes=5))

        for cause, provoke in (("LEADER_SILENT", lambda leader: leader.server.kill()),
                               ("SHUTDOWN", lambda leader: leader.server.stop())):
            change = self.change(provoke)
            self.assertEqual(pick([change], "cause", "principal", "reason"), [(cause, "", "")])
            self.nodes[change["from_node"]].server.start()

        history = self.wait_history(lambda changes: changes)
        for node in self.nodes.values():
            shown = node.cli("node", "history")["changes"]
            self.assertEqual(pick(shown, "cause", "from", "to"), pick(history, "cause", "from_node", "to_node"))
            self.assertEqual(node.cli("status")["last_leader_change"], shown[0])
        self.assertEqual(inspection.Client(self, self.nodes["n0"].server, "user").get(CHANGES)["changes"], history)

    def test_a_restart_keeps_the_history_and_a_recovery_drops_it(self):
        self.start(1, *ageing.SETTINGS)
        self.assertEqual(self.change(lambda leader: leader.server.restart())["cause"], "RESTART")
        self.assertEqual(self.change(lambda leader: (leader.server.stop(), leader.server.start()))["cause"], "SHUTDOWN")

        server = self.nodes["n0"].server
        ageing.age(ageing.Access([server.address], server.logged, token=inspection.token_of("root"),
                                 etcdctl_flags=self.store.etcdctl_flags()))
        server.kill()
        shutil.rmtree(server.data_dir)
        answer = harness.run("recover", "--etcd", self.store.clients[0], "--block", "5s", timeout=60)
        self.assertEqual(answer.code, 0, answer)
        server.start()
        self.assertEqual(pick(self.wait_history(lambda changes: changes), "cause", "from_node", "to_node"),
                         [("RECOVERY", "", "n0")])

    def test_a_step_down_through_a_standby_needs_the_current_epoch(self):
        self.start(2)
        history = self.wait_history(lambda changes: changes)
        leader = history[0]["to_node"]
        (standby,) = self.nodes.keys() - {leader}
        self.nodes[standby].cli("namespace", "list")  # It retries until the standby has its link to the leader.
        epoch = int(self.nodes[standby].get("/v1/status")["epoch"])

        def steps_down(node, **fields):
            return self.nodes[node].post("/v1/step-down", **fields)["stepping_down"]
        self.assertFalse(steps_down(standby, reason="no epoch"))
        self.assertFalse(steps_down(standby, reason="future epoch", epoch=epoch + 1))
        self.assertEqual(self.nodes[standby].post("/v1/step-down", 400, reason="x" * 257, epoch=epoch)["field"],
                         "reason")
        inspection.Client(self, self.nodes[standby].server, "user").post("/v1/step-down", 403, epoch=epoch)

        change = self.change(lambda _: self.assertTrue(steps_down(standby, reason="<i>patch</i>", epoch=epoch)))
        self.assertEqual(pick([change], "cause", "to_node", "principal", "reason"),
                         [("STEP_DOWN", standby, "root", "<i>patch</i>")])
        for node in self.nodes:
            self.assertFalse(steps_down(node, reason="stale epoch", epoch=epoch))
        self.assertEqual(self.wait_history(lambda changes: changes), [change, *history])

        # Only the node that received a request has its line, whatever the outcome was.
        for name, reasons in ((leader, ["stale epoch"]),
                              (standby, ["no epoch", "future epoch", "<i>patch</i>", "stale epoch"])):
            self.assertEqual(pick(self.audited_reasons(self.nodes[name].server, name), "verb", "principal", "reason"),
                             [("STEP_DOWN", "root", reason) for reason in reasons])

    def test_the_last_16_changes_are_kept(self):
        self.start(2)
        for number in range(17):
            change = self.change(lambda leader, reason=f"round {number}": leader.cli("step-down", "--reason", reason))
            self.assertEqual(pick([change], "cause", "reason"), [("STEP_DOWN", f"round {number}")])
        self.assertEqual(len(self.nodes["n0"].cli("node", "history")["changes"]), 16)


class Standby(Case):
    def test_it_shows_the_demand_for_a_pool_and_counts_the_commands_of_the_leader(self):
        self.start(2)
        leader, standby = self.nodes.values()
        leader.cli("quota", "create", "api", "--rate", "100/s", "--burst", "100", "--regions", "eu")
        self.assertIn("renewed", leader.post("/v1/quota/renew", agent="a1", region="eu", start=1, first=True,
                                             demand=[{"pool": "api", "rate": 5000}]))
        for node in (leader, standby):
            (usage,) = harness.wait_until(lambda at=node: at.get("/v1/quota/describe", pool="api")["usage"], "demand")
            self.assertEqual((usage["agent"], usage["region"], usage["demand"]["rate"]), ("a1", "eu", "5000"))
            (listed,) = node.get("/v1/quota/list")["pools"]
            self.assertEqual([one["demand"]["rate"] for one in listed["usage"]], ["5000"])
        self.assertFalse(standby.get("/v1/quota/describe", pool="missing")["exists"])

        leader.acquire("a")
        harness.wait_until(lambda: standby.names() == ["a"], "the lock at the standby")
        harness.wait_until(lambda: standby.get("/v1/activity")["grants"] == "1", "the grant at the standby")


if __name__ == "__main__":
    harness.main()
