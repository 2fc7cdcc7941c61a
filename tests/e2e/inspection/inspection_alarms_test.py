"""Tests the alarms of a node in the API, `status` and `doctor`, and that searches work while they are raised."""

from unittest import mock

from lib import ageing
from lib import harness
from lib import inspection
from lib.inspection import ORDERS, SESSIONS, WAITS, pick


class Alarms(inspection.TestCase):
    def start_nodes(self, etcd):
        """Returns a client for the leader and one for a standby."""
        nodes = []
        for name in ("n0", "n1"):
            nodes.append(inspection.Client(self, self.node(name, etcd)))
            nodes[-1].wait_no_alarms()
        return nodes

    def assert_alarm(self, node, code, subject):
        """Waits for the alarm, and checks that `status` shows it too."""
        alarm = node.wait_alarm(code)
        self.assertEqual(alarm["subject"], subject)
        self.assertTrue(alarm["message"] and alarm["next_step"], alarm)
        self.assertIn((code, subject, alarm["next_step"]),
                      pick(node.cli("status")["node_alarms"], "code", "subject", "next"))
        return alarm

    def assert_doctor_warns(self, node, alarm):
        self.assertIn(("warning " + alarm["code"], True, alarm["next_step"]),
                      pick(node.cli("doctor")["checks"], "check", "sound", "next"))

    def test_a_node_that_is_down(self):
        leader, standby = self.start_nodes(self.etcd())
        harness.wait_until(lambda: len(leader.get("/v1/status")["node"]["nodes"]) == 2, "the leader knows the standby")
        standby.server.kill()
        self.assert_doctor_warns(leader, self.assert_alarm(leader, "NODE_DOWN", "n1"))
        standby.server.start()
        leader.wait_no_alarms()

    def test_an_etcd_member_that_is_down(self):
        etcd = self.etcd(size=3)
        node = inspection.Client(self, self.node("n0", etcd))
        node.wait_no_alarms()
        follower = (etcd.leader() + 1) % 3
        etcd.kill(follower)
        self.assert_alarm(node, "ETCD_MEMBER_DOWN", etcd.clients[follower])
        self.assertIn(etcd.clients[follower], node.server.run("doctor").out)
        etcd.start(follower)
        node.wait_no_alarms()

    def test_advice_about_etcd_is_an_alarm_so_the_console_shows_it_too(self):
        with mock.patch.object(harness, "ETCD_FOLDER", harness.etcd_folder("3.4")):
            etcd = self.etcd()
        node = inspection.Client(self, self.node("n0", etcd))
        alarm = self.assert_alarm(node, "ETCD_ADVISORY", etcd.clients[0])
        self.assertIn("known bugs", alarm["message"])
        self.assertEqual(pick(node.cli("status")["node"]["etcd"], "advice"), [alarm["message"]])

    def test_searches_work_without_a_leader(self):
        etcd = self.etcd()
        leader, standby = self.start_nodes(etcd)
        leader.open_session(owner="session")
        leader.acquire("a")
        leader.enqueue("a")
        harness.wait_until(lambda: standby.names(WAITS), "the waiter at the standby")
        etcd.kill(0)
        leader.server.kill()

        self.assert_alarm(standby, "NOT_SERVING", "n1")
        self.assertFalse(standby.cli("doctor", "--timeout", "2s", code=69)["sound"])
        for order in ORDERS:
            self.assertEqual(standby.names(order=order), ["a"])
        self.assertEqual(pick(standby.rows(SESSIONS), "owner"), ["session"])
        self.assertEqual(pick(standby.cli("waits")["waits"], "name"), ["a"])
        self.assertEqual(pick(standby.cli("search")["locks"], "name"), ["a"])
        self.assertEqual(standby.cli("node", "history")["changes"][-1]["cause"], "FIRST_LEADER")
        self.assertEqual(standby.cli("whoami")["role"], "admin")
        self.assertEqual(standby.get("/v1/activity")["grants"], "1")

        etcd.start(0)
        harness.wait_until(lambda: "NOT_SERVING" not in standby.alarms(), "the standby has taken over")

    def test_grants_are_blocked_after_a_restore(self):
        server = self.server(*ageing.SETTINGS)
        node = inspection.Client(self, server)
        for name in ("z", "a", "m"):
            node.acquire(name)
        node.post("/v1/elections/campaign", acquire={"resource": "leader", "ttl": inspection.LONG}, value="me")
        facts = ageing.age(server)
        server.stop()
        self.assertEqual(harness.run("backup", server.data_dir, self.path("backup")).code, 0)
        server.data_dir = self.path("restored")
        self.assertEqual(harness.run("restore", self.path("backup"), server.data_dir).code, 0)
        server.start()
        facts.check(server, recovered=True)

        self.assert_doctor_warns(node, self.assert_alarm(node, "GRANTS_BLOCKED", ""))
        self.assertEqual(node.names(namespace="default", order="AGE", page_size=1), ["z", "a", "m", "leader"])
        self.assertEqual(node.names(namespace="default", elections=True), ["leader"])
        node.cli("namespace", "unblock", "--all", "--reason", "nobody is left")
        node.wait_no_alarms()
        node.acquire("b")
        self.assertEqual(node.names(order="AGE")[-1], "b")


if __name__ == "__main__":
    harness.main()
