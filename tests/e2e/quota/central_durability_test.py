"""Tests central pools on real processes: 1,000 a month over crashes, a failover and a restore, and who may use a pool
or see its keys."""

import collections
import concurrent.futures
import contextlib
import datetime
import http.client
import json
import threading
from typing import Any, Callable, NamedTuple

from lib import ageing
from lib import cluster
from lib import harness
from lib import regions
from locks import security_test

LIMIT = 1000
TOKEN = 1000  # The API counts thousandths of a token.
DAY = 86_400
KEY = "customer-4711"
CALLERS = 4

# A function like take_at_server, with the address that it is called with.
Route = tuple[Callable[[str, str], str], str]


def monthly_pools() -> dict[str, dict[str, Any]]:
    """Returns a window and a token bucket of 1,000 a month for each key. Near the turn of a month the window is offset
    by two weeks, so that it cannot end during a test."""
    offset = 0 if 2 <= datetime.datetime.now(datetime.timezone.utc).day <= 26 else 14 * DAY
    common = {"tokens": LIMIT * TOKEN, "per_key": True}
    return {"window": {**common, "window": "CALENDAR_MONTH", "window_offset_seconds": offset},
            "bucket": {**common, "period_seconds": 30 * DAY, "burst": LIMIT * TOKEN}}


class Reply(NamedTuple):
    status: int
    text: str

    @property
    def json(self) -> dict[str, Any]:
        return json.loads(self.text)


def call(address: str, target: str, body: Any = None, identity: str | None = None) -> Reply:
    """Sends one request on a connection of its own. ConnectionRefusedError therefore means that nothing was sent."""
    headers = security_test.bearer(security_test.token(identity)) if identity else {"Content-Type": "application/json"}
    with contextlib.closing(http.client.HTTPConnection(address, timeout=harness.DEADLINE)) as connection:
        connection.request("GET" if body is None else "POST", target, body and json.dumps(body), headers)
        response = connection.getresponse()
        return Reply(response.status, response.read().decode())


def take(address: str, pool: str, tokens: int = 1, namespace: str = "default", identity: str | None = None,
         **more: Any) -> Reply:
    price = {"pool": pool, "key": KEY, "cost": tokens * TOKEN, **more}
    return call(address, "/v1/quota/take", {"namespace": namespace, "prices": [price]}, identity)


def set_pool(address: str, pool: str, spec: dict[str, Any], namespace: str = "default",
             identity: str | None = None) -> Reply:
    return call(address, "/v1/quota/central/set", {"namespace": namespace, "pool": pool, "spec": spec}, identity)


def take_at_server(address: str, pool: str) -> str:
    """Takes one token, and returns what the caller can conclude."""
    reply = take(address, pool)
    if reply.status == 200:
        return "admitted" if reply.json.get("admitted") else reply.json["results"][0]["verdict"].lower()
    assert reply.status >= 500, reply
    return "nothing done" if reply.status == 503 else "unknown"


def take_at_agent(address: str, pool: str) -> str:
    """An agent that cannot reach the service responds with 503, and does not know whether the token was spent."""
    reply = call(address, "/v1/allow", {"pool": pool, "key": KEY})
    assert reply.status in (200, 429, 503), reply
    return {200: "admitted", 429: "empty", 503: "unknown"}[reply.status]


class Load:
    """Callers that take single tokens from both monthly pools until these are empty."""

    def __init__(self, faults: dict[int, Callable[[], None]]) -> None:
        """Each fault strikes when the pools together have admitted that many requests. The caller that gets this
        response injects it, while the other callers go on."""
        self.faults = dict(faults)
        self.outcomes: dict[str, collections.Counter[str]] = {pool: collections.Counter() for pool in monthly_pools()}
        self._lock = threading.Lock()
        self._fault_lock = threading.Lock()

    def run(self, routes: list[Route]) -> None:
        """The callers begin with different routes, and move on to the next one after a failure."""
        with concurrent.futures.ThreadPoolExecutor(CALLERS) as threads:
            callers = [threads.submit(self._exhaust, routes[number:] + routes[:number]) for number in range(CALLERS)]
        for caller in callers:
            caller.result()

    def _exhaust(self, routes: list[Route]) -> None:
        pools = list(self.outcomes)
        while pools:
            pools = [pool for pool in pools if self._decision(routes, pool) == "admitted"]

    def _decision(self, routes: list[Route], pool: str) -> str:
        def attempt() -> str | None:
            outcome = self._attempt(*routes[0], pool)
            if outcome in ("admitted", "empty"):
                return outcome
            routes.append(routes.pop(0))
            return None
        return harness.wait_until(attempt, lambda: f"a decision of {pool}, after {self.outcomes}")

    def _attempt(self, take_one: Callable[[str, str], str], address: str, pool: str) -> str:
        try:
            outcome = take_one(address, pool)
        except ConnectionRefusedError:
            outcome = "nothing done"
        except (OSError, http.client.HTTPException):
            outcome = "unknown"
        with self._lock:
            self.outcomes[pool][outcome] += 1
            fault = self.faults.pop(sum(counts["admitted"] for counts in self.outcomes.values()), None)
        if fault is not None:
            with self._fault_lock:
                fault()
        return outcome


class CentralCase(security_test.Secured):
    def start_server(self, *words: str) -> None:
        self.http = f"127.0.0.1:{harness.free_port()}"
        self.service = self.server("--http", self.http, *words)

    def start_agent(self, endpoints: str) -> None:
        self.agent_http = f"127.0.0.1:{harness.free_port()}"
        self.agent_words = [harness.BINARY, "agent", "--endpoints", endpoints, "--http", self.agent_http,
                            "--data-dir", self.path("agent"), "--pools", ",".join(monthly_pools())]
        self.agent = harness.Daemon(self.path("agent.log"))
        self.agent.launch(self.agent_words, "agent is ready")
        self.addCleanup(self.agent.kill)

    def restart_agent(self) -> None:
        self.agent.kill()
        self.agent.launch(self.agent_words, "agent is ready")

    def create_monthly_pools(self, address: str) -> None:
        for pool, spec in monthly_pools().items():
            reply = set_pool(address, pool, spec)
            self.assertTrue(reply.json.get("accepted"), reply)

    def assert_admitted(self, reply: Reply, remaining: int) -> None:
        self.assertTrue(reply.json.get("admitted"), reply)
        self.assertEqual(int(reply.json["results"][0].get("remaining", 0)) // TOKEN, remaining, reply)

    def assert_exact(self, load: Load) -> None:
        """A pool admits at most its limit, and only requests with an unknown outcome may have used up the rest."""
        self.assertEqual(load.faults, {}, load.outcomes)
        for pool, counts in load.outcomes.items():
            self.assertLessEqual(counts["admitted"], LIMIT, (pool, counts))
            self.assertGreaterEqual(counts["admitted"] + counts["unknown"], LIMIT, (pool, counts))


class OneThousandAMonth(CentralCase):
    def test_over_kill_9_of_the_server(self) -> None:
        self.start_server()
        self.create_monthly_pools(self.http)
        load = Load({admitted: self.service.restart for admitted in (300, 800, 1300, 1800)})
        load.run([(take_at_server, self.http)])
        self.assert_exact(load)
        self.service.restart()
        self.assertEqual([take_at_server(self.http, pool) for pool in monthly_pools()], ["empty", "empty"])
        self.assert_admitted(take(self.http, "window", key="another customer"), LIMIT - 1)

    def test_over_kill_9_of_the_agent_and_the_server(self) -> None:
        self.start_server()
        self.create_monthly_pools(self.http)
        self.start_agent(self.service.address)
        load = Load({300: self.restart_agent, 800: self.service.restart, 1300: self.restart_agent})
        load.run([(take_at_agent, self.agent_http)])
        self.assert_exact(load)
        self.assertEqual([take_at_server(self.http, pool) for pool in monthly_pools()], ["empty", "empty"])

    def test_over_a_failover(self) -> None:
        nodes = cluster.Cluster()
        self.addCleanup(nodes.close)
        # Each node gets an HTTP front with a restart.
        addresses = [f"127.0.0.1:{harness.free_port()}" for _ in nodes.nodes]
        for node, address in zip(nodes.nodes, addresses):
            node.words += ("--http", address)
            node.stop()
            node.start()
        self.create_monthly_pools(addresses[nodes.wait_leader()])
        self.start_agent(nodes.endpoints)
        leader = nodes.wait_leader()
        load = Load({1000: nodes.nodes[leader].kill})
        load.run([(take_at_agent, self.agent_http), *((take_at_server, address) for address in addresses)])
        self.assert_exact(load)
        self.assertNotEqual(nodes.wait_leader(), leader)


class Restore(CentralCase):
    def test_spending_since_the_backup_is_forgotten_and_takes_are_not_blocked(self) -> None:
        self.start_server(*ageing.SETTINGS)
        self.create_monthly_pools(self.http)
        for pool in monthly_pools():
            self.assert_admitted(take(self.http, pool, 400), 600)
        facts = ageing.age(self.service)
        self.assertEqual(harness.run("backup", self.service.data_dir, self.path("backup")).code, 0)
        for pool in monthly_pools():
            self.assert_admitted(take(self.http, pool, 600), 0)

        self.service.stop()
        self.service.data_dir = self.path("restored")
        restored = harness.run("restore", self.path("backup"), self.service.data_dir)
        self.assertEqual(restored.code, 0, restored)
        self.service.start()

        for pool in monthly_pools():
            self.assert_admitted(take(self.http, pool, 600), 0)
            self.assertEqual(take_at_server(self.http, pool), "empty")
        self.assertEqual(self.service.json("acquire", "a", code=75)["outcome"], "GRANTS_BLOCKED")
        facts.check(self.service, recovered=True)


class Access(CentralCase):
    def test_an_identity_takes_only_within_its_namespace_and_prefix(self) -> None:
        service = self.serve(
            self.identity("root", "role = 'admin'"), self.identity("viewer", "role = 'reader'"),
            self.identity("shop", "namespaces = ['shop']",
                          "allow = [{ prefix = 'api/', verbs = 'lock' }, { prefix = 'plan/', verbs = 'look' }]"))
        address = f"127.0.0.1:{self.http_port}"
        as_root = self.with_token(security_test.token("root"))
        service.json("namespace", "create", "shop", env=as_root)
        spec = monthly_pools()["window"]
        forbidden = [("default", "api/calls"), ("shop", "plan/calls"), ("shop", "other")]
        for namespace, pool in [("shop", "api/calls"), *forbidden]:
            self.assertEqual(set_pool(address, pool, spec, namespace, "root").status, 200)

        for namespace, pool in forbidden:
            self.assertEqual(take(address, pool, 1, namespace, "shop").status, 403, (namespace, pool))
        self.assertEqual(take(address, "auto/mine", 1, "shop", "shop", definition=spec).status, 403)
        both = {"namespace": "shop", "prices": [{"pool": pool, "key": KEY} for pool in ("api/calls", "other")]}
        self.assertEqual(call(address, "/v1/quota/take", both, "shop").status, 403)
        self.assertEqual(take(address, "api/calls", 1, "shop", "viewer").status, 403)
        self.assertEqual(take(address, "api/calls", 1, "shop").status, 401)
        described = {"namespace": "shop", "pool": "api/calls"}
        for identity in ("shop", "viewer"):
            self.assertEqual(set_pool(address, "api/calls", spec, "shop", identity).status, 403)
            self.assertEqual(call(address, "/v1/quota/central/drop", described, identity).status, 403)
            self.assertTrue(call(address, "/v1/quota/central/describe", described, identity).json["exists"])
        hidden = {"namespace": "shop", "pool": "other"}
        self.assertEqual(call(address, "/v1/quota/central/describe", hidden, "shop").status, 403)
        self.assertEqual(call(address, "/v1/quota/central/list", {"namespace": "shop"}, "shop").status, 403)

        # None of the denied requests has spent anything.
        self.assert_admitted(take(address, "api/calls", 1, "shop", "shop"), LIMIT - 1)
        for namespace, pool in forbidden:
            self.assert_admitted(take(address, pool, 0, namespace, "root"), LIMIT)

    def test_keys_are_not_in_the_audit_log_the_metrics_or_the_logs(self) -> None:
        self.start_server("--audit-log", self.path("audit"), "--set", "audit_renewals=true")
        self.create_monthly_pools(self.http)
        set_pool(self.http, "refundable", {**monthly_pools()["bucket"], "allow_refund": True})
        self.start_agent(self.service.address)
        self.assert_admitted(take(self.http, "window", LIMIT - 1), 1)
        harness.wait_until(lambda: take_at_agent(self.agent_http, "window") == "empty", "the agent spends the rest")
        self.assertEqual(take_at_server(self.http, "window"), "empty")
        self.assertEqual(take(self.http, "window", action="REFUND").json["results"][0]["verdict"], "REFUND_FORBIDDEN")
        self.assert_admitted(take(self.http, "refundable", action="RESET"), LIMIT)

        harness.wait_audit(self.path("audit"), lambda line: line.get("verb") in ("REFUND", "RESET"), "refunds", 2)
        texts = {"the server's metrics": call(self.http, "/metrics").text,
                 "the agent's metrics": call(self.agent_http, "/metrics").text,
                 "the audit log": json.dumps(harness.audit_lines(self.path("audit"))),
                 "the server's log": self.service.logged(), "the agent's log": self.agent.logged()}
        for name, text in texts.items():
            self.assertTrue(text, name)
            self.assertNotIn(KEY, text, name)
        self.assertIn("central", texts["the server's metrics"])

    def test_a_namespace_of_a_domain_has_no_central_pools(self) -> None:
        world = regions.World(nodes=1)
        self.addCleanup(world.close)
        world.create("a", "eu.books")
        spec = monthly_pools()["window"]
        # Region a serves the domain, and region b would forward its requests.
        for name in regions.REGIONS:
            address = world[name].nodes[0].http
            for reply in (set_pool(address, "window", spec, "eu.books"),
                          take(address, "auto/window", 1, "eu.books", definition=spec)):
                self.assertEqual((reply.status, reply.json.get("field")), (400, "namespace"), (name, reply))
            self.assert_admitted(take(address, "auto/window", definition=spec), LIMIT - 1)
            # Each region has its own pools, with their plans and usage.
            self.assertEqual(set_pool(address, "window", spec).status, 200)
            plans = {"pool": "window", "changes": [{"key": KEY, "plan": {"tokens": 5 * TOKEN}}]}
            self.assertEqual(call(address, "/v1/quota/central/set-plans", plans).json["added"], 1)
            self.assert_admitted(take(address, "window"), 4)
            plans["namespace"] = "eu.books"
            self.assertEqual(call(address, "/v1/quota/central/set-plans", plans).status, 404)


if __name__ == "__main__":
    harness.main()
