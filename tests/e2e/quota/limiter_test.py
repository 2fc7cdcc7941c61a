"""Tests how an agent combines the three modes with a real service: outages, restarts, rights, floods of unknown names
and shutdown."""

import pathlib
import signal
import time
from typing import Any, Callable

from lib import rpc_classes
from lib import harness
from lib import links
from lib.resp import Resp, command
from locks import security_test
from quota import agent_test

ALLOW = "/holdfast.v1.Agent/Allow"
DAILY = ("--mode", "central", "--rate", "1/d", "--burst", "2")
LEASED = ("--rate", "100/s", "--burst", "100", "--regions", "eu")


class Agent(harness.Daemon):
    """An agent with all three listeners, which keeps its ports when it starts again."""

    def __init__(self, log: str, words: list[str], env: dict[str, str]) -> None:
        super().__init__(log)
        self.http, self.resp, self.grpc = (f"127.0.0.1:{harness.free_port()}" for _ in range(3))
        self.words = ["agent", "--http", self.http, "--resp", self.resp, "--grpc", self.grpc, *words]
        self.env = {**harness.clean_environment(), **env}
        self.start()

    def start(self) -> None:
        self.launch([harness.BINARY, *self.words], "agent is ready", self.env)

    def call(self, method: str, target: str, body: Any = None) -> agent_test.Reply:
        peer = agent_test.Peer(self.http)
        try:
            return peer.call(method, target, body)
        finally:
            peer.close()

    def allow(self, pool: str, **more: Any) -> agent_test.Reply:
        return self.call("POST", "/v1/allow", {"pool": pool, **more})

    def statuses(self, *pools: str) -> list[int]:
        return [self.allow(pool).status for pool in pools]

    def metric(self, sample: str) -> float:
        lines = self.call("GET", "/metrics").text.splitlines()
        return next(float(line.split()[-1]) for line in lines if line.startswith(f"holdfast_agent_{sample} "))


class LimiterTest(security_test.Secured):
    def setUp(self) -> None:
        super().setUp()
        self.admin: dict[str, str] = {}
        self.service = self.start_service()

    def start_service(self) -> harness.Server:
        return self.server()

    def create(self, pool: str, *words: str) -> None:
        self.service.json("quota", "create", pool, *words, env=self.admin)

    def agent(self, *words: str, env: dict[str, str] | None = None, wait: str = "10s") -> Agent:
        """The long wait for a first lease keeps a busy machine from causing refusals."""
        agent = Agent(self.path("agent.log"), ["--endpoints", self.service.address, "--data-dir", self.path("state"),
                                               "--first-lease-wait", wait, *words], env or {})
        self.addCleanup(self.end, agent)
        return agent

    def wait_until_known(self, pool: str) -> None:
        """Waits until the agent has saved the definition of a pool."""
        file = pathlib.Path(self.path("state/pools"))
        harness.wait_until(lambda: file.exists() and pool.encode() in file.read_bytes(), "the definition of " + pool)

    def resp(self, agent: Agent) -> Resp:
        connection = Resp(agent.resp, 3)
        self.addCleanup(connection.close)
        return connection


class Outages(LimiterTest):
    def test_saved_definitions_decide_while_the_service_is_away(self) -> None:
        self.create("deny", *DAILY)
        self.create("allow", *DAILY, "--on-unavailable", "allow")
        self.create("shadow", *LEASED, "--shadow")
        self.create("unused", *DAILY, "--on-unavailable", "allow")
        agent = self.agent("--region", "eu")
        self.assertEqual(agent.statuses("deny", "allow", "shadow"), [200, 200, 200])
        self.wait_until_known("unused")
        self.service.kill()
        self.assertEqual(agent.allow("deny").json["reason"], "UNAVAILABLE")
        self.assertEqual(agent.allow("allow", action="charge").status, 200)
        # The dispatcher publishes its counts after it has responded.
        self.assertEqual(harness.wait_until(lambda: agent.metric("dropped_charges_total"), "a dropped charge"), 1)
        for pool in ("deny", "allow"):
            self.assertEqual(agent.allow(pool, key="unexpected").json["field"], "key")
            self.assertEqual(agent.allow(pool, cost=1000).json["field"], "cost")

        self.assertEqual(agent.stop(), 0)
        agent.start()
        self.assertEqual(agent.statuses("deny", "allow", "shadow", "unused"), [503, 200, 200, 200])
        self.assertEqual(agent.metric("admitted_while_unavailable_total"), 2)

        self.service.start()
        harness.wait_until(lambda: agent.allow("deny").status == 200, "the second token")
        self.assertEqual(agent.statuses("deny"), [429], "the requests during the outage have spent nothing")

    def check_outage(self, begin: Callable[[], Any], end: Callable[[], Any]) -> None:
        self.create("llm", "--per-key", "--limit", "1000/year", "--on-unavailable", "allow", "--decision-timeout", "1s")
        agent = self.agent("--throttle", "local")
        self.assertEqual(agent.allow("llm", key="ann").json["used"], 1)
        begin()

        def is_quick() -> bool:
            started = time.monotonic()
            self.assertEqual(agent.allow("llm", key="ann", action="check").status, 200)
            return time.monotonic() - started < 0.5

        harness.wait_until(lambda: all(is_quick() for _ in range(20)), "decisions that do not wait for the timeout")
        charged = agent.allow("llm", key="ann", action="charge", cost=500).json
        self.assertEqual((charged["counted"], charged["reason"]), (False, "UNAVAILABLE"))
        self.assertEqual(agent.metric('uncounted_tokens_total{pool="llm"}'), 500)
        end()
        harness.wait_until(lambda: "the service is back" in agent.logged(), "a probe without any request")
        self.assertEqual(agent.allow("llm", key="ann").json["used"], 2)
        self.assertEqual(agent.logged().count("the service is away"), 1)
        self.assertIn("dropped_charges=1", agent.logged())
        self.assertEqual(agent.stop(), 0)
        self.assertRegex(agent.logged(), r"admitted unchecked count=\d+ pool=llm reason=UNAVAILABLE")
        self.assertIn("were dropped count=1 pool=llm reason=UNAVAILABLE", agent.logged())
        self.assertNotRegex(agent.logged(), r"\bann\b")

    def test_requests_do_not_wait_for_a_service_that_refuses_connections(self) -> None:
        self.check_outage(self.service.kill, self.service.start)

    def test_requests_do_not_wait_for_a_service_that_is_silent(self) -> None:
        self.addCleanup(self.service.kill)
        self.check_outage(lambda: harness.pause(self.service.process),
                          lambda: self.service.process.send_signal(signal.SIGCONT))

    def test_a_busy_key_does_not_wait_for_earlier_responses(self) -> None:
        self.create("api", "--limit", "1000/year", "--decision-timeout", "30s")
        proxy = links.Proxy(int(self.service.address.rpartition(":")[2]))
        self.addCleanup(proxy.close)
        agent = Agent(self.path("agent.log"), ["--endpoints", proxy.address, "--pools", "api"], {})
        self.addCleanup(self.end, agent)
        harness.wait_until(lambda: agent.call("GET", "/readyz").status == 200, "the lookup")
        proxy.delay = 60
        for sent in range(1, 4):
            peer = agent_test.Peer(agent.http)
            self.addCleanup(peer.close)
            peer.connection.request("POST", "/v1/allow", '{"pool": "api"}', agent_test.JSON)
            harness.wait_until(lambda sent=sent: agent.metric("take_commands_total") == sent, "another command")
        self.assertEqual(agent.metric("waiting_takes"), 3)

    def test_an_agent_that_starts_in_an_outage_can_admit_unknown_pools(self) -> None:
        self.service.kill()
        strict = self.agent("--throttle", "local", wait="300ms")
        self.assertEqual(strict.allow("api").json["reason"], "NO_LEASE")
        strict.stop()
        agent = self.agent("--throttle", "local", "--unknown-pools-on-unavailable", "allow", wait="300ms")
        admitted = agent.allow("api", key="ann")
        self.assertEqual((admitted.status, admitted.json["counted"]), (200, False))
        self.assertEqual(agent.allow("api", key="ann", action="refund").status, 503)
        self.service.start()
        harness.wait_until(lambda: agent.allow("api").status == 404, "the lookup")

    def test_a_damaged_file_is_reported_and_replaced(self) -> None:
        self.create("api", *DAILY)
        agent = self.agent("--throttle", "local")
        self.assertEqual(agent.statuses("api"), [200])
        agent.stop()
        self.write("state/pools", "holdfast agent pools 1\nnonsense")
        agent.start()
        self.assertEqual(agent.statuses("api", "api"), [200, 429])
        agent.stop()
        agent.start()
        self.assertEqual(agent.logged().count("pools is damaged"), 1)

    def test_ctrl_c_answers_waiting_requests(self) -> None:
        self.create("api", *DAILY, "--decision-timeout", "30s")
        agent = self.agent("--throttle", "local")
        self.assertEqual(agent.statuses("api"), [200])
        harness.pause(self.service.process)
        self.addCleanup(self.service.kill)
        peer = agent_test.Peer(agent.http)
        self.addCleanup(peer.close)
        peer.connection.request("POST", "/v1/allow", '{"pool": "api"}', agent_test.JSON)
        harness.wait_until(lambda: agent.metric("waiting_takes") == 1, "a waiting request")
        interrupted = time.monotonic()
        agent.process.send_signal(signal.SIGINT)
        self.assertEqual(agent_test.Reply(peer.connection.getresponse()).json["reason"], "UNAVAILABLE")
        self.assertEqual(agent.process.wait(harness.DEADLINE), 0)
        self.assertLess(time.monotonic() - interrupted, 10)


class Names(LimiterTest):
    def test_a_flood_of_unknown_names_does_not_hide_a_real_pool(self) -> None:
        self.create("real", *LEASED)
        agent = self.agent("--region", "eu")
        connection = self.resp(agent)
        for batch in range(22):
            connection.raw(b"".join(command("HOLDFAST.ALLOW", f"gone/{batch}.{i}") for i in range(500)))
            for _ in range(500):
                connection.reply()
        self.assertEqual(agent.statuses("real"), [200])
        self.assertEqual(agent.metric("pools"), 1)
        self.assertNotIn("gone/", agent.call("GET", "/metrics").text)

    def test_a_name_is_followed_from_missing_to_central_to_leased(self) -> None:
        agent = self.agent("--region", "eu")
        self.assertEqual(agent.statuses("api"), [404])
        self.create("api", *DAILY)
        harness.wait_until(lambda: agent.allow("api").status == 200, "the new pool")
        self.service.json("quota", "delete", "api")
        self.create("api", *LEASED)
        self.assertEqual(agent.statuses("api"), [200])
        self.assertEqual(agent.metric('decisions_total{pool="api",mode="leased",result="admitted"}'), 1)

    def test_named_pools_are_leased_before_the_agent_is_ready(self) -> None:
        self.create("api", *LEASED)
        self.service.kill()
        agent = self.agent("--region", "eu", "--pools", "api,gone", wait="0s")
        self.assertEqual(agent.call("GET", "/readyz").status, 503)
        self.service.start()
        harness.wait_until(lambda: agent.call("GET", "/readyz").status == 200, "readiness")
        self.assertEqual(agent.statuses("api"), [200])
        self.assertIn("pool=gone reason=NO_POOL", agent.logged())

    def test_one_request_pays_in_all_three_modes_or_in_none(self) -> None:
        self.create("leased", *LEASED)
        self.create("central", *DAILY, "--per-key")
        rules = self.write("rules.yaml", "limits:\n  - {name: local, rate: 1/d, burst: 3}\n")
        caller = rpc_classes.Caller(self.agent("--region", "eu", "--rules", rules).grpc)
        self.addCleanup(caller.close)
        messages = rpc_classes.messages_of("proto", "holdfast/v1/agent.proto")
        response = messages["holdfast.v1.AllowResponse"]

        def request(key: str) -> Any:
            return messages["holdfast.v1.AllowRequest"](
                prices=[{"pool": "local"}, {"pool": "leased", "cost": 1}, {"pool": "central", "key": key}])

        self.assertEqual(caller.code(ALLOW, request(""), response)[0], "INVALID_ARGUMENT")
        replies = [caller.call(ALLOW, request(key), response) for key in "aaabb"]
        self.assertEqual([reply.allowed for reply in replies], [True, True, False, True, False])
        self.assertEqual([answer.mode for answer in replies[0].answers],
                         [response.LOCAL, response.LEASED, response.CENTRAL])
        self.assertEqual(self.service.run("quota", "take", "central", "--key", "b").code, 0,
                         "the request that the local limit refused has spent no central token")

    def test_a_new_server_creates_a_pool_on_demand(self) -> None:
        agent = self.agent("--throttle", "central")
        connection = self.resp(agent)
        harness.wait_until(lambda: connection.call("CL.THROTTLE", "ann", 0, 1, 3600)[0] == 0, "a first token")
        self.assertEqual(connection.call("CL.THROTTLE", "ann", 0, 1, 3600)[0], 1)


class PlansAndTurns(LimiterTest):
    def test_a_key_gets_its_plan_and_the_agent_remembers_only_the_pool(self) -> None:
        self.create("api", "--per-key", "--limit", "2/year", "--on-unavailable", "allow", "--allow-refund")
        server = agent_test.Peer(self.service.address)
        self.addCleanup(server.close)
        plans = [{"key": "pro", "plan": {"tokens": 10_000}}, {"key": "banned", "plan": {"tokens": 0}}]
        self.assertEqual(server.post("/v1/quota/central/set-plans", {"pool": "api", "changes": plans}).status, 200)
        agent = self.agent("--throttle", "local")
        pro = agent.allow("api", key="pro", cost=7).json
        self.assertEqual((pro["capacity"], pro["remaining"], pro["used"]), (10, 3, 7))
        self.assertEqual(agent.allow("api", key="free").json["capacity"], 2)
        for _ in range(2):
            banned = agent.allow("api", key="banned").json
            self.assertEqual((banned["reason"], banned["capacity"]), ("EMPTY", 0))
        self.assertEqual([agent.allow("api", key="pro", action="refund", window=window).json["used"]
                          for window in (pro["window"] - 400 * 86400, pro["window"])], [7, 6])
        self.service.kill()
        self.assertEqual(agent.allow("api", key="pro", cost=3).status, 200, "the pool's limit is not the key's")

    def test_central_and_local_buckets_reserve_turns(self) -> None:
        self.create("central", "--mode", "central", "--rate", "1/h", "--burst", "1")
        self.create("leased", *LEASED)
        rules = self.write("rules.yaml", "limits:\n  - {name: local, rate: 1/h}\n  - {name: closed, rate: 0/h}\n")
        agent = self.agent("--region", "eu", "--rules", rules)
        for pool in ("central", "local"):
            self.assertEqual(agent.statuses(pool, pool), [200, 429])
            self.assertAlmostEqual(agent.allow(pool, wait="5400s").json["wait_ms"], 3_600_000, delta=60_000)
            self.assertAlmostEqual(agent.allow(pool, wait="5400s").json["retry_after_ms"], 1_800_000, delta=60_000)
        self.assertEqual(agent.allow("closed", wait="1s").json["reason"], "EMPTY")
        mixed = agent.call("POST", "/v1/allow", {"prices": [{"pool": "central"}, {"pool": "local"}], "wait": "1s"})
        for mistake in (agent.allow("leased", wait="1s"), mixed):
            self.assertEqual((mistake.status, mistake.json["field"]), (400, "wait"))


class Rights(LimiterTest):
    def start_service(self) -> harness.Server:
        self.admin = self.with_token(security_test.token("root"))
        self.user = self.with_token(security_test.token("app"))
        return self.serve(self.identity("root", "role = 'admin'"), self.identity(
            "app", "allow = [{ prefix = 'app/', verbs = 'lock' }, { prefix = 'seen/', verbs = 'look' }, "
            "{ prefix = 'auto/', verbs = 'lock' }]"))

    def test_a_forbidden_pool_fails_only_its_own_requests(self) -> None:
        for pool in ("app/api", "seen/api", "secret"):
            self.create(pool, "--mode", "central", "--rate", "1/d", "--burst", "1000", "--decision-timeout", "10s")
        agent = self.agent("--throttle", "local", env=self.user)
        self.assertEqual(agent.statuses("app/api", "secret"), [200, 404])
        connection = self.resp(agent)
        connection.raw(b"".join(command("HOLDFAST.ALLOW", pool) for pool in ["app/api", "seen/api"] * 50))
        replies = [connection.reply() for _ in range(100)]
        self.assertEqual([reply["allowed"] for reply in replies[::2]], [1] * 50)
        for reply in replies[1::2]:
            self.assertIn("may not use the pool seen/api", str(reply))
        self.assertEqual(connection.call("HOLDFAST.ALLOW", "app/api", 0)["left"], 949)

    def test_a_limited_agent_learns_the_pools_that_it_may_use(self) -> None:
        for pool in ("app/api", "seen/api", "secret"):
            self.create(pool, *DAILY, "--on-unavailable", "allow")
        agent = self.agent("--throttle", "local", env=self.user, wait="0s")
        self.wait_until_known("app/api")
        self.service.kill()
        self.assertEqual(agent.statuses("app/api", "seen/api", "secret"), [200, 503, 503])

    def test_a_limited_agent_gets_an_on_demand_pool_from_a_new_server(self) -> None:
        connection = self.resp(self.agent("--throttle", "central", env=self.user))
        harness.wait_until(lambda: connection.call("CL.THROTTLE", "ann", 9, 1, 60)[0] == 0, "a first token")


if __name__ == "__main__":
    harness.main()
