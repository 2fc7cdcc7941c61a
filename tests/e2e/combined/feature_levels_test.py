"""Tests the feature level of a new log, and that a single server raises its level for every kind of caller."""

import contextlib
import http.client
import json

from lib import ageing
from lib import rpc_classes  # first, because it may start another interpreter
from lib import agents
from lib import harness
from lib.cluster import Cluster
from lib.kubernetes import Leases, lease
from lib.resp import Resp

MESSAGES = rpc_classes.messages_of("proto", "holdfast/v1/stream.proto")
LONG = "鍵" * 30
TOKEN = "the-token-of-a-limited-identity"
VARIABLE = "HOLDFAST_INITIAL_FEATURE_LEVEL"


def post(server, path, token="", **fields):
    """Returns the status and the body of the response."""
    with contextlib.closing(http.client.HTTPConnection(server.address, timeout=harness.DEADLINE)) as connection:
        connection.request("POST", path, json.dumps(fields), {
            "Content-Type": "application/json", **({"Authorization": f"Bearer {token}"} if token else {})})
        response = connection.getresponse()
        return response.status, json.load(response)


def level_of(server, env=None):
    return server.json("status", env=env)["feature_level"]


def highest_level(server):
    return int(server.json("feature-level", "1000", code=64)["error"]["limit"].removeprefix("1 to "))


class SingleServer(agents.TestCase):
    def test_over_http(self):
        server = self.server("--audit-log", self.path("audit"))
        self.assertEqual(post(server, "/v1/locks/acquire", resource="short")[0], 200)
        self.assertEqual(level_of(server), 1)
        spec = {"limit": {"rate": "1000", "burst": "1000"}, "regions": [{"name": "eu", "weight": 1}]}
        self.assertEqual(post(server, "/v1/quota/set", pool="api", spec=spec)[0], 200)
        self.assertEqual(level_of(server), 2)
        self.assertIn("granted", post(server, "/v1/locks/acquire", resource=LONG, ttl="300s")[1])
        self.assertRegex(server.logged(), "raised the feature level to 5.* command=acquire principal=anonymous")
        self.assertEqual(server.stop(), 0)
        with open(self.path("audit"), encoding="utf-8") as file:
            self.assertEqual(file.read().count("SET_FEATURE_LEVEL"), 2)
        server.start()
        self.assertEqual((level_of(server), server.json("describe", LONG)["state"]), (5, "TAKEN"))

    def test_over_grpc(self):
        server = self.server()
        with contextlib.closing(rpc_classes.Caller(server.address)) as caller:
            response = caller.call("/holdfast.v1.Locks/Acquire", MESSAGES["holdfast.v1.AcquireRequest"](resource=LONG),
                                   MESSAGES["holdfast.v1.AcquireResponse"])
        self.assertEqual((response.granted.fencing_token, level_of(server)), (1, 5))

    def test_a_pipeline_over_resp_stays_in_order(self):
        address = f"127.0.0.1:{harness.free_port()}"
        server = self.server("--resp", address)
        with contextlib.closing(Resp(address, 3)) as redis:
            redis.send("HOLDFAST.ACQUIRE", LONG)
            redis.send("HOLDFAST.ACQUIRE", "short")
            self.assertEqual([int(redis.reply()["fencing_token"]) for _ in range(2)], [1, 2])
        self.assertEqual(level_of(server), 5)

    def test_through_an_agent(self):
        server = self.server()
        redis = self.resp(self.agent(server.address))
        self.assertEqual((redis.call("SET", "key", "v", "NX", "PX", 60000), level_of(server)), ("OK", 3))
        self.assertEqual((redis.outcome("HOLDFAST.ACQUIRE", LONG)["outcome"], level_of(server)), ("GRANTED", 5))

    def test_a_kubernetes_lease_does_not_need_level_6(self):
        server = self.server()
        leases = Leases(server.address)
        leases.update(leases.create(lease("db", "a")))
        self.assertEqual(level_of(server), 5)

    def test_a_limited_identity_raises_it_only_with_a_request_that_it_may_make(self):
        token_file = self.write("token", TOKEN)
        server = self.server("--config", self.write("holdfast.toml", f"""
            [[identity]]
            name = "app"
            token_file = "{token_file}"
            allow = [{{ prefix = "app/", verbs = "lock" }}]"""))
        env = {"HOLDFAST_TOKEN_FILE": token_file}
        self.assertEqual(post(server, "/v1/locks/acquire", TOKEN, resource=LONG)[0], 403)
        self.assertEqual(level_of(server, env), 1)
        answer = server.run("acquire", "app/" + LONG, env=env)
        self.assertEqual((answer.code, level_of(server, env)), (0, 5), answer)
        self.assertIn("the feature level was raised to 5", answer.err)

    def test_requests_that_cannot_succeed_leave_it(self):
        server = self.server()
        self.assertEqual(post(server, "/v1/locks/acquire", resource=LONG, namespace="missing")[0], 404)
        self.assertEqual(post(server, "/v1/locks/acquire", resource=LONG, ttl="80000s")[0], 400)
        self.assertEqual(post(server, "/v1/locks/release", resource=LONG, lease_id="1" * 32)[0], 409)
        status, problem = post(server, "/v1/allow", pool="mistyped")
        self.assertEqual(status, 409)
        self.assertIn("no central pool exists yet", problem["detail"])
        self.assertEqual(level_of(server), 1)


class NewLog(harness.TestCase):
    def test_the_setting_wins_over_the_variable_and_never_changes_an_existing_log(self):
        server = self.server("--set", "initial_feature_level=3", env={VARIABLE: "latest"})
        self.assertEqual(level_of(server), 3)
        server.words = ()
        server.restart()
        self.assertEqual(level_of(server), 3)
        self.assertIn("the log stays at feature level 3", server.logged())

    def test_a_restored_log_keeps_the_level_of_its_backup(self):
        server = self.server(*ageing.SHORT_LOG)
        facts = ageing.age(server)
        self.assertEqual(server.stop(), 0)
        for words in (("backup", server.data_dir, self.path("backup")),
                      ("restore", self.path("backup"), self.path("restored"), "--token-floor", "1000")):
            answer = harness.run(*words)
            self.assertEqual(answer.code, 0, answer)
        restored = self.server(name="restored", env={VARIABLE: "latest"})
        self.assertEqual(level_of(restored), 1)
        facts.check(restored, recovered=True)

    def test_a_wrong_variable_is_named(self):
        answer = harness.run("server", "--data-dir", self.path("data"), "--check-config", env={VARIABLE: "newest"})
        self.assertEqual(answer.code, 64)
        self.assertIn(f'{VARIABLE} is "newest"', answer.err)

    def test_a_new_cluster_serves_every_feature(self):
        cluster = Cluster("--set", "initial_feature_level=latest", size=2)
        self.addCleanup(cluster.close)
        cluster.json("acquire", LONG, "--timeout", "25s")
        self.assertNotIn("feature_level_raised_to",
                         cluster.json("quota", "create", "api", "--mode", "central", "--limit", "1000/month"))
        highest = highest_level(cluster)
        for node in cluster.nodes:
            harness.wait_until(lambda at=node: level_of(at) == highest, cluster.logged)


if __name__ == "__main__":
    harness.main()
