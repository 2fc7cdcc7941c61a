"""What an operator tries first at the balancer's address: curl, `doctor` and the console, while nothing fails."""

import json
import subprocess

from clients import conformance
from deployed import callers
from deployed import fixture
from lib import agents
from lib import harness


class Smoke:
    mode = None
    console_page = None

    def setUp(self):
        super().setUp()
        self.site = fixture.Fixture(self, self.mode)
        self.balancer = self.site.balancer

    def curl(self, path, *words):
        """Returns the status and the body. Like a browser, curl offers HTTP/2."""
        token = self.site.cluster.token("app")
        done = subprocess.run(
            ["curl", "-sS", "--noproxy", "*", "--cacert", self.balancer.ca, "-w", "\n%{http_code}", "-H",
             "Authorization: Bearer " + token, *words, f"https://{self.balancer.address}{path}"],
            capture_output=True, text=True, timeout=harness.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        body, _, status = done.stdout.rpartition("\n")
        return int(status), body.strip()

    def doctor(self):
        return harness.run("doctor", "--token-file", self.site.cluster.token_file("admin"), env=self.site.env)

    def each_node(self):
        for name in self.balancer.names:
            self.balancer.send_only_to(name)
            yield name

    def test_every_node_serves_every_caller(self):
        site = self.site
        site.cli("quota", "create", callers.POOL, "--rate", "100/s", "--burst", "1200", "--regions", "eu,us")
        site.cli("quota", "create", "plan", "--mode", "central", "--per-key", "--rate", "1/d", "--burst", "1")
        for node in self.each_node():
            with self.subTest("health checks", node=node):
                self.assertEqual(self.curl("/readyz"), (200, "ready"))
            with self.subTest("health checks with HEAD", node=node):
                self.assertEqual(self.curl("/healthz", "--head", "--http1.1")[0], 200)
            with self.subTest("a rate limit refuses", node=node):
                request = json.dumps({"pool": "plan", "key": node})
                self.assertEqual([self.curl("/v1/allow", "--json", request)[0] for _ in range(2)], [200, 429])
            with self.subTest("doctor", node=node):
                # On a busy machine, an etcd member can miss one of the node's health checks.
                harness.wait_until(lambda: self.doctor().code == 0, lambda: f"doctor passes: {self.doctor()}")
            with self.subTest("an agent leases quota", node=node):
                agent = callers.Agent(site, f"agent-{node}", "eu")
                harness.wait_until(agent.admits, agent.agent.logged)
                agent.agent.stop()

    def test_the_console(self):
        self.site.cli("acquire", "job", "--ttl", "10m")
        code = callers.browse(self.site, self.balancer.address, self.console_page)
        self.assertEqual(code, 0, "the browser test has failed, as printed above")


class Tcp(Smoke, agents.TestCase):
    mode = "tcp"
    console_page = "/ui"


class Proxy(Smoke, agents.TestCase):
    mode = "proxy"
    console_page = "/holdfast/ui"


def load_tests(_loader, suites, _pattern):
    return conformance.ConcurrentSuite(suites, 2)


if __name__ == "__main__":
    harness.main()
