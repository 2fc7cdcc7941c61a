"""Tests central pools and local limits through /v1/allow, /v1/check and the gRPC method Allow. The same requests go to
a server, to an agent's own listener, and to the listener that an agent shares with sessions."""

import calendar
import datetime
import hashlib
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
            self.assertEqual(first.json, {"allowed": True, "capacity": 1, "remaining": 0, "used": 1,
                                          "reset_after_ms": DAY * 1000}, first)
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


class WholeDecision(CentralTest):
    def monthly(self, pool: str) -> None:
        """Creates a pool of 100 for each key, whose months begin about two weeks from today."""
        offset = (datetime.datetime.now(datetime.timezone.utc).day + 13) % 28 * DAY
        self.central(pool, tokens=100_000, window="CALENDAR_MONTH", window_offset_seconds=offset, per_key=True,
                     allow_refund=True)

    def left(self, pool: str, key: str = "") -> float:
        return float(self.post("/v1/allow", {"pool": pool, "key": key, "cost": 0})["remaining"])

    def test_several_pools_pay_together_or_not_at_all(self) -> None:
        self.central("daily", **{**ONE_A_DAY, "burst": 4000})
        self.monthly("month")
        self.central("site", tokens=1000, period_seconds=DAY, burst=100_000)
        for key, peer in self.fronts().items():
            prices = [{"pool": "month", "key": key}, {"pool": "daily", "key": key}, {"pool": "site"}]
            ways = [lambda: peer.post("/v1/allow", {"prices": prices}),
                    lambda: peer.call("GET", f"/v1/check?pool=month&pool=daily&pool=site;no_key&key={key}"),
                    lambda: peer.call("GET", f"/v1/check?key={key}&pool=month,daily,site;no_key"),
                    lambda: peer.call("GET", "/v1/check/headers",
                                      headers={"X-Holdfast-Pool": "month daily site;no_key", "X-Holdfast-Key": key})]
            replies = [way() for way in ways * 2]
            self.assertEqual([reply.status for reply in replies], [200] * 4 + [429] * 4, replies)
            self.assertEqual((replies[0].json["capacity"], replies[0].json["results"][0]["remaining"]), (4, 99))
            self.assertRegex(replies[3].headers["RateLimit"], r'^"month";r=96;t=\d+, "daily";r=0;t=\d+, "site";r=')
            self.assertEqual(replies[4].json["violated-policies"], ["daily"])
            self.assertEqual([result.get("reason") for result in replies[4].json["results"]], [None, "EMPTY", None])
            self.assert_problem(peer.post("/v1/allow", {"prices": [prices[0], {"pool": "nowhere"}]}), 404, "pool")
            self.assertIn("site;no_key", peer.call("GET", f"/v1/check?pool=month,site&key={key}").json["detail"])
            self.assertEqual(self.left("month", key), 96)
        self.assertEqual(int(self.left("site")), 88)

    def test_a_request_can_wait_for_its_turn(self) -> None:
        self.central("daily", tokens=1000, period_seconds=3600, burst=1000, per_key=True)
        self.monthly("month")
        for key, peer in self.fronts().items():
            first, second, third = (peer.post("/v1/allow", {"pool": "daily", "key": key, "wait": "5400s"})
                                    for _ in range(3))
            self.assertEqual((first.status, second.status, third.status), (200, 200, 429), third)
            self.assertNotIn("wait_ms", first.json)
            self.assertAlmostEqual(second.json["wait_ms"], 3_600_000, delta=60_000)
            self.assertAlmostEqual(third.json["retry_after_ms"], 1_800_000, delta=60_000)
            self.assertAlmostEqual(float(third.json["retry_after"][:-1]) * 1000, third.json["retry_after_ms"], places=3)
            self.assertNotIn("charge", peer.post("/v1/allow", {"pool": "daily", "key": key}).json["detail"])
            self.assert_problem(peer.post("/v1/allow", {"pool": "month", "key": key, "wait": "1s"}), 400, "wait")

    def test_a_retry_time_is_shorter_than_a_second(self) -> None:
        self.central("fast", tokens=10_000, period_seconds=1, burst=1000)
        for peer in self.fronts().values():
            refused = harness.wait_until(lambda: [reply for reply in (peer.post("/v1/allow", {"pool": "fast"})
                                                                      for _ in range(3)) if reply.status == 429],
                                         "a refusal")[0]
            self.assertIn(refused.json["retry_after_ms"], range(1, 101))
            self.assertEqual(refused.headers["Retry-After"], "1")

    def test_a_refund_names_its_window(self) -> None:
        self.monthly("month")
        for key, peer in self.fronts().items():
            price = {"pool": "month", "key": key, "cost": 10}
            window = peer.post("/v1/allow", price).json["window"]
            used = [peer.post("/v1/allow", {**price, "action": "refund", "window": start}).json["used"]
                    for start in (window - 400 * DAY, window)]
            self.assertEqual(used, [10, 0])

    def test_a_plan_has_its_own_limit_and_month(self) -> None:
        self.monthly("month")
        now = datetime.datetime.now(datetime.timezone.utc)
        day = (now.day + 6) % 28 + 1
        changes = [{"key": "pro", "plan": {"tokens": 5_000_000, "start_day": day}},
                   {"key": "closed", "plan": {"tokens": 0}}]
        self.assertTrue(self.post("/v1/quota/central/set-plans", {"pool": "month", "changes": changes})["accepted"])
        for number, peer in enumerate(self.fronts().values(), 1):
            reply = peer.post("/v1/allow", {"pool": "month", "key": "pro", "cost": 1e3})
            self.assertEqual((reply.json.get("capacity"), reply.json.get("used")), (5000, number * 1000), reply)
            start = datetime.datetime.fromtimestamp(reply.json["window"], datetime.timezone.utc)
            self.assertEqual(start.day, day)
            days = calendar.monthrange(start.year, start.month)[1]
            self.assertEqual(reply.headers["RateLimit-Policy"], f'"rate";q=5000;w={days * DAY}')
            closed = peer.post("/v1/allow", {"pool": "month", "key": "closed"})
            self.assertEqual((closed.status, closed.json["capacity"]), (429, 0), closed)
            self.assertRegex(closed.headers["RateLimit-Policy"], r'^"rate";q=0;w=\d+$')

    def test_a_token_bucket_of_zero_refuses(self) -> None:
        self.central("closed", tokens=0, period_seconds=60, burst=0)
        for peer in self.fronts().values():
            reply = peer.post("/v1/allow", {"pool": "closed", "cost": 1e-7})
            self.assertEqual((reply.status, reply.json["detail"]), (429, "the limit is 0"), reply)
            self.assertEqual(reply.headers["RateLimit-Policy"], '"rate";q=0;w=60')
            self.assertEqual(peer.call("GET", "/v1/check?pool=closed&cost=0").headers["RateLimit"], '"rate";r=0')

    def test_costs_are_rounded_and_keys_hashed(self) -> None:
        self.monthly("month")
        for name, peer in self.fronts().items():
            key = "secret-" + name
            for cost in (0.1 + 0.2, 1e-7):
                peer.post("/v1/allow", {"pool": "month", "key": key, "hash_key": True, "cost": cost})
                peer.call("GET", f"/v1/check?pool=month;hash_key&key_header=X-Key&cost={cost}", headers={"X-Key": key})
            self.assertEqual(self.left("month", "sha256:" + hashlib.sha256(key.encode()).hexdigest()[:32]), 99.398)
        self.assertNotIn("secret", str(self.post("/v1/quota/central/describe", {"pool": "month"})))

    def test_an_outage_can_be_a_503_or_pass_uncounted(self) -> None:
        self.central("strict", **ONE_A_DAY, timeout="1s")
        self.central("lenient", **ONE_A_DAY, timeout="1s", allow_when_unavailable=True)
        fronts = self.fronts()
        for key, peer in fronts.items():
            self.assertEqual([peer.call("GET", f"/v1/check?pool={pool}&key={key}&refuse=403,503").status
                              for pool in ("strict", "strict", "lenient", "mistyped")], [200, 403, 200, 503])
        self.service.kill()
        for peer in (fronts["own"], fronts["shared"]):
            self.assertEqual([peer.call("GET", "/v1/check?pool=strict&key=new" + more).status
                              for more in ("", "&refuse=429,503")], [429, 503])
            self.assertEqual(peer.post("/v1/allow", {"pool": "lenient", "key": "new"}).json,
                             {"allowed": True, "counted": False, "reason": "UNAVAILABLE"})
            self.assertEqual(peer.call("GET", "/v1/check?pool=lenient&key=new").headers["Holdfast-Uncounted"],
                             "UNAVAILABLE")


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

    def test_a_local_limit_can_wait_but_a_leased_pool_cannot(self) -> None:
        with open(self.path("rules.yaml"), "w", encoding="utf-8") as file:
            file.write("limits:\n  - {name: upstream, rate: 1/h, burst: 1}\n")
        self.pool(1000, 1000)
        agent = self.agent("eu", "--rules", self.path("rules.yaml"), "--first-lease-wait", "20s")
        first, second = (agent.allow("upstream", wait="2h").json for _ in range(2))
        self.assertEqual((first["used"], "wait_ms" in first), (1, False), first)
        self.assertAlmostEqual(second["wait_ms"], 3_600_000, delta=60_000)
        self.assertEqual(agent.allow(wait="1s").json.get("field"), "wait")
        both = agent.peer.post("/v1/allow", {"prices": [{"pool": "api"}, {"pool": "upstream"}]})
        self.assertEqual((both.status, both.json["violated-policies"]), (429, ["upstream"]), both)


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
