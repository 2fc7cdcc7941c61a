"""Tests lock names in any script and of up to 1,024 bytes: through every front, an agent and a region, and over
restarts, a restore and a failover."""

import hashlib
import http.client
import json
import urllib.parse

from lib import ageing
from lib import rpc_classes  # first, because it may start another interpreter
from lib import agents
from lib import harness
from lib.cluster import Cluster, Etcd
from lib.resp import Resp

MESSAGES = rpc_classes.messages_of("proto", "holdfast/v1/stream.proto")
CYRILLIC = "я" * 512
CJK = "鍵" * 341 + "!"
# This name has 200 bytes, and its escaped form has 600.
MEDIUM = "ж" * 100
# Each row has a Redis key, its readable spelling and its escaped name.
SHORT_NAMES = [
    ("cus_AbC123", "cus_AbC123", "cus_%41b%43123"),
    ("User:alice@example.com", "User:alice@example.com", "%55ser:alice%40example.com"),
    ("заказ 7/", "заказ 7/", "%d0%b7%d0%b0%d0%ba%d0%b0%d0%b7%207%2f"),
    ("50%41+\n", "50%2541+%0a", "50%2541%2b%0a"),
]


def escaped(name):
    """Returns the escaped form of a name in which every byte needs escaping."""
    return "".join(f"%{byte:02x}" for byte in name.encode())


def digest(name):
    return "sha256:" + hashlib.sha256(name.encode()).hexdigest()


def message(kind, **fields):
    return MESSAGES["holdfast.v1." + kind](**fields)


class Case(agents.TestCase):
    def serve(self, *words):
        self.http_address, self.resp_address = (f"127.0.0.1:{harness.free_port()}" for _ in range(2))
        self.service = self.server("--http", self.http_address, "--resp", self.resp_address, "--audit-log",
                                   self.path("audit"), "--set", "failover_grace=0s", *words)
        self.grpc = rpc_classes.Caller(self.service.address)
        self.addCleanup(self.grpc.close)

    def redis(self, address=None):
        connection = Resp(address or self.resp_address, 3)
        self.addCleanup(connection.close)
        return connection

    def http(self, method, path, **fields):
        """Returns the status and the body of the response."""
        connection = http.client.HTTPConnection(self.http_address, timeout=harness.DEADLINE)
        self.addCleanup(connection.close)
        if method == "GET":
            connection.request("GET", f"{path}?{urllib.parse.urlencode(fields, quote_via=urllib.parse.quote)}")
        else:
            connection.request("POST", path, json.dumps(fields), {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, json.load(response)

    def unary(self, method, **fields):
        return self.grpc.call(f"/holdfast.v1.Locks/{method}", message(method + "Request", **fields),
                              MESSAGES[f"holdfast.v1.{method}Response"])

    def stream(self, **operation):
        call = self.grpc.channel.stream_stream(
            "/holdfast.v1.Operations/Stream", response_deserializer=MESSAGES["holdfast.v1.ResultFrame"].FromString)
        frame = message("OperationFrame", operations=[message("Operation", tag=1, **operation)])
        return list(call(iter([frame.SerializeToString()]), timeout=harness.DEADLINE))[0].results[0]


class Fronts(Case):
    def assert_held_everywhere(self, key, readable, name, token):
        redis = self.redis()
        for spelling in (readable, name):
            refused = self.service.json("acquire", spelling, code=75)
            self.assertEqual((refused["resource"], refused["name"], refused["holder"]["fencing_token"]),
                             (name, readable, token))
            for _, body in (self.http("POST", "/v1/locks/acquire", resource=spelling),
                            self.http("GET", "/v1/locks/describe", resource=spelling)):
                self.assertEqual((body["resource"], body["name"], body.get("refused", body)["holder"]["fencing_token"]),
                                 (name, readable, token))
            for response in (self.unary("Acquire", resource=spelling),
                             self.stream(acquire=message("AcquireRequest", resource=spelling)).acquire):
                self.assertEqual((response.resource, response.name, str(response.refused.holder.fencing_token)),
                                 (name, readable, token))
            self.assertEqual(redis.call("HOLDFAST.ACQUIRE", spelling)["outcome"], "HELD")
            self.assertEqual(self.service.json("check-token", spelling, token)["resource"], name)
        self.assertIsNone(redis.call("SET", key, "other", "NX"))
        self.assertEqual(redis.call("GET", key + "#"), token)
        self.assertIn(f" {readable}\n", self.service.run("describe", name).out)

    def test_short_names_are_the_same_lock_on_every_front(self):
        self.serve()
        for key, readable, name in SHORT_NAMES:
            with self.subTest(name=name):
                grant = self.service.json("acquire", readable)
                self.assertEqual(grant["fence"], f"{grant['fencing_token']}@{name}")
                self.assert_held_everywhere(key, readable, name, grant["fencing_token"])
                harness.wait_audit(self.path("audit"), lambda line: line.get("resource") == name, "the escaped name")
                _, renewed = self.http("POST", "/v1/locks/renew", resource=readable, lease_id=grant["lease_id"])
                self.assertEqual((renewed["resource"], "renewed" in renewed), (name, True))
                self.assertTrue(self.unary("Release", resource=readable, lease_id=grant["lease_id"]).released)

    def test_names_are_case_sensitive(self):
        self.serve()
        for name in ("orders", "Orders", "ORDERS"):
            self.service.json("acquire", name)

    def test_a_redis_key_of_1024_bytes_is_the_same_lock_on_every_front(self):
        self.serve()
        redis = self.redis()
        for key in (CYRILLIC, CJK):
            self.assertEqual(redis.call("SET", key, "v" * 2048, "NX", "PX", 600_000), "OK")
            token = redis.call("EVAL", "return redis.call('get', KEYS[1] .. '#' .. ARGV[1])", 1, key, "v" * 2048)
            self.assert_held_everywhere(key, key, escaped(key), token)
            self.assertEqual(redis.call("DEL", key), 1)

    def test_1025_bytes_are_refused_at_once(self):
        self.serve()
        redis = self.redis()
        for name in (CYRILLIC + "a", escaped(CJK + "!")):
            self.assert_error(self.service.run("acquire", name, "--wait", "1m", "-o", "json"), 64, "resource", "long")
            self.assertEqual(self.service.run("lock", name, "--wait", "1m", "--", "true").code, 64)
            status, problem = self.http("POST", "/v1/locks/acquire", resource=name)
            self.assertEqual((status, problem["field"]), (400, "resource"))
            self.assertIn("1024 bytes", problem["limit"])
            self.assertEqual(self.stream(acquire=message("AcquireRequest", resource=name)).problem.field, "resource")
            self.assertRegex(str(redis.call("HOLDFAST.ACQUIRE", name)), "^INVALIDARG .*too long")
        self.assertRegex(str(redis.call("SET", CYRILLIC + "a", "v", "NX")), "^ERR .*1024 bytes")

    def test_a_fence_has_at_most_255_bytes_after_the_token(self):
        self.serve()
        for name, resource, fence in (("Jobs", "%4aobs", "%4aobs"), (MEDIUM, escaped(MEDIUM), MEDIUM),
                                      (CJK, escaped(CJK), digest(CJK))):
            answer = self.service.run("lock", name, "--", "printenv", "HOLDFAST_FENCING_TOKEN", "HOLDFAST_FENCE",
                                      "HOLDFAST_RESOURCE")
            token = answer.out.split()[0]
            self.assertEqual(answer.out.split(), [token, f"{token}@{fence}", resource])
            grant = self.unary("Acquire", resource=name).granted
            self.assertEqual(grant.fence, f"{grant.fencing_token}@{fence}")
            self.assertIn(f"{name} is held by", self.service.run("lock", resource, "--", "true").err)

    def test_an_election_with_a_long_name_is_observed_in_either_spelling(self):
        self.serve()
        leader = self.background(self.service, "elect", CJK, "--value", "first")
        leader.wait_line(lambda line: line.startswith(f"LEADING  {CJK}"), "the leadership")
        follower = self.background(self.service, "leader", escaped(CJK), "--follow")
        follower.wait_line(lambda line: line.startswith(f"{CJK}  first"), "the leader")
        self.assertEqual(self.redis().call("HOLDFAST.LEADER", CJK)["value"], "first")
        self.assertEqual(self.http("GET", "/v1/elections/leader", resource=CJK)[1]["value"], "first")


class Prefixes(Case):
    def test_list_and_watch_accept_both_spellings(self):
        self.serve()
        watches = [self.background(self.service, "watch", *words, "-o", "json")
                   for words in (("Team/",), ("%54eam/",), ("Team/Ä", "--exact"))]
        for watch in watches:
            watch.wait_line(lambda line: "STARTED" in line, "the start of the watch")
        for name in ("team/x", "Team", "Team/", "Teams/x", "Team/Ä"):
            self.service.json("acquire", name)
        for watch in watches:
            event = json.loads(watch.wait_line(lambda line: "GRANTED" in line, "the grant"))
            self.assertEqual((event["resource"], event["name"]), ("%54eam/%c3%84", "Team/Ä"))
        for prefix in ("Team/", "%54eam/"):
            self.assertEqual([item["name"] for item in self.service.json("list", prefix)["resources"]], ["Team/Ä"])
            self.assertEqual([(item.resource, item.name) for item in self.unary("List", prefix=prefix).items],
                             [("%54eam/%c3%84", "Team/Ä")])
            self.assertEqual([item["name"] for item in self.redis().call("HOLDFAST.LIST", "PREFIX", prefix)["items"]],
                             ["%54eam/%c3%84"])
        self.assertRegex(self.service.run("list", "Team/").out, r"\n  resource +state .*\n  Team/Ä +TAKEN")

    def test_the_longest_keys_fit_into_one_command_and_their_list_is_paged(self):
        self.serve("--set", "batch_bytes=64KiB")
        redis = self.redis()
        keys = [b"\x01" * 1020 + b"%04d" % number for number in range(1000)]
        for first in range(0, len(keys), 100):
            self.assertEqual(redis.call("MSETNX", *(word for key in keys[first:first + 100] for word in (key, "v"))), 1)
        # This comes first, because `top` forgets a command after 15 to 30 seconds.
        self.assertTrue(self.service.json("top")["resources"][0]["name"].startswith("%01" * 1020))
        self.assertEqual(len(self.service.json("list", "--limit", "0")["resources"]), len(keys))
        page = self.unary("List", page_size=1000)
        _, following = self.http("GET", "/v1/locks/list", prefix="%01" * 1020, page_token=page.next_page_token)
        self.assertEqual(following["items"][0]["name"], "%01" * 1020 + f"{len(page.items):04d}")

    def test_an_identity_is_limited_by_either_spelling_of_a_prefix(self):
        prefixes = {"readable": "Kunde/Ü", "escaped": "%4bunde/%c3%9c"}
        config = "".join(f'[[identity]]\nname = "{name}"\ntoken_file = "{self.write(name, name.ljust(24, "x"))}"\n'
                         f'allow = [{{ prefix = "{prefix}", verbs = "lock" }}]\n' for name, prefix in prefixes.items())
        self.serve("--config", self.write("server.toml", config))
        agent = self.agent(self.service.address, "--token-file", self.path("readable"))
        for identity in prefixes:
            token = ("--token-file", self.path(identity))
            for path, target in (("direct", self.service), ("agent", agent)):
                for number, prefix in enumerate(prefixes.values()):
                    target.json("acquire", f"{prefix}/{identity}/{path}/{number}", *token)
                    self.assertTrue(target.json("list", prefix, *token)["resources"])
                for name in ("kunde/Ü", "Kunde/ü", "Kunde/Ä", "%254bunde/%25c3%259c"):
                    self.assert_error(target.run("acquire", name, *token, "-o", "json"), 77, contains=name)
                self.assert_error(target.run("describe", "%01" * 1024, *token, "-o", "json"), 77, contains="%01...")
                self.assertEqual(target.run("list", "Kunde/", *token).code, 77)
            redis = self.redis()
            self.assertEqual(redis.call("AUTH", identity.ljust(24, "x")), "OK")
            self.assertEqual(redis.call("SET", "Kunde/Ü" + identity, "v", "NX"), "OK")
            self.assertRegex(str(redis.call("SET", "%4bunde/%c3%9c", "v", "NX")), "^NOPERM")


class Durability(Case):
    def assert_holder(self, target, name, grant, *words):
        self.assertEqual(target.json("describe", name, *words)["holder"]["fencing_token"], grant["fencing_token"])

    def test_long_names_survive_a_restart_and_a_restore(self):
        self.serve(*ageing.SETTINGS)
        grants = {name: self.service.json("acquire", name, "--ttl", "10m") for name in (CYRILLIC, "Orders")}
        self.service.restart()  # This replays the log.
        self.assert_holder(self.service, CYRILLIC, grants[CYRILLIC])
        facts = ageing.age(self.service)
        self.assertEqual(self.service.stop(), 0)  # This writes a snapshot.
        self.service.start()
        self.assertEqual(harness.run("backup", self.service.data_dir, self.path("backup")).code, 0)
        self.service.stop()
        self.service.data_dir = self.path("restored")
        answer = harness.run("restore", self.path("backup"), self.service.data_dir)
        self.assertEqual(answer.code, 0, answer)
        self.service.start()
        for name, grant in grants.items():
            self.assert_holder(self.service, name, grant)
            self.assertTrue(self.service.json("release", name, "--lease-id", grant["lease_id"])["released"])
        facts.check(self.service, recovered=True)

    def test_an_agent_keeps_a_long_name_over_its_restart(self):
        self.serve()
        agent = self.agent(self.service.address)
        grant = agent.json("acquire", CJK, "--ttl", "1m")
        self.assertEqual(grant["fence"], f"{grant['fencing_token']}@{digest(CJK)}")
        agent.kill()
        agent.start()
        self.assertEqual(agent.json("renew", escaped(CJK), "--lease-id", grant["lease_id"])["outcome"], "RENEWED")
        self.assert_holder(self.service, CJK, grant)
        redis = self.resp(agent)
        self.assertEqual([redis.call("SET", key, "v", "NX") for key in (CJK, CYRILLIC)], [None, "OK"])
        self.assertTrue(agent.json("release", CJK, "--lease-id", grant["lease_id"])["released"])
        connection = agents.Http(agent.path)
        self.addCleanup(connection.close)
        granted = connection.post("/v1/locks/acquire", {"resource": CJK, "wait": "10s"})
        self.assertEqual((granted["name"], granted["granted"]["fence"].split("@")[1]), (CJK, digest(CJK)))

    def test_a_cluster_keeps_a_long_name_over_a_failover(self):
        cluster = Cluster()
        self.addCleanup(cluster.close)
        leader = cluster.wait_leader()
        standby = cluster.nodes[(leader + 1) % 3]
        standby.json("acquire", "User:alice@example.com")
        redis = self.redis(standby.resp)
        grant = standby.json("acquire", CYRILLIC, "--ttl", "10m")
        self.assertEqual(redis.call("SET", CJK, "v", "NX"), "OK")
        cluster.nodes[leader].kill()
        cluster.wait_leader(but=leader)
        self.assert_holder(cluster, CYRILLIC, grant)
        self.assertEqual(redis.call("GET", CJK), "v")
        self.assertTrue(cluster.json("release", CYRILLIC, "--lease-id", grant["lease_id"])["released"])

    def test_a_region_forwards_long_names_to_the_owner_of_their_domain(self):
        etcd = Etcd(self.folder, 1)
        self.addCleanup(etcd.close)
        home, other = (
            self.server("--etcd", etcd.clients[0], "--set", f"etcd.prefix=/log-{region}", "--node", region,
                        "--node-listen", f"127.0.0.1:{harness.free_port()}", "--region", region, "--global",
                        etcd.clients[0], "--set", "global.prefix=/tier", name=region) for region in "ab")
        in_domain = ("--namespace", "eu.shop")
        harness.wait_until(lambda: home.run("namespace", "create", "eu.shop").code == 0, "the namespace")
        harness.wait_until(lambda: other.run("acquire", "Orders", *in_domain).code == 0, "the route to the owner")
        grant = other.json("acquire", CYRILLIC, *in_domain)
        self.assert_holder(home, escaped(CYRILLIC), grant, *in_domain)
        self.assertEqual([item["name"] for item in other.json("list", "я", *in_domain)["resources"]], [CYRILLIC])


if __name__ == "__main__":
    harness.main()
