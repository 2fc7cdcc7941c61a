"""Tests `holdfast agent`: what two regions admit together, operation without the service, restarts, the state
directory, and the responses to programs and to reverse proxies."""

import http.client
import json
import os
import threading
import time
from typing import Any

from lib import harness
from locks import metrics_test

JSON = {"Content-Type": "application/json"}


class Reply:
    def __init__(self, response: http.client.HTTPResponse) -> None:
        self.status = response.status
        self.headers = response.headers
        self.text = response.read().decode()

    @property
    def json(self) -> dict[str, Any]:
        return json.loads(self.text)

    def __repr__(self) -> str:
        return f"{self.status} {dict(self.headers)}\n{self.text}"


class Peer:
    """One connection to an HTTP listener."""

    def __init__(self, address: str) -> None:
        self.connection = http.client.HTTPConnection(address, timeout=harness.DEADLINE)

    def call(self, method: str, target: str, body: Any = None, headers: dict[str, str] | None = None) -> Reply:
        text = body if body is None or isinstance(body, str) else json.dumps(body)
        self.connection.request(method, target, text, headers or (JSON if body is not None else {}))
        return Reply(self.connection.getresponse())

    def post(self, target: str, body: Any) -> Reply:
        return self.call("POST", target, body)

    def close(self) -> None:
        self.connection.close()


class Agent(harness.Daemon):
    """A `holdfast agent` process with its own log. It is ready when the constructor returns."""

    def __init__(self, log: str, region: str, service: str, *words: str) -> None:
        self.http = f"127.0.0.1:{harness.free_port()}"
        super().__init__(log)
        self.launch([harness.BINARY, "agent", "--region", region, "--endpoints", service, "--http", self.http, *words],
                    "agent is ready")
        self.peer = Peer(self.http)

    def allow(self, pool: str = "api", **more: Any) -> Reply:
        return self.peer.post("/v1/allow", {"pool": pool, **more})

    def admits(self) -> bool:
        return self.allow().status == 200


class AgentTest(harness.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.http = f"127.0.0.1:{harness.free_port()}"
        self.service = self.server("--http", self.http)

    def post(self, target: str, body: dict[str, Any]) -> dict[str, Any]:
        peer = Peer(self.http)
        self.addCleanup(peer.close)
        reply = peer.post(target, body)
        self.assertEqual(reply.status, 200, reply)
        return reply.json

    def pool(self, rate: int, burst: int, **more: Any) -> None:
        """Creates the pool `api`. `rate` and `burst` are in whole tokens."""
        spec = {"limit": {"rate": rate * 1000, "burst": burst * 1000},
                "regions": [{"name": "eu"}, {"name": "us"}], **more}
        self.assertTrue(self.post("/v1/quota/set", {"pool": "api", "spec": spec})["accepted"])

    def central(self, pool: str, **spec: Any) -> None:
        """Creates a central pool. Amounts are in thousandths of a token."""
        spec.setdefault("timeout", "30s")
        self.assertTrue(self.post("/v1/quota/central/set", {"pool": pool, "spec": spec})["accepted"])

    def leases(self) -> list[dict[str, Any]]:
        return self.post("/v1/quota/describe", {"pool": "api"}).get("leases", [])

    def agent(self, region: str, *words: str) -> Agent:
        agent = Agent(self.path(region + ".log"), region, self.service.address, *words)
        self.addCleanup(self.end, agent)
        self.addCleanup(agent.peer.close)
        return agent


class Decisions(AgentTest):
    @staticmethod
    def load(agent: Agent, until: float, admitted: list[tuple[float, float]]) -> None:
        """Sends requests as fast as one connection can, and records when each admitted request began and ended."""
        peer = Peer(agent.http)
        while (before := time.monotonic()) < until:
            if peer.post("/v1/allow", {"pool": "api"}).status == 200:
                admitted.append((before, time.monotonic()))
        peer.close()

    def test_all_regions_together_stay_within_rate_and_burst(self) -> None:
        rate, burst = 50, 20
        self.pool(rate, burst)
        agents = [self.agent("eu"), self.agent("us")]
        begun = time.monotonic()
        admitted: list[list[tuple[float, float]]] = [[], []]
        threads = [threading.Thread(target=self.load, args=(agent, begun + 12, times))
                   for agent, times in zip(agents, admitted)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertGreater(min(len(times) for times in admitted), rate, "a region got next to nothing")
        both = sorted(admitted[0] + admitted[1], key=lambda times: times[1])
        self.assertGreater(len(both), rate * 6, "most of the quota was not spent")
        for start in sorted({before for before, _ in both}):
            count = 0
            for before, after in both:
                if before >= start:
                    count += 1
                    self.assertLessEqual(count, rate * (after - start) + burst, f"within {after - start} s")

    def test_a_refusal_says_when_to_come_back(self) -> None:
        self.pool(1, 5)
        agent = self.agent("eu")
        harness.wait_until(agent.admits, "a first token")
        refused = harness.wait_until(lambda: (reply := agent.allow(cost=4)).status == 429 and reply, "a refusal")
        self.assertEqual(refused.headers["Content-Type"], "application/problem+json")
        self.assertTrue(refused.json["type"].endswith("#quota-exceeded"), refused)
        wait = int(refused.headers["Retry-After"])
        self.assertIn(wait, range(1, 6), refused)
        self.assertTrue(refused.headers["RateLimit"].endswith(f";t={wait}"), refused)
        self.assertIn('"rate";q=60;w=60', refused.headers["RateLimit-Policy"])
        self.assertEqual(agent.allow(cost=6).status, 400, "more than the pool can hold")

    def test_the_first_request_waits_for_its_lease(self) -> None:
        self.pool(100, 100)
        reply = self.agent("eu", "--first-lease-wait", "20s").allow()
        self.assertEqual(reply.status, 200, reply)

    def test_a_leased_pool_can_be_charged_but_has_no_keys_or_refunds(self) -> None:
        self.pool(1, 100)
        agent = self.agent("eu")
        harness.wait_until(agent.admits, "a first token")
        for more, field in (({"key": "ann"}, "key"), ({"action": "refund"}, "action"), ({"action": "reset"}, "action")):
            reply = agent.allow(**more)
            self.assertEqual((reply.status, reply.json["field"]), (400, field), reply)
        self.assertEqual(agent.allow(action="charge", cost=200).status, 200)
        refused = agent.allow(action="check")
        self.assertEqual(refused.status, 429, refused)
        self.assertGreater(int(refused.headers["Retry-After"]), 1, refused)

    def test_an_unknown_pool_or_region_is_named(self) -> None:
        self.pool(1000, 1000)
        agent = self.agent("asia")
        for pool, field in (("nowhere", "pool"), ("api", "region")):
            reply = harness.wait_until(lambda: (response := agent.allow(pool)).status == 404 and response, agent.logged)
            self.assertEqual(reply.json["field"], field, reply)
        self.assertEqual(agent.peer.call("GET", "/v1/check?pool=nowhere").status, 429)
        agent.allow("late")
        harness.wait_until(lambda: agent.allow("late").status == 404, agent.logged)
        spec = {"limit": {"rate": 9000, "burst": 9000}, "regions": [{"name": "asia"}]}
        self.post("/v1/quota/set", {"pool": "late", "spec": spec})
        harness.wait_until(lambda: agent.allow("late").status == 200, "a pool that was made later")

    def test_reverse_proxies_get_a_status_without_a_body(self) -> None:
        self.pool(1000, 1000)
        agent = self.agent("eu")
        harness.wait_until(agent.admits, "a first token")
        for target, headers in (("/v1/check?pool=api&cost=0.5", {}), ("/v1/check", {"X-Holdfast-Pool": "api"})):
            reply = agent.peer.call("GET", target, headers=headers)
            self.assertEqual((reply.status, reply.text), (200, ""), reply)
        reply = agent.peer.call("GET", "/v1/check?pool=nowhere")
        self.assertEqual((reply.status, reply.text), (429, ""), reply)
        self.assertTrue(reply.headers["Retry-After"])

    def test_metrics_and_explain_show_what_happens(self) -> None:
        self.pool(1, 5)
        # Only an agent with rules has the metrics about their reloads.
        with open(self.path("rules.yaml"), "w") as rules:
            rules.write("domain: shop\ndescriptors:\n  - key: tenant\n    pool: api\n")
        agent = self.agent("eu", "--rules", rules.name, "--grpc", f"127.0.0.1:{harness.free_port()}")
        harness.wait_until(agent.admits, "a first token")
        harness.wait_until(lambda: agent.allow(cost=4).status == 429, "a refusal")

        scrape = metrics_test.Scrape(agent.peer.call("GET", "/metrics").text)
        page = metrics_test.documented("### Agent quota", "### Agent connections")
        self.assertEqual(set(page), set(scrape.types))
        self.assertGreaterEqual(scrape.value("holdfast_agent_requests_total", pool="api", result="empty"), 1)
        self.assertGreater(scrape.value("holdfast_agent_lease_left_seconds"), 5)

        def explained() -> dict[str, Any]:
            return self.service.json("quota", "explain", "api", "--region", "eu")
        response = harness.wait_until(lambda: (answer := explained()).get("reason") == "EMPTY" and answer,
                                      "the agent's next renewal")
        self.assertEqual(response["cost_milli"], 4000, response)
        self.assertEqual(response["agents"][0]["rate_milli"], 1000)
        busy, = self.service.json("quota", "top")["pools"]
        self.assertEqual((busy["pool"], busy["rate_milli"]), ("api", 1000))
        self.assert_error(self.service.run("quota", "explain", "api", "--region", "de", "-o", "json"), 64,
                          field="region", contains="no region")

    def test_bad_input_is_a_problem(self) -> None:
        agent = self.agent("eu")
        for body, field in (("{", "body"), ({}, "pool"), ({"pool": "A"}, "pool"),
                            ({"pool": "api", "cost": -1}, "cost"), ({"pool": "api", "cost": "x"}, "cost")):
            reply = agent.peer.call("POST", "/v1/allow", body, JSON)
            self.assertEqual((reply.status, reply.json["field"]), (400, field), reply)
        self.assertEqual(agent.peer.call("GET", "/v1/check?cost=1").status, 400)
        self.assertEqual(agent.peer.call("GET", "/v1/allow").status, 405)
        self.assertEqual(agent.peer.call("GET", "/").status, 404)
        too_long = Peer(agent.http).call("POST", "/v1/allow", "x" * 5000, JSON)
        self.assertEqual(too_long.status, 413, too_long)


class Lifecycle(AgentTest):
    def test_decisions_go_on_without_the_service_until_the_lease_ends(self) -> None:
        self.pool(1000, 1000)
        agent = self.agent("eu")
        harness.wait_until(agent.admits, "a first token")
        self.service.kill()
        killed = time.monotonic()
        refused = harness.wait_until(lambda: not agent.admits() and time.monotonic(), "the end of the lease")
        # The last renewal was at most a third of the lease time before the kill.
        self.assertGreater(refused - killed, 6)
        self.assertLess(refused - killed, 11)
        reply = agent.allow()
        self.assertEqual(reply.status, 503, reply)
        self.assertTrue(reply.json["type"].endswith("#temporary-reduced-capacity"), reply)
        self.assertEqual(agent.peer.call("GET", "/v1/check?pool=api").status, 429)
        self.service.start()
        harness.wait_until(agent.admits, agent.logged)

    def test_a_restarted_agent_is_the_same_one(self) -> None:
        self.pool(1000, 1000)
        state = self.path("state")
        first = self.agent("eu", "--data-dir", state, "--name", "eu-1")
        harness.wait_until(first.admits, "a first token")
        first.kill()
        second = self.agent("eu", "--data-dir", state)
        # The new process has no demand yet. The first response gives it the previous size of its lease.
        harness.wait_until(second.admits, "a first token")
        self.assertEqual([lease["agent"] for lease in self.leases()], ["eu-1"])
        with open(os.path.join(state, "agent"), encoding="utf-8") as file:
            self.assertEqual(file.read(), "eu-1\n2\n")

    def test_an_agent_that_stops_releases_its_leases(self) -> None:
        self.pool(1000, 1000)
        agent = self.agent("eu")
        harness.wait_until(agent.admits, "a first token")
        self.assertEqual(len(self.leases()), 1)
        self.assertEqual(agent.stop(), 0, agent.logged())
        harness.wait_until(lambda: not self.leases(), "the end of the leases", deadline=5)

    def test_a_directory_has_one_agent(self) -> None:
        state = self.path("state")
        self.agent("eu", "--data-dir", state)
        words = ("agent", "--region", "eu", "--endpoints", self.service.address, "--http", "127.0.0.1:0", "-o", "json")
        second = harness.run(*words, "--data-dir", state)
        self.assert_error(second, 69, contains="each agent needs its own state directory")
        refusals: list[tuple[tuple[str, ...], str]] = [
            (("--region", "No Region"), "region"), (("--name", "a"), "name"),
            (("--name", "A!", "--data-dir", self.path("other")), "name"), (("--http", "nowhere"), "http")]
        for more, field in refusals:
            self.assert_error(harness.run(*words, *more), 64, field=field)


if __name__ == "__main__":
    harness.main()
