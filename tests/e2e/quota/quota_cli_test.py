"""Tests `holdfast quota`, which manages quota pools, on a real server, and `holdfast feature-level`."""

import concurrent.futures
import json
import unittest
import urllib.request
from typing import Any

from lib import harness
from lib.cluster import Cluster
from lib.rpc_classes import grpc, messages_of

SIZE = {"rate_milli": 500_000, "burst_milli": 6_000_000}
MINUTE = "up to 36,000 in any one minute"


class Quota(harness.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.http = f"127.0.0.1:{harness.free_port()}"
        self.holdfast = self.server("--http", self.http)

    def create(self, name: str = "api", *words: str, code: int = 0) -> dict:
        return self.holdfast.json("quota", "create", name, "--rate", "30000/min", "--burst", "6000", "--regions",
                                  "a,b,c", *words, code=code)

    def post(self, method: str, **message: object) -> dict:
        request = urllib.request.Request(f"http://{self.http}/v1/quota/{method}", json.dumps(message).encode(),
                                         {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=harness.DEADLINE) as reply:
            return json.load(reply)

    def test_create_prints_the_pool(self) -> None:
        created = self.create()
        self.assertEqual(created, {
            "outcome": "OK", "pool": "api", "mode": "leased", **SIZE, "any_minute_milli": 36_000_000,
            "lease_ms": 10_000, "reserve_milli": 0, "unfunded": False, "shadow": False,
            "regions": [{"region": name, "weight": 1} for name in "abc"], "in_force": SIZE})

    def test_text_says_what_a_minute_may_see(self) -> None:
        words = ("api", "--rate", "30,000/min", "--burst", "6k", "--regions", "a,b")
        created = self.holdfast.run("quota", "create", *words)
        self.assertEqual(created.code, 0, created)
        shown = self.holdfast.run("quota", "get", "api")
        for answer in (created, shown):
            self.assertRegex(answer.out, rf"(?m)^admits +{MINUTE}$")
            self.assertRegex(answer.out, r"(?m)^rate +500/s$")
            self.assertRegex(answer.out, r"(?m)^burst +6,000$")
        shadow = self.holdfast.run("quota", "set", "api", "--shadow")
        self.assertRegex(shadow.out,
                         rf"(?m)^admits +everything, because the pool is in shadow mode; otherwise {MINUTE}$")

    def test_create_refuses_a_pool_that_is_there(self) -> None:
        self.create()
        self.assertEqual(self.create("api", "--shadow", code=64), {"outcome": "POOL_EXISTS", "pool": "api"})
        self.assertIs(self.holdfast.json("quota", "get", "api")["shadow"], False)

    def test_set_changes_only_what_is_named(self) -> None:
        created = self.create("api", "--lease", "20s", "--reserve", "500", "--unfunded", "--shadow", "--weight", "a=2",
                              "--floor", "a=15/s", "--floor-burst", "a=100")
        self.assertEqual(created["regions"][0],
                         {"region": "a", "weight": 2, "floor_rate_milli": 15_000, "floor_burst_milli": 100_000})
        self.assertEqual(created["any_minute_milli"], 37_500_000)  # three reserves on top
        self.assertEqual(self.holdfast.json("quota", "set", "api"), created)

        changed = self.holdfast.json("quota", "set", "api", "--no-shadow", "--burst", "3000", "--regions", "a,d",
                                     "--weight", "d=3", "--floor", "a=0")
        expected = {**created, "shadow": False, "burst_milli": 3_000_000, "any_minute_milli": 34_000_000,
                    "in_force": {"rate_milli": 500_000, "burst_milli": 4_000_000},
                    "regions": [{"region": "a", "weight": 2, "floor_rate_milli": 0, "floor_burst_milli": 100_000},
                                {"region": "d", "weight": 3}]}
        self.assertEqual(changed, expected)
        shown = self.holdfast.json("quota", "get", "api")
        self.assertEqual({key: shown[key] for key in expected}, expected)
        funded = self.holdfast.json("quota", "set", "api", "--funded")
        self.assertEqual((funded["unfunded"], funded["any_minute_milli"]), (False, 33_000_000))
        self.assertEqual(self.holdfast.json("quota", "set", "none", "--burst", "1", code=64),
                         {"outcome": "POOL_NOT_FOUND", "pool": "none"})

    def test_get_shows_who_has_how_much(self) -> None:
        self.create("api", "--lease", "60s")
        empty = self.holdfast.json("quota", "get", "api")
        self.assertEqual((empty["leases"], empty["free"], empty["pot_milli"]), ([], SIZE, 6_000_000))
        agent = {"agent": "a-1", "region": "a", "start": 1}
        self.post("renew", **agent, first=True, demand=[{"pool": "api", "rate": 100_000, "peak": 100_000}])

        def leases() -> list:
            self.post("renew", **agent, demand=[{"pool": "api", "rate": 100_000, "peak": 100_000}])
            return self.holdfast.json("quota", "get", "api")["leases"]

        lease = harness.wait_until(leases, "a lease")[0]
        self.assertEqual((lease["agent"], lease["region"]), ("a-1", "a"))
        self.assertEqual(set(lease), {"agent", "region", "rate_milli", "burst_milli", "reserve_milli", "shadow",
                                      "left_ms", "epoch", "offered"})
        self.assertGreater(lease["offered"]["burst_milli"], 0)
        self.assertRegex(self.holdfast.run("quota", "get", "api").out, r"(?m)^  a-1 +a +")

        # A deleted pool disappears once none of it is leased. Until then it can be created again.
        self.holdfast.json("quota", "delete", "api")
        self.assertIs(self.holdfast.json("quota", "get", "api")["deleted"], True)
        self.holdfast.json("quota", "delete", "api", code=64)
        self.holdfast.json("quota", "set", "api", "--burst", "9", code=64)
        self.assertNotIn("deleted", self.create())

    def test_list_and_delete(self) -> None:
        self.assertEqual(self.holdfast.json("quota", "list"), {"pools": []})
        self.assertEqual(self.holdfast.json("quota", "delete", "api", code=64),
                         {"outcome": "POOL_NOT_FOUND", "pool": "api"})
        names = [f"api/{number:03}" for number in range(101)]  # more than a page has
        self.create("web")
        for name in names:
            self.post("set", pool=name, spec={"limit": {"rate": 500_000, "burst": 1000}, "regions": [{"name": "a"}]})
        listed = self.holdfast.json("quota", "list")["pools"]
        self.assertEqual([pool["pool"] for pool in listed], [*names, "web"])
        self.assertEqual(listed[0]["rate_milli"], 500_000)
        self.assertEqual(len(self.holdfast.json("quota", "list", "api/")["pools"]), 101)
        self.assertEqual(self.holdfast.json("quota", "delete", "web"), {"outcome": "OK", "pool": "web"})
        self.assertEqual(self.holdfast.json("quota", "list", "web"), {"pools": []})
        self.assertEqual(self.holdfast.json("quota", "get", "web", code=64),
                         {"outcome": "POOL_NOT_FOUND", "pool": "web"})

    def test_errors_name_field_and_limit(self) -> None:
        self.create("there")
        good = {"--rate": "500/s", "--burst": "6000", "--regions": "a,b"}
        for option, value, field, contains in (
                ("--rate", "0/s", "rate", "too low"), ("--rate", "-5/s", "rate", "too low"),
                ("--rate", "9999G/s", "rate", "too high"), ("--rate", "500", "rate", "500/s"),
                ("--burst", "0", "burst", "too low"), ("--burst", "lots", "burst", "not a number"),
                ("--regions", "A", "regions", "not allowed"), ("--regions", "a,a", "regions", "twice"),
                ("--lease", "2m", "lease", "lease"), ("--reserve", "5000", "reserve", "more than the burst"),
                ("--weight", "a=0", "weight", "from 1 to 1000"), ("--weight", "c=1", "weight", "no region"),
                ("--floor", "a=1", "floor", "1/s"), ("--floor", "a=501/s", "floor_rate", "more than the pool"),
                ("--floor-burst", "a=x", "floor_burst", "not a number")):
            with self.subTest(option=option, value=value):
                words = [f"{name}={text}" for name, text in {**good, option: value}.items()]
                answer = self.holdfast.run("quota", "create", "api", *words, "-o", "json")
                self.assert_error(answer, 64, field=field, contains=contains)
        self.assertEqual([pool["pool"] for pool in self.holdfast.json("quota", "list")["pools"]], ["there"])
        missing = self.holdfast.run("quota", "create", "api", "--burst", "1", "--regions", "a")
        self.assertEqual(missing.code, 64, missing)
        self.assertIn("--rate", missing.err)

    def test_completion(self) -> None:
        def completed(line: str) -> list:
            return harness.run("__complete", env={"COMP_LINE": line}).out.split()

        self.assertEqual(completed("holdfast quota "),
                         ["charge", "create", "delete", "demo", "explain", "get", "import", "list", "refund", "reset",
                          "set", "simulate", "take", "top", "usage", "wait"])
        self.assertEqual(completed("holdfast quota set api --no-"),
                         ["--no-allow-refund", "--no-shadow", "--no-store-keys"])


class Access(harness.TestCase):
    def test_only_administrators_create_pools(self) -> None:
        config = ""
        for role in ("admin", "user"):
            with open(self.path(role), "w", encoding="utf-8") as file:
                file.write(f"the-token-of-{role}-0123456789abcdef\n")
            config += f'[[identity]]\nname = "{role}"\nrole = "{role}"\ntoken_file = "{self.path(role)}"\n'
        with open(self.path("holdfast.toml"), "w", encoding="utf-8") as file:
            file.write(config)
        holdfast = self.server("--config", self.path("holdfast.toml"))
        admin, user = ({"HOLDFAST_TOKEN_FILE": self.path(role)} for role in ("admin", "user"))
        create = ("quota", "create", "api", "--rate", "5/s", "--burst", "5", "--regions", "a")
        self.assert_error(holdfast.run(*create, "-o", "json", env=user), 77)
        self.assertEqual(holdfast.json(*create, env=admin)["outcome"], "OK")
        self.assertEqual(holdfast.json("quota", "get", "api", env=user)["burst_milli"], 5000)
        self.assert_error(holdfast.run("quota", "delete", "api", "-o", "json", env=user), 77)


class OnACluster(unittest.TestCase):
    def test_a_new_cluster_accepts_pools_and_reaches_the_newest_level(self) -> None:
        cluster = Cluster()
        self.addCleanup(cluster.close)
        cluster.json("quota", "create", "api", "--rate", "5/s", "--burst", "5", "--regions", "a")
        cluster.json("quota", "create", "plan", "--per-key", "--limit", "5/month", "--store-keys")
        cluster.nodes[cluster.wait_leader()].kill()
        self.assertEqual(cluster.json("feature-level", "7", "--timeout", "25s")["accepted"], True)


class FeatureLevel(harness.TestCase):
    def test_a_new_server_has_reached_every_level(self) -> None:
        holdfast = self.server()
        level = holdfast.json("status")["feature_level"]
        self.assertGreaterEqual(level, 8)
        self.assertEqual(holdfast.json("feature-level"), {"feature_level": level})
        for reached in (1, 5, level):
            self.assertEqual(holdfast.json("feature-level", str(reached)), {"accepted": True, "feature_level": level})
        for unknown in (level + 1, 99999999999):
            self.assert_error(holdfast.run("feature-level", str(unknown), "-o", "json"), 64)

    def scripted(self, statuses: list[Any], set_level: Any = None) -> list[str]:
        """Starts a node that reports these statuses, and then repeats the last. Returns the options that reach it.

        A status code stands for a failure. `set_level` is the response to SetFeatureLevel.
        """
        messages = messages_of("proto", "holdfast/v1/admin.proto")

        def respond(name: str, fields: Any, context: Any) -> bytes:
            if isinstance(fields, grpc.StatusCode):
                context.abort(fields, "scripted failure")
            return messages[f"holdfast.v1.{name}Response"](**fields).SerializeToString()

        methods = {
            "GetStatus": lambda _, context: respond("GetStatus", statuses.pop(0) if statuses[1:] else statuses[0],
                                                    context),
            "SetFeatureLevel": lambda _, context: respond("SetFeatureLevel", set_level or {"level": 7}, context)}
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(2), [grpc.method_handlers_generic_handler(
            "holdfast.v1.Admin", {name: grpc.unary_unary_rpc_method_handler(call) for name, call in methods.items()})])
        address = f"127.0.0.1:{harness.free_port()}"
        server.add_insecure_port(address)
        server.start()
        self.addCleanup(server.stop, None)
        return ["--endpoints", address, "-o", "json"]

    def test_it_waits_through_an_outage_and_the_refusals_of_the_leader(self) -> None:
        for refusal in (None, grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.PERMISSION_DENIED):
            node = self.scripted([{"feature_level": 7}, grpc.StatusCode.UNAVAILABLE, {"feature_level": 7},
                                  {"feature_level": 8}], refusal)
            answer = harness.run("feature-level", "8", "--timeout", "25s", *node)
            self.assertEqual((answer.code, answer.json), (0, {"accepted": True, "feature_level": 8}), refusal)

    def test_after_the_timeout_it_says_what_holds_the_level_back(self) -> None:
        alarms = [{"code": "DISK_ALMOST_FULL", "message": "unrelated"},
                  {"code": "FEATURE_LEVEL_HELD_BACK", "subject": "n3", "message": "n3 is behind", "next_step": "do"}]
        answer = harness.run("feature-level", "8", "--timeout", "2s",
                             *self.scripted([{"feature_level": 7, "alarms": alarms}]))
        self.assertEqual((answer.code, answer.json), (75, {
            "accepted": False, "feature_level": 7, "why": "n3 is behind",
            "node_alarms": [{"code": "FEATURE_LEVEL_HELD_BACK", "subject": "n3", "alarm": "n3 is behind",
                             "next": "do"}]}))

    def test_a_server_that_rises_only_on_request_is_asked(self) -> None:
        answer = harness.run("feature-level", "7", *self.scripted([{"feature_level": 1}], {"level": 7}))
        self.assertEqual((answer.code, answer.json), (0, {"accepted": True, "feature_level": 7}))

    def test_a_service_that_never_responds_is_unavailable(self) -> None:
        self.assert_error(harness.run("feature-level", "8", "--timeout", "1s", "-o", "json", "--endpoints",
                                      f"127.0.0.1:{harness.free_port()}"), 69)


if __name__ == "__main__":
    harness.main()
