"""Tests the rules and the gRPC listener of `holdfast agent`: Envoy's rate limit service in each mode, named local
limits, reloading, `Allow`, and health checks."""

import os
import pathlib
import shlex
import signal
import time
from typing import Any

from lib import rpc_classes
import yaml
from quota import agent_test
from lib import harness

RULES = """\
domain: shop
descriptors:
  - key: route
    value: search
    rate_limit:
      unit: hour
      requests_per_unit: 18
  - key: tenant
    rate_limit:
      unit: hour
      requests_per_unit: 36
  - key: route
    value: admin
    rate_limit:
      unit: hour
      requests_per_unit: 0
"""
# The windows are a year long, so that a test almost never runs into the end of one.
DROP_IN = """\
domain: shop
descriptors:
  - key: remote_address
    metadata: {team: edge}
    quota_mode: false
    rate_limit: {unit: year, requests_per_unit: 3}
  - key: path
    value: /files/*
    share_threshold: true
    rate_limit: {unit: year, requests_per_unit: 2}
  - key: trial
    shadow_mode: true
    rate_limit: {unit: year, requests_per_unit: 1}
"""
LIMITS = "limits:\n  - {name: per-address, rate: 1/h, burst: 2, per_key: true}\n"
YEAR = 365 * 86400
SHOULD_RATE_LIMIT = "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit"
ALLOW = "/holdfast.v1.Agent/Allow"
CHECK = "/grpc.health.v1.Health/Check"


class RulesAgent(harness.Daemon):
    """An agent without a region. It is ready when the constructor returns."""

    def __init__(self, log: str, service: str, rules: str, *words: str) -> None:
        super().__init__(log)
        http = f"127.0.0.1:{harness.free_port()}"
        self.launch([harness.BINARY, "agent", "--endpoints", service, "--http", http, "--rules", rules, *words],
                    "agent is ready")
        self.peer = agent_test.Peer(http)

    def metric(self, name: str) -> float:
        line, = (line for line in self.peer.call("GET", "/metrics").text.splitlines() if line.startswith(name + " "))
        return float(line.split()[-1])

    def reloads(self, outcome: str) -> float:
        return self.metric(f'holdfast_agent_rules_reloads_total{{outcome="{outcome}"}}')


class EnvoyTest(agent_test.AgentTest):
    messages: dict[str, Any]

    @classmethod
    def setUpClass(cls) -> None:
        cls.messages = {
            name.rpartition(".")[2]: message
            for root, file in (("src/agent/envoy/proto", "envoy/service/ratelimit/v3/rls.proto"),
                               ("proto", "holdfast/v1/agent.proto"), ("proto", "grpc/health/v1/health.proto"))
            for name, message in rpc_classes.messages_of(root, file).items()}

    def write_rules(self, text: str = RULES) -> str:
        path = self.path("rules.yaml")
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def caller(self, *words: str) -> rpc_classes.Caller:
        """Starts an agent with a gRPC listener and returns a connection to it."""
        address = f"127.0.0.1:{harness.free_port()}"
        self.agent("eu", "--grpc", address, *words)
        caller = rpc_classes.Caller(address)
        self.addCleanup(caller.close)
        return caller

    def rules_agent(self, rules: str, *words: str, service: str = "") -> tuple[RulesAgent, rpc_classes.Caller]:
        """Starts an agent without a region, and connects to its gRPC listener."""
        port = harness.free_port()
        agent = RulesAgent(self.path(f"{port}.log"), service or self.service.address, rules,
                           "--grpc", f"127.0.0.1:{port}", *words)
        self.addCleanup(self.end, agent)
        self.addCleanup(agent.peer.close)
        caller = rpc_classes.Caller(f"127.0.0.1:{port}")
        self.addCleanup(caller.close)
        return agent, caller

    def admitted(self, caller: rpc_classes.Caller, key: str, value: str, attempts: int = 6) -> int:
        """Sends the same descriptor several times, and returns how often it was admitted."""
        request = self.request((key, value, None))
        return sum(self.codes(self.decide(caller, request))[0] == "OK" for _ in range(attempts))

    def create_pools(self, rules: str) -> None:
        """Creates the pools with the commands that the agent prints."""
        printed = harness.run("agent", "--region", "eu", "--endpoints", self.service.address, "--rules", rules,
                              "--check-rules")
        self.assertEqual(printed.code, 0, printed)
        each = "# for each value: "
        lines = [line.removeprefix(each).replace("{tenant}", "acme") for line in printed.out.splitlines()]
        self.assertEqual(len(lines), 2, printed)
        for line in lines:
            created = harness.run(*shlex.split(line)[1:])
            self.assertEqual(created.code, 0, created)

    def request(self, *descriptors: tuple[str, str, int | None], hits: int = 0) -> Any:
        request = self.messages["RateLimitRequest"](domain="shop", hits_addend=hits)
        for key, value, own_hits in descriptors:
            descriptor = request.descriptors.add()
            descriptor.entries.add(key=key, value=value)
            if own_hits is not None:
                descriptor.hits_addend.value = own_hits
        return request

    def decide(self, caller: rpc_classes.Caller, request: Any) -> Any:
        return caller.call(SHOULD_RATE_LIMIT, request, self.messages["RateLimitResponse"])

    def codes(self, response: Any) -> list[str]:
        name = self.messages["RateLimitResponse"].Code.Name
        return [name(response.overall_code), *(name(status.code) for status in response.statuses)]


class Envoy(EnvoyTest):
    def test_descriptors_spend_the_pools_of_their_rules(self) -> None:
        rules = self.write_rules()
        self.create_pools(rules)
        caller = self.caller("--rules", rules)
        search, acme = ("route", "search", None), ("tenant", "acme", None)

        def left(descriptor: tuple[str, str, int | None]) -> int:
            """Returns the remaining limit. The descriptor has 0 hits, so the request consumes nothing."""
            return self.decide(caller, self.request((*descriptor[:2], 0))).statuses[0].limit_remaining

        harness.wait_until(lambda: left(search) > 16 and left(acme) > 34, "the tokens of both pools")
        searches, others = left(search), left(acme)

        both = self.decide(caller, self.request(search, acme, hits=10))
        self.assertEqual(self.codes(both), ["OK", "OK", "OK"])
        self.assertEqual([status.limit_remaining for status in both.statuses], [searches - 10, others - 10])
        limit = both.statuses[0].current_limit
        self.assertEqual((limit.requests_per_unit, limit.unit), (18, limit.HOUR))

        over = self.decide(caller, self.request(acme, search, hits=10))
        self.assertEqual(self.codes(over), ["OVER_LIMIT", "OK", "OVER_LIMIT"])
        self.assertEqual((left(search), left(acme)), (searches - 10, others - 10), "a refusal costs nothing")
        header, = over.response_headers_to_add
        self.assertEqual(header.key, "retry-after")
        self.assertGreaterEqual(int(header.value), 1)
        self.assertTrue(over.statuses[1].HasField("duration_until_reset"))

        # Each descriptor fits into what is left, but both together do not.
        twice = self.decide(caller, self.request(search, search, hits=5))
        self.assertEqual(self.codes(twice), ["OVER_LIMIT", "OVER_LIMIT", "OVER_LIMIT"])
        own = self.decide(caller, self.request(("route", "search", searches - 10), ("tenant", "acme", 1), hits=30))
        self.assertEqual(self.codes(own), ["OK", "OK", "OK"])
        self.assertEqual((left(search), left(acme)), (0, others - 11))
        self.assertEqual(self.codes(self.decide(caller, self.request(("route", "search", 0)))),
                         ["OVER_LIMIT", "OVER_LIMIT"], "one hit would not pass")

        self.assertEqual(self.codes(self.decide(caller, self.request(("route", "about", None)))), ["OK", "OK"])
        self.assertEqual(self.codes(self.decide(caller, self.request(("route", "admin", None)))),
                         ["OVER_LIMIT", "OVER_LIMIT"])
        self.assertEqual(self.codes(self.decide(caller, self.request(("tenant", "nobody", None)))),
                         ["OVER_LIMIT", "OVER_LIMIT"], "there is no such pool")

    def test_requests_that_say_nothing_are_errors(self) -> None:
        caller = self.caller("--rules", self.write_rules())
        response = self.messages["RateLimitResponse"]
        for request in (self.messages["RateLimitRequest"](domain="shop"), b"", b"\x0a"):
            code, message = caller.code(SHOULD_RATE_LIMIT, request, response)
            self.assertEqual(code, "INVALID_ARGUMENT", message)

    def test_the_example_has_a_rule_for_each_descriptor(self) -> None:
        example = os.path.join(rpc_classes.REPOSITORY, "examples/envoy")
        with open(os.path.join(example, "envoy.yaml"), encoding="utf-8") as file:
            listener, = yaml.safe_load(file)["static_resources"]["listeners"]
        manager = listener["filter_chains"][0]["filters"][0]["typed_config"]
        customers, limit, _ = (one["typed_config"] for one in manager["http_filters"])
        self.assertTrue(limit["failure_mode_deny"])
        host, = manager["route_config"]["virtual_hosts"]
        entries = {"generic_key": lambda it: {"key": "generic_key", "value": it["descriptor_value"]},
                   "remote_address": lambda it: {"key": "remote_address", "value": "192.0.2.7"},
                   "request_headers": lambda it: {"key": it["descriptor_key"], "value": "acme"}}
        request = self.messages["RateLimitRequest"](domain=limit["domain"])
        for one in host["rate_limits"] + host["routes"][0]["route"]["rate_limits"]:
            descriptor = request.descriptors.add(hits_addend={"value": 0})
            for action in one["actions"]:
                (name, it), = action.items()
                descriptor.entries.add(**entries[name](it))
                if name == "request_headers":
                    self.assertEqual(it["header_name"], customers["forwarding"]["header"], "a client could set it")
        _, caller = self.rules_agent(os.path.join(example, "rules.yaml"), "--rules-mode", "local")
        limits = [status.current_limit.requests_per_unit for status in self.decide(caller, request).statuses]
        self.assertEqual(limits, [20, 600, 20, 600, 2])

    def test_mistakes_in_rules_end_the_start(self) -> None:
        for text, message in ((RULES + "limit: 1\n", "rules.yaml:17: the file has an unknown key \"limit\""),
                              ("\n", "rules.yaml is empty")):
            response = harness.run("agent", "--region", "eu", "--rules", self.write_rules(text), "-o", "json")
            self.assert_error(response, 64, field="rules", contains=message)
        os.mkdir(self.path("empty"))
        for words, field in ((("--rules", self.path("empty")), "rules"), (("--check-rules",), "check-rules"),
                             (("--grpc", "nowhere", "--http", "127.0.0.1:0"), "grpc")):
            response = harness.run("agent", "--region", "eu", *words, "-o", "json")
            self.assert_error(response, 64, field=field)
        self.assert_error(harness.run("agent", "--rules", self.write_rules(), "-o", "json"), 64, field="rules",
                          contains="rules.yaml:3: the rule is leased, so --rules needs --region")
        self.assert_error(harness.run("agent", "--region", "eu", "--rules-mode", "local", "-o", "json"), 64,
                          field="rules-mode")


class DropIn(EnvoyTest):
    def test_agents_share_the_windows_of_central_rules(self) -> None:
        rules = self.write_rules(DROP_IN)
        (_, first), (_, second) = (self.rules_agent(rules, "--rules-mode", "central") for _ in range(2))
        self.assertEqual(self.admitted(first, "remote_address", "192.0.2.1", attempts=2), 2)
        self.assertEqual(self.admitted(second, "remote_address", "192.0.2.1"), 1)
        self.assertEqual(self.admitted(second, "remote_address", "2001:db8::1"), 3)
        self.assertEqual(self.admitted(first, "path", "/files/a") + self.admitted(second, "path", "/files/b"), 2)
        self.assertEqual(self.admitted(first, "trial", "acme"), 6)

        refused = self.decide(first, self.request(("remote_address", "192.0.2.1", None)))
        left = YEAR - time.time() % YEAR
        status, = refused.statuses
        self.assertEqual((status.current_limit.requests_per_unit, status.current_limit.unit, status.limit_remaining),
                         (3, status.current_limit.YEAR, 0))
        self.assertAlmostEqual(status.duration_until_reset.seconds, left, delta=10)
        self.assertAlmostEqual(int(refused.response_headers_to_add[0].value), left, delta=15)

        own = self.request(("remote_address", "192.0.2.1", 2))
        own.descriptors[0].limit.requests_per_unit = 5
        own.descriptors[0].limit.unit = status.current_limit.YEAR
        self.assertEqual([self.codes(self.decide(caller, own))[0] for caller in (first, second)], ["OK", "OVER_LIMIT"])

    def test_local_rules_need_no_service(self) -> None:
        _, caller = self.rules_agent(self.write_rules(DROP_IN), "--rules-mode", "local",
                                     service=f"127.0.0.1:{harness.free_port()}")
        self.assertEqual([self.admitted(caller, "remote_address", f"192.0.2.{host}") for host in range(20)], [3] * 20)
        refused = self.decide(caller, self.request(("remote_address", "192.0.2.1", None)))
        self.assertAlmostEqual(int(refused.response_headers_to_add[0].value), YEAR / 3, delta=60)

    def test_each_rule_says_what_happens_without_the_service(self) -> None:
        rules = "domain: shop\nmode: central\ndescriptors:\n" + "".join(
            f"  - {{key: {policy}, on_unavailable: {policy}, rate_limit: {{unit: day, requests_per_unit: 1}}}}\n"
            for policy in ("error", "allow", "deny"))
        _, caller = self.rules_agent(self.write_rules(rules))
        self.service.kill()
        self.assertEqual(self.admitted(caller, "allow", "a", attempts=2), 2)
        self.assertEqual(self.admitted(caller, "deny", "a", attempts=1), 0)
        code, _ = caller.code(SHOULD_RATE_LIMIT, self.request(("error", "a", None)), self.messages["RateLimitResponse"])
        self.assertEqual(code, "UNAVAILABLE")
        self.service.start()
        harness.wait_until(lambda: self.admitted(caller, "deny", "b", attempts=1), "a decision of the service")

    def test_charges_after_the_response_exhaust_a_budget_in_each_mode(self) -> None:
        self.pool(1, 3500)
        limit = "charge: true, rate_limit: {unit: year, requests_per_unit: 3500}"
        caller = self.caller("--rules", self.write_rules(
            f"domain: shop\ndescriptors:\n  - {{key: leased, pool: api, {limit}}}\n"
            f"  - {{key: central, mode: central, {limit}}}\n  - {{key: local, mode: local, {limit}}}\n"))
        for mode in ("leased", "central", "local"):
            def hits(count: int) -> str:
                return self.codes(self.decide(caller, self.request((mode, "ann", count))))[0]
            harness.wait_until(lambda: hits(0) == "OK", "the first check")
            served = 0
            while served < 40 and hits(0) == "OK":
                self.assertEqual(hits(1000), "OK")
                served += 1
            self.assertIn(served, range(1, 6) if mode == "leased" else [4], mode)

    def test_a_rule_gives_a_pool_its_key(self) -> None:
        rules = self.write_rules("domain: shop\ndescriptors:\n  - {key: user, pool: plan, pool_key: '{user}', "
                                 "rate_limit: {unit: year, requests_per_unit: 2}}\n"
                                 "  - {key: ip, mode: central, rate_limit: {unit: hour, requests_per_unit: 9}}\n")
        checked = harness.run("agent", "--endpoints", self.service.address, "--rules", rules, "--check-rules",
                              "-o", "json").json
        self.assertEqual(checked["limits"], [{"pool": "auto/envoy/shop/ip/:any/hour", "rule": rules + ":4",
                                              "mode": "central", "limit": "9/h", "per_key": True}])
        pool, = checked["pools"]
        created = harness.run(*shlex.split(pool["command"])[1:])
        self.assertEqual(created.code, 0, created)
        agent, caller = self.rules_agent(rules)
        self.assertEqual(agent.peer.post("/v1/allow", {"pool": "plan", "key": "Ann"}).status, 200)
        self.assertEqual([self.admitted(caller, "user", user) for user in ("Ann", "Bob")], [1, 2])


class Counting(EnvoyTest):
    RULES = "domain: shop\ndescriptors:\n" + "".join(
        f"  - {{key: {key}, rate_limit: {{unit: year, requests_per_unit: {limit}}}}}\n"
        for key, limit in (("wide", 20), ("narrow", 10), ("budget", 100)))

    def remainders(self, caller: rpc_classes.Caller) -> list[tuple[int, ...]]:
        """Sends 15 requests with two limits, as the integration tests of envoyproxy/ratelimit do."""
        responses = [self.decide(caller, self.request(("wide", "a", None), ("narrow", "a", None))) for _ in range(15)]
        self.assertEqual([self.codes(response) for response in responses],
                         [["OK", "OK", "OK"]] * 10 + [["OVER_LIMIT", "OK", "OVER_LIMIT"]] * 5)
        for response in responses:
            self.assertEqual([status.current_limit.requests_per_unit for status in response.statuses], [20, 10])
        return [tuple(status.limit_remaining for status in response.statuses) for response in responses]

    def served(self, caller: rpc_classes.Caller) -> int:
        """Checks with 0 hits, and then reports a cost of 30. Returns how many of 10 checks have passed."""
        served = 0
        for _ in range(10):
            if self.codes(self.decide(caller, self.request(("budget", "ann", 0))))[0] == "OK":
                self.decide(caller, self.request(("budget", "ann", 30)))
                served += 1
        return served

    def test_the_option_counts_as_ratelimit_does(self) -> None:
        for mode in ("central", "local"):
            agent, caller = self.rules_agent(self.write_rules(self.RULES), "--rules-mode", mode,
                                             "--rules-counting", "ratelimit")
            self.assertEqual(self.remainders(caller), [(19 - i, max(9 - i, 0)) for i in range(15)], mode)
            self.assertEqual(self.served(caller), 4, mode)
            self.assertNotIn("0 hits", agent.logged())

    def test_the_default_reports_true_remainders_and_warns_of_a_budget(self) -> None:
        agent, caller = self.rules_agent(self.write_rules(self.RULES), "--rules-mode", "central")
        self.assertEqual(self.remainders(caller), [(max(19 - i, 10), max(9 - i, 0)) for i in range(15)])
        self.assertEqual(self.served(caller), 10)
        warnings = [line for line in agent.logged().splitlines() if "0 hits" in line]
        self.assertIn(len(warnings), (1, 2))
        self.assertIn("rules.yaml:5", warnings[0])


class Overrides(EnvoyTest):
    RULES = "domain: shop\ndescriptors:\n  - {key: user, rate_limit: {unit: year, requests_per_unit: 5}}\n"

    def override(self, caller: rpc_classes.Caller, *descriptors: tuple[str, str, int]) -> int:
        """Sends 12 requests whose descriptors carry these limits, and returns how many were admitted."""
        request = self.request(*((key, value, None) for key, value, _ in descriptors))
        for descriptor, (_, _, limit) in zip(request.descriptors, descriptors):
            descriptor.limit.requests_per_unit = limit
            descriptor.limit.unit = self.messages["RateLimitResponse"]().statuses.add().current_limit.YEAR
        responses = [self.decide(caller, request) for _ in range(12)]
        self.assertEqual([status.current_limit.requests_per_unit for status in responses[0].statuses],
                         [limit for _, _, limit in descriptors])
        return sum(self.codes(response)[0] == "OK" for response in responses)

    def test_a_key_has_one_count_in_each_mode(self) -> None:
        for mode in ("local", "central"):
            _, caller = self.rules_agent(self.write_rules(self.RULES), "--rules-mode", mode)
            ann, bob = f"ann-{mode}", f"bob-{mode}"
            self.assertEqual(self.admitted(caller, "user", ann, attempts=2), 2)
            self.assertEqual([self.override(caller, ("user", ann, limit)) for limit in (10, 8, 13, 0)], [8, 0, 3, 0])
            self.assertEqual([self.admitted(caller, "user", user) for user in (ann, bob)], [0, 5])
            self.assertEqual(self.override(caller, ("team", ann, 3), ("org", ann, 7)), 3, "neither has a rule")
            self.assertEqual(self.override(caller, ("org", ann, 9)), 6)

    def test_a_pool_that_an_administrator_has_created_does_not_hide_an_override(self) -> None:
        self.central("auto/envoy/shop/user/:any/year", tokens=5000, period_seconds=YEAR, window="FIXED", per_key=True)
        state = pathlib.Path(self.path("state"))
        _, caller = self.rules_agent(self.write_rules(self.RULES), "--rules-mode", "central", "--data-dir", str(state))
        harness.wait_until((state / "pools").exists, "the listing")
        self.assertEqual(self.admitted(caller, "user", "ann", attempts=2), 2)
        self.assertEqual(self.override(caller, ("user", "ann", 10)), 8)

    def test_a_rule_and_an_override_of_its_pool_keep_their_limits_in_one_request(self) -> None:
        _, caller = self.rules_agent(self.write_rules(self.RULES), "--rules-mode", "central")
        request = self.request(("user", "ann", None), ("user", "bob", None))
        request.descriptors[0].limit.requests_per_unit = 10
        request.descriptors[0].limit.unit = self.messages["RateLimitResponse"]().statuses.add().current_limit.YEAR
        self.assertEqual([self.codes(self.decide(caller, request)) for _ in range(6)],
                         [["OK", "OK", "OK"]] * 5 + [["OVER_LIMIT", "OK", "OVER_LIMIT"]])
        self.assertEqual(self.override(caller, ("user", "ann", 10)), 5)


class Reload(EnvoyTest):
    def test_a_file_of_local_limits_serves_http_and_opens_no_grpc_port(self) -> None:
        agent = RulesAgent(self.path("agent.log"), f"127.0.0.1:{harness.free_port()}", self.write_rules(LIMITS))
        self.addCleanup(self.end, agent)
        self.addCleanup(agent.peer.close)
        self.assertNotIn("serves gRPC", agent.logged())

        def statuses(key: str) -> list[int]:
            return [agent.peer.post("/v1/allow", {"pool": "per-address", "key": key}).status for _ in range(3)]

        self.assertEqual(statuses("a"), [200, 200, 429])
        self.write_rules(LIMITS.replace("burst: 2", "burst: 3"))
        agent.process.send_signal(signal.SIGHUP)
        harness.wait_until(lambda: agent.reloads("ok") == 1, "the reload")
        self.assertEqual((statuses("a"), statuses("b")), ([200, 429, 429], [200, 200, 200]))
        agent.process.send_signal(signal.SIGHUP)
        harness.wait_until(lambda: agent.reloads("ok") == 2, "a reload of the unchanged file")

    def test_a_config_map_is_reloaded_and_a_bad_one_changes_nothing(self) -> None:
        folder = self.path("config")
        os.mkdir(folder)

        def publish(version: str, text: str) -> None:
            """Replaces the files as Kubernetes does, by swapping a link to a hidden directory."""
            os.mkdir(f"{folder}/..{version}")
            with open(f"{folder}/..{version}/shop.yaml", "w", encoding="utf-8") as file:
                file.write(text)
            os.symlink(f"..{version}", f"{folder}/..data_tmp")
            os.rename(f"{folder}/..data_tmp", f"{folder}/..data")

        rules = DROP_IN + "  - {key: near, mode: local, rate_limit: {unit: year, requests_per_unit: 3}}\n"
        publish("1", rules)
        os.symlink("..data/shop.yaml", f"{folder}/shop.yaml")
        agent, caller = self.rules_agent(folder, "--rules-mode", "central")
        keys = ("remote_address", "near")
        self.assertEqual([self.admitted(caller, key, "a") for key in keys], [3, 3])

        publish("2", rules.replace("unit: year", "unit: yaer"))
        harness.wait_until(lambda: agent.metric("holdfast_agent_rules_reload_failed") == 1, "the failed reload")
        self.assertEqual([self.admitted(caller, key, "b") for key in keys], [3, 3])

        publish("3", rules.replace("requests_per_unit: 3", "requests_per_unit: 5"))
        harness.wait_until(lambda: agent.reloads("ok") == 1, "the reload")
        self.assertEqual([self.admitted(caller, key, "a") for key in keys], [2, 2], "what was spent stays spent")
        self.assertEqual((agent.reloads("failed"), agent.metric("holdfast_agent_rules_reload_failed")), (1, 0))
        line, = (line for line in agent.logged().splitlines() if "not reloaded" in line)
        self.assertIn("shop.yaml:6", line)


class Native(EnvoyTest):
    def test_the_help_of_the_listener_ends_with_its_default(self) -> None:
        self.assertRegex(" ".join(harness.run("agent", "--help").out.split()), r"--grpc [^)]* 127\.0\.0\.1:8081\)")

    def test_several_pools_pay_together(self) -> None:
        self.pool(1, 10)
        caller = self.caller()

        def allow(*prices: tuple[str, int | None]) -> Any:
            request = self.messages["AllowRequest"]()
            for pool, cost in prices:
                request.prices.add(pool=pool, cost=cost)
            return caller.call(ALLOW, request, self.messages["AllowResponse"])

        harness.wait_until(lambda: allow(("api", None)).allowed, "a first token")
        refused = allow(("api", 0), ("nothing", None))
        self.assertFalse(refused.allowed)
        self.assertEqual([response.refusal for response in refused.answers], [refused.NONE, refused.NO_LEASE])
        self.assertIn("there is no pool nothing", refused.answers[1].not_found)
        self.assertGreater(refused.answers[0].lease.rate, 0)
        code, message = caller.code(ALLOW, self.messages["AllowRequest"](), self.messages["AllowResponse"])
        self.assertEqual((code, message), ("INVALID_ARGUMENT", "0 prices (prices: 1 to 256)"))

    def test_on_a_listener_that_it_shares_with_sessions(self) -> None:
        self.pool(100, 100)
        caller = self.caller("--sessions", "--socket", self.path("agent.sock"))
        request, response = self.messages["AllowRequest"](), self.messages["AllowResponse"]
        self.assertEqual(caller.code(ALLOW, request, response)[0], "INVALID_ARGUMENT")
        request.prices.add(pool="api")
        harness.wait_until(lambda: caller.call(ALLOW, request, response).allowed, "a first token")
        health = self.messages["HealthCheckResponse"]
        self.assertEqual(caller.call(CHECK, b"", health).status, health.SERVING)
        self.assertIn("--rules", caller.code(SHOULD_RATE_LIMIT, self.request(("route", "search", None)), response)[1])

    def test_health_and_missing_rules(self) -> None:
        caller = self.caller()
        response = self.messages["HealthCheckResponse"]
        self.assertEqual(caller.call(CHECK, b"", response).status, response.SERVING)
        self.assertEqual(caller.code(CHECK, self.messages["HealthCheckRequest"](service="other"), response)[0],
                         "NOT_FOUND")
        self.assertEqual(caller.code("/holdfast.v1.Locks/Acquire", b"", response)[0], "UNIMPLEMENTED")
        code, message = caller.code(SHOULD_RATE_LIMIT, self.request(("route", "search", None)),
                                    self.messages["RateLimitResponse"])
        self.assertEqual(code, "FAILED_PRECONDITION")
        self.assertIn("--rules", message)


if __name__ == "__main__":
    harness.main()
