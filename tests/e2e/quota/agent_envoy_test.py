"""Tests the gRPC listener of `holdfast agent`: Envoy's rate limit service with a rules file, `Allow`, and health
checks."""

import os
import shlex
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
SHOULD_RATE_LIMIT = "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit"
ALLOW = "/holdfast.v1.Agent/Allow"
CHECK = "/grpc.health.v1.Health/Check"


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
        limit = manager["http_filters"][0]["typed_config"]
        self.assertTrue(limit["failure_mode_deny"])
        host, = manager["route_config"]["virtual_hosts"]
        entries = {"generic_key": lambda it: {"key": "generic_key", "value": it["descriptor_value"]},
                   "request_headers": lambda it: {"key": it["descriptor_key"], "value": "acme"}}
        request = self.messages["RateLimitRequest"](domain=limit["domain"])
        for one in host["rate_limits"] + host["routes"][0]["route"]["rate_limits"]:
            descriptor = request.descriptors.add(hits_addend={"value": 0})
            for action in one["actions"]:
                (name, it), = action.items()
                descriptor.entries.add(**entries[name](it))
        self.assertEqual(len(request.descriptors), 4)
        # There are no pools, so only a descriptor without a rule would pass.
        response = self.decide(self.caller("--rules", os.path.join(example, "rules.yaml")), request)
        self.assertEqual(self.codes(response), ["OVER_LIMIT"] * 5)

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


class Native(EnvoyTest):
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
        self.assertGreater(refused.answers[1].retry_after.ToNanoseconds(), 0)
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
