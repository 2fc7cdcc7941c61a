"""Tests central pools and local limits through /v1/allow, /v1/check and the gRPC method Allow. The same requests go to
a server, to an agent's own listener, and to the listener that an agent shares with sessions."""

import calendar
import datetime
import select
import signal
from typing import Any

from lib import rpc_classes  # first, because it may start another interpreter
from lib import harness
from quota.agent_test import JSON, Agent, AgentTest, Peer, Reply

ALLOW = "/holdfast.v1.Agent/Allow"
DAY = 86400
ONE_A_DAY = {"tokens": 1000, "period_seconds": DAY, "burst": 1000, "per_key": True}


class CentralTest(AgentTest):
    def setUp(self) -> None:
        super().setUp()
        self.post("/v1/feature-level/set", {"level": 5})

    def connect(self, address: str) -> Peer:
        peer = Peer(address)
        self.addCleanup(peer.close)
        return peer

    def agents(self) -> dict[str, tuple[Agent, str]]:
        """Starts an agent with each kind of listener. Returns them with their gRPC addresses."""
        started = {}
        for kind, region, words in (("own", "eu", ()),
                                    ("shared", "us", ("--sessions", "--socket", self.path("agent.sock")))):
            grpc = f"127.0.0.1:{harness.free_port()}"
            started[kind] = self.agent(region, "--grpc", grpc, "--first-lease-wait", "20s", *words), grpc
        return started

    def fronts(self) -> dict[str, Peer]:
        return {"server": self.connect(self.http), **{kind: agent.peer for kind, (agent, _) in self.agents().items()}}

    def assert_problem(self, reply: Reply, status: int, field: str) -> None:
        self.assertEqual((reply.status, reply.json.get("field")), (status, field), reply)


class EveryFront(CentralTest):
    def test_each_key_has_its_own_bucket(self) -> None:
        self.central("daily", **ONE_A_DAY)
        fronts = self.fronts()
        for number, peer in enumerate(fronts.values()):
            first = peer.post("/v1/allow", {"pool": "daily", "key": number})
            self.assertEqual((first.status, first.text), (200, '{"allowed":true}'), first)
            self.assertEqual(first.headers["RateLimit-Policy"], f'"rate";q=1;w={DAY}, "burst";q=1;w={DAY}')
            self.assertEqual(first.headers["RateLimit"], f'"rate";r=0;t={DAY}')
            for other in fronts.values():
                refused = other.post("/v1/allow", {"pool": "daily", "key": str(number)})
                self.assertEqual((refused.status, refused.json["reason"]), (429, "EMPTY"), refused)
                self.assertAlmostEqual(int(refused.headers["Retry-After"]), DAY, delta=60)

    def test_a_month_has_its_own_length(self) -> None:
        # Months of this pool begin about two weeks from today, so the test never crosses a boundary.
        now = datetime.datetime.now(datetime.timezone.utc)
        offset = datetime.timedelta(days=(now.day + 13) % 28)
        self.central("plan", tokens=1_000_000, window="CALENDAR_MONTH", window_offset_seconds=offset.days * DAY)
        shifted = now - offset
        days = calendar.monthrange(shifted.year, shifted.month)[1]
        end = shifted.replace(day=days, hour=23, minute=59, second=59)
        for used, peer in enumerate(self.fronts().values(), 1):
            reply = peer.call("GET", "/v1/check?pool=plan")
            self.assertEqual(reply.headers["RateLimit-Policy"], f'"rate";q=1000;w={days * DAY}', reply)
            remaining, _, reset = reply.headers["RateLimit"].partition(";t=")
            self.assertEqual(remaining, f'"rate";r={1000 - used}')
            self.assertAlmostEqual(int(reset), (end - shifted).total_seconds(), delta=60)

    def test_charges_refunds_and_resets(self) -> None:
        self.central("tokens", tokens=1000, period_seconds=3600, burst=10_000, per_key=True, allow_refund=True)
        for key, peer in self.fronts().items():
            def send(action: str, cost: int) -> Reply:
                return peer.post("/v1/allow", {"pool": "tokens", "key": key, "action": action, "cost": cost})
            self.assertIn(";r=10;", send("check", 10).headers["RateLimit"])
            self.assertEqual(send("charge", 14).headers["RateLimit"], f'"rate";r=0;t={5 * 3600}')
            in_debt = send("check", 1)
            self.assertEqual(in_debt.status, 429, in_debt)
            self.assertAlmostEqual(int(in_debt.headers["Retry-After"]), 5 * 3600, delta=60)
            self.assert_problem(peer.call("GET", f"/v1/check?pool=tokens&key={key}&action=reset"), 400, "action")
            self.assertIn(";r=2;", send("refund", 6).headers["RateLimit"])
            self.assertIn(";r=10;", send("reset", 0).headers["RateLimit"])
            self.assertEqual(send("take", 10).status, 200)

    def test_mistakes_name_the_field_and_spend_nothing(self) -> None:
        self.central("daily", **ONE_A_DAY)
        self.central("plain", tokens=1000, period_seconds=DAY, burst=3000)
        for key, peer in self.fronts().items():
            for body, status, field in (({"pool": "daily"}, 400, "key"), ({"pool": "plain", "key": key}, 400, "key"),
                                        ({"pool": "daily", "key": key, "cost": 2}, 400, "cost"),
                                        ({"pool": "daily", "key": key, "action": "refund"}, 400, "action"),
                                        ({"pool": "nowhere"}, 404, "pool")):
                self.assert_problem(peer.post("/v1/allow", body), status, field)
            self.assert_problem(peer.call("GET", "/v1/check?pool=daily"), 400, "key")
            self.assert_problem(peer.call("GET", "/v1/check?pool=daily&key_header=X-User&refuse=403"), 403, "key")
            self.assertEqual(peer.call("GET", "/v1/check?pool=nowhere").status, 429)
            headers = {"X-Holdfast-Pool": "daily", "X-Holdfast-Key": key, "Host": "shop"}
            self.assertEqual([peer.call("GET", "/v1/check", headers=headers).status for _ in range(2)], [200, 429])
            self.assertEqual(peer.post("/v1/allow", {"pool": "plain"}).status, 200)

    def test_without_a_proxy_the_address_is_that_of_the_connection(self) -> None:
        self.central("daily", **{**ONE_A_DAY, "burst": 3000})
        for peer in self.fronts().values():
            self.assertEqual(peer.call("GET", "/v1/check?pool=daily&key_from=address").status, 200)
        self.assertEqual(self.connect(self.http).call("GET", "/v1/check?pool=daily&key=127.0.0.1").status, 429)


class Local(AgentTest):
    def test_a_limit_per_address_needs_no_service(self) -> None:
        with open(self.path("rules.yaml"), "w", encoding="utf-8") as file:
            file.write("limits:\n  - {name: visitors, rate: 1/d, burst: 1, per_key: true}\n")
        self.service.kill()
        agent = self.agent("eu", "--rules", self.path("rules.yaml"))
        replies = [agent.peer.call("GET", "/v1/check?pool=visitors&key_from=address", headers={"X-Forwarded-For": last})
                   for last in ("2001:db8::1", "2001:db8:0:1::1", "192.0.2.1, 2001:db8::2")]
        self.assertEqual([reply.status for reply in replies], [200, 200, 429])
        self.assertAlmostEqual(int(replies[-1].headers["Retry-After"]), DAY, delta=60)


class Waiting(CentralTest):
    """The service is paused, so that a request for a central pool waits at the agent."""

    messages: dict[str, Any]

    @classmethod
    def setUpClass(cls) -> None:
        cls.messages = rpc_classes.messages_of("proto", "holdfast/v1/agent.proto")

    def setUp(self) -> None:
        super().setUp()
        self.pool(1000, 1000)
        self.central("slow", tokens=100_000, period_seconds=DAY, burst=100_000, per_key=True)
        self.started = self.agents()
        for agent, _ in self.started.values():
            self.assertEqual(agent.allow("slow", key="warm").status, 200)
            harness.wait_until(agent.admits, agent.logged)

    def begin_http(self, agent: Agent) -> Peer:
        peer = self.connect(agent.http)
        peer.connection.request("POST", "/v1/allow", '{"pool": "slow", "key": "ann"}', JSON)
        return peer

    def allow_method(self, address: str) -> Any:
        caller = rpc_classes.Caller(address)
        self.addCleanup(caller.close)
        return caller.channel.unary_unary(ALLOW, lambda request: request.SerializeToString(),
                                          self.messages["holdfast.v1.AllowResponse"].FromString)

    def request(self, pool: str, key: str = "") -> Any:
        return self.messages["holdfast.v1.AllowRequest"](prices=[{"pool": pool, "key": key}])

    def test_a_waiting_request_delays_no_other(self) -> None:
        for agent, grpc in self.started.values():
            allow = self.allow_method(grpc)
            harness.pause(self.service.process)
            over_http, leaving = self.begin_http(agent), self.begin_http(agent)
            over_grpc, cancelled = (allow.future(self.request("slow", "ann"), harness.DEADLINE) for _ in range(2))
            self.assertEqual(agent.allow().status, 200)
            self.assertTrue(allow(self.request("api"), harness.DEADLINE).allowed)
            leaving.close()
            cancelled.cancel()
            self.assertEqual(select.select([over_http.connection.sock], [], [], 0)[0], [])
            self.assertFalse(over_grpc.done())
            self.service.process.send_signal(signal.SIGCONT)
            self.assertEqual(Reply(over_http.connection.getresponse()).status, 200)
            response = over_grpc.result()
            self.assertEqual((response.allowed, response.answers[0].mode), (True, response.CENTRAL))
            self.assertEqual(over_http.post("/v1/allow", {"pool": "slow", "key": "ann"}).status, 200)

    def test_a_stopping_agent_responds_to_waiting_requests(self) -> None:
        harness.pause(self.service.process)
        waiting = []
        for agent, grpc in self.started.values():
            allow = self.allow_method(grpc)
            waiting.append((self.begin_http(agent), allow.future(self.request("slow", "ann"), harness.DEADLINE)))
            # These later requests show that the listeners have read the earlier ones.
            allow(self.request("api"), harness.DEADLINE)
            self.connect(agent.http).call("GET", "/healthz")
            agent.process.send_signal(signal.SIGTERM)
        for over_http, over_grpc in waiting:
            reply = Reply(over_http.connection.getresponse())
            self.assertEqual((reply.status, reply.json["reason"]), (503, "UNAVAILABLE"), reply)
            self.assertEqual(over_grpc.result().answers[0].refusal, over_grpc.result().UNAVAILABLE)
        self.service.process.send_signal(signal.SIGCONT)
        for agent, _ in self.started.values():
            self.assertEqual(agent.process.wait(harness.DEADLINE), 0, agent.logged())

    def test_a_call_is_refused_before_its_deadline(self) -> None:
        harness.pause(self.service.process)
        for _, grpc in self.started.values():
            allow = self.allow_method(grpc)

            def is_refused() -> bool:
                call = allow.future(self.request("slow", "ann"), 0.2)
                # A busy machine can use up the margin, so only one of the calls must be in time.
                return call.exception() is None and call.result().answers[0].refusal == call.result().UNAVAILABLE
            harness.wait_until(is_refused, "a refusal", deadline=10)


class AtAServer(CentralTest):
    def test_a_leased_pool_needs_an_agent(self) -> None:
        self.pool(1000, 1000)
        reply = self.connect(self.http).post("/v1/allow", {"pool": "api"})
        self.assert_problem(reply, 404, "pool")
        self.assertIn("Leased pools need an agent", reply.json["detail"])

    def test_namespaces_have_their_own_pools(self) -> None:
        self.service.json("namespace", "create", "shop")
        self.post("/v1/quota/central/set", {"namespace": "shop", "pool": "daily", "spec": ONE_A_DAY})
        peer = self.connect(self.http)
        body = {"pool": "daily", "key": "ann"}
        self.assertEqual([peer.post("/v1/allow", {**body, "namespace": name}).status
                          for name in ("default", "nowhere", "No Name", "shop")], [404, 404, 400, 200])
        self.assertEqual([peer.call("GET", f"/v1/check?namespace=shop&pool=daily&key={key}").status
                          for key in ("ann", "bob")], [429, 200])

    def test_only_the_route_for_proxies_accepts_another_host(self) -> None:
        reply = self.connect(self.http).call("POST", "/v1/allow", {"pool": "api"}, {**JSON, "Host": "shop"})
        self.assert_problem(reply, 421, "host")

    def test_an_agent_without_quota_says_so(self) -> None:
        address = f"127.0.0.1:{harness.free_port()}"
        agent = harness.Daemon(self.path("agent.log"))
        agent.launch([harness.BINARY, "agent", "--sessions", "--socket", self.path("agent.sock"), "--http", address,
                      "--endpoints", self.service.address], "agent is ready")
        self.addCleanup(self.end, agent)
        self.assert_problem(self.connect(address).post("/v1/allow", {"pool": "api"}), 400, "region")


class WithIdentities(harness.TestCase):
    def test_both_routes_need_the_right_to_take(self) -> None:
        config = f'audit_log = "{self.path("audit.log")}"\n'
        for name, more in (("root", 'role = "admin"'), ("proxy", 'allow = [{ prefix = "web/", verbs = "lock" }]'),
                           ("viewer", 'role = "reader"')):
            with open(self.path(name), "w", encoding="utf-8") as file:
                file.write(f"the-token-of-{name}-0123456789\n")
            config += f'[[identity]]\nname = "{name}"\ntoken_file = "{self.path(name)}"\n{more}\n'
        with open(self.path("holdfast.toml"), "w", encoding="utf-8") as file:
            file.write(config)
        address = f"127.0.0.1:{harness.free_port()}"
        self.server("--config", self.path("holdfast.toml"), "--http", address)
        peer = Peer(address)
        self.addCleanup(peer.close)

        def send(name: str, target: str, body: Any = None) -> int:
            token = {"Authorization": f"Bearer the-token-of-{name}-0123456789"} if name else {}
            return peer.call("GET" if body is None else "POST", target, body, {**JSON, **token}).status

        self.assertEqual(send("root", "/v1/feature-level/set", {"level": 5}), 200)
        for pool in ("web/daily", "billing"):
            self.assertEqual(send("root", "/v1/quota/central/set", {"pool": pool, "spec": ONE_A_DAY}), 200)
        for name, pool, status in (("", "web/daily", 401), ("viewer", "web/daily", 403), ("proxy", "billing", 403),
                                   ("proxy", "web/daily", 200)):
            self.assertEqual(send(name, "/v1/allow", {"pool": pool, "key": "private-1"}), status, name)
            self.assertEqual(send(name, f"/v1/check?pool={pool}&key=private-2"), status, name)
        harness.wait_audit(self.path("audit.log"), lambda line: line.get("principal") == "proxy", "the denials", 2)
        self.assertNotIn("private", str(harness.audit_lines(self.path("audit.log"))))


if __name__ == "__main__":
    harness.main()
