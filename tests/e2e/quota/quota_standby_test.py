"""Tests leased quota for callers whose only address leads to a standby, with TLS and a limited identity."""

import http.client
import json
import ssl

from cluster import cluster_access_test
from cluster.cluster_case import PATIENCE
from lib import harness
from lib.links import Links
from locks import security_test
from quota.limiter_test import Agent


class AtStandby(cluster_access_test.Certificates):
    identity, with_token = security_test.Secured.identity, security_test.Secured.with_token

    def setUp(self):
        super().setUp()
        self.certificate("node", "/CN=node", "subjectAltName=IP:127.0.0.1")
        self.ca = ("--ca", self.path("ca.pem"))
        self.admin = self.with_token(security_test.token("root"))
        config = self.write("holdfast.toml", self.identity("root", "role = 'admin'") + self.identity(
            "app", "allow = [{ prefix = 'app/', verbs = 'lock' }]"))
        etcd = self.etcd().clients[0]
        self.nodes = [self.node(number, etcd, "--config", config, *self.files("node", "node"),
                                "--set", f"tls.cert={self.path('node.pem')}",
                                "--set", f"tls.key={self.path('node.key')}") for number in range(3)]
        self.create("app/api")

    def status(self, node):
        answer = node.run("status", "-o", "json", "--timeout", "2s", *self.ca, env=self.admin)
        return answer.json if answer.code == 0 else {}

    def cli(self, node, *words, code=0):
        return node.json(*words, *self.ca, env=self.admin, code=code)

    def with_role(self, role):
        return harness.wait_until(lambda: next((node for node in self.nodes if self.status(node).get("role") == role),
                                               None), f"a {role}", PATIENCE)

    def leader(self):
        """Returns the leader, once every other node follows it."""
        def settled():
            roles = [self.status(node).get("role") for node in self.nodes]
            return roles.count("standby") == len(roles) - 1 and "leader" in roles and self.nodes[roles.index("leader")]
        return harness.wait_until(settled, "a leader and its standbys", PATIENCE)

    def create(self, pool, region="eu"):
        self.cli(self.leader(), "quota", "create", pool, "--rate", "100/s", "--burst", "100", "--regions", region,
                 "--lease", "3s")

    def https(self, node, identity, target, body=None):
        connection = http.client.HTTPSConnection(node.address, timeout=harness.DEADLINE,
                                                 context=ssl.create_default_context(cafile=self.path("ca.pem")))
        try:
            connection.request("POST" if body else "GET", target, body and json.dumps(body),
                               security_test.bearer(security_test.token(identity)))
            return connection.getresponse().read().decode()
        finally:
            connection.close()

    def wait_status(self, agent, pool, status):
        harness.wait_until(lambda: agent.allow(pool).status == status,
                           lambda: f"{status} for {pool}\n{agent.logged()}", PATIENCE)

    def test_an_agent_gets_leases_at_first_after_a_partition_and_after_a_failover(self):
        links = Links()
        self.addCleanup(links.close)
        balancer = links.add(self.with_role("standby").address)
        link = balancer.links[None]
        agent = Agent(self.path("agent.log"), ["--endpoints", balancer.address, *self.ca, "--region", "eu", "--pools",
                                               "app/api"], self.with_token(security_test.token("app")))
        self.addCleanup(self.end, agent)
        self.wait_status(agent, "app/api", 200)
        # The agent admits requests as soon as it has a lease, and may report that it is ready a moment later.
        harness.wait_until(lambda: agent.call("GET", "/readyz").status == 200, agent.logged)

        links.cut(link)
        harness.wait_until(lambda: not json.loads(self.https(self.leader(), "root", "/v1/quota/describe?pool=app/api"))
                           ["leases"], "the lease has expired", PATIENCE)
        self.assertNotEqual(agent.allow("app/api").status, 200)
        links.heal(link)
        self.wait_status(agent, "app/api", 200)

        leader = self.leader()
        leader.kill()
        self.nodes.remove(leader)
        self.create("app/later")
        links.cut(link)
        balancer.target = ("127.0.0.1", self.with_role("standby").port)
        links.heal(link)
        self.wait_status(agent, "app/later", 200)
        self.wait_status(agent, "app/api", 200)

    def test_a_standby_passes_on_permitted_demand_and_returns_what_the_leader_knows(self):
        self.create("app/us", region="us")
        self.create("secret")
        standby = self.with_role("standby")
        renewal = {"agent": "a1", "region": "eu", "start": 1, "first": True, "demand": [
            {"pool": pool, "rate": 5000} for pool in ("app/api", "app/us", "app/missing", "secret")]}

        def renewed():
            response = json.loads(self.https(standby, "app", "/v1/quota/renew", renewal)).get("renewed", {})
            return response if response.get("offers") and response["pools_elsewhere"] else None
        response = harness.wait_until(renewed, "an offer", PATIENCE)
        self.assertEqual([offer["pool"] for offer in response["offers"]], ["app/api"])
        self.assertEqual(response["pools_elsewhere"], ["app/us"])
        self.assertEqual(response["unknown_pools"], ["app/missing", "secret"])
        self.assertEqual(json.loads(self.https(standby, "root", "/v1/quota/describe?pool=secret"))["usage"], [])
        # Dashboards add up this gauge over all nodes.
        self.assertIn("\nholdfast_quota_pools 0\n", self.https(standby, "root", "/metrics"))

        def steps_down():
            """A busy machine can cause a failover at any time, so each attempt looks at the roles again."""
            node = self.with_role("standby")
            epoch = str(self.status(node).get("epoch", 0))
            return node.run("step-down", "--epoch", epoch, *self.ca, env=self.admin).code == 0
        self.cli(standby, "step-down", "--epoch", "1000", code=75)
        harness.wait_until(steps_down, "the leader steps down")


if __name__ == "__main__":
    harness.main()
