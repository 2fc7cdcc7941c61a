"""Tests rights at agents and in quota pools that a single request of rights_paths_test.py cannot show."""

import hashlib
import json

from lib import api_fronts
from quota import agent_test
from lib import agents
from lib import harness
from lib.resp import Resp


class Case(agents.TestCase):
    def identities(self, **rights):
        """Writes the configuration of the service. `root` is its administrator."""
        tables = (f'[[identity]]\nname = "{name}"\ntoken_file = "{self.write(name, self.token(name))}"\n{lines}\n'
                  for name, lines in {"root": 'role = "admin"', **rights}.items())
        return self.write("server.toml", "".join(tables))

    @staticmethod
    def token(name):
        return name.ljust(24, "x")

    def by(self, name):
        return "--token-file", self.path(name)

    def start_service(self, **rights):
        self.resp_address = f"127.0.0.1:{harness.free_port()}"
        self.service = self.server("--config", self.identities(**rights), "--resp", self.resp_address, "--audit-log",
                                   self.path("audit"))

    def log_in(self, name, agent=None):
        connection = Resp(agent.address) if agent else Resp(self.resp_address)
        self.addCleanup(connection.close)
        connection.call("AUTH", self.token(name))
        return connection


class BehindAnAgent(Case):
    def test_any_address(self):
        self.start_service(roaming="any_address = true", fixed="")
        agent = self.agent(self.service.address)
        for key, holder, releaser, deleted in (("a", "roaming", "roaming", 1), ("b", "fixed", "fixed", 0),
                                               ("c", "fixed", "roaming", 0)):
            self.assertEqual(self.log_in(holder).call("SET", key, "v", "NX", "PX", 30000), "OK")
            self.assertEqual(self.log_in(releaser, agent).call("DEL", key), deleted, (holder, releaser))

    def test_only_a_lock_creates_the_namespace_of_a_database(self):
        self.start_service(user="")
        agent = self.agent(self.service.address)
        for name in ("redis-2", "redis-77"):
            agent.json("namespace", "create", name, *self.by("user"), code=77)
        client = self.log_in("user", agent)
        client.call("SELECT", 2)
        for key in "abc":
            client.send("SET", key, "v", "NX", "PX", 30000)
        self.assertEqual([client.reply() for _ in "abc"], ["OK"] * 3)

    def test_script_exists_with_many_digests(self):
        self.start_service(user="")
        first, second = (self.agent(self.service.address, name=name) for name in ("first", "second"))
        known = self.log_in("user", first).call("SCRIPT", "LOAD", "return 1")
        digests = [hashlib.sha1(bytes(number)).hexdigest() for number in range(999)]
        self.assertEqual(self.log_in("user", second).call("SCRIPT", "EXISTS", *digests, known), [0] * 999 + [1])

    def test_a_lock_ends_when_its_right_is_withdrawn(self):
        self.start_service(user="")
        self.service.json("namespace", "set", "default", "--lock-delay", "0s", *self.by("root"))
        agent = self.agent(self.service.address, "--session-ttl", "6s")
        client = self.log_in("user", agent)
        lease = client.outcome("HOLDFAST.ACQUIRE", "a", "TTL", 4000)["lease_id"]
        self.identities(user='allow = [{ prefix = "other/", verbs = "lock" }]')
        self.service.restart()
        harness.wait_until(lambda: str(client.call("HOLDFAST.RENEW", "a", lease)).startswith("NOPERM"), agent.logged)
        harness.wait_until(lambda: self.service.json("status", *self.by("root"))["holds"] in (0, "0"), agent.logged)


class Pools(Case):
    def start_pools(self, rights):
        self.start_service(user=rights)
        for pool in ("mine/api", "other/api"):
            self.service.json("quota", "create", pool, "--rate", "100/s", "--burst", "10", "--regions", "eu",
                              *self.by("root"))

    def quota_agent(self, identity):
        address = f"127.0.0.1:{harness.free_port()}"
        self.background(self.service, "agent", "--region", "eu", "--http", address, "--data-dir", self.path("state"),
                        *self.by(identity))

        def connect():
            try:
                peer = agent_test.Peer(address)
                peer.call("GET", "/metrics")
                return peer
            except OSError:
                return None
        peer = harness.wait_until(connect, "the agent listens")
        self.addCleanup(peer.close)
        return lambda pool: peer.post("/v1/allow", {"pool": pool}).status

    def wait_denial(self, reason):
        lines = harness.wait_audit(self.path("audit"), lambda line: line["kind"] == "denied", "a denial")
        self.assertEqual([lines[0][field] for field in ("principal", "verb", "reason")], ["user", "Renew", reason])

    def test_an_agent_leases_only_the_pools_of_its_identity(self):
        self.start_pools('allow = [{ prefix = "mine/", verbs = "lock" }, { prefix = "other/", verbs = "look" }]')
        allow = self.quota_agent("user")
        harness.wait_until(lambda: (allow("other/api"), allow("mine/api")) == (404, 200), "only one pool admits")
        self.assertEqual(self.service.json("quota", "get", "other/api", *self.by("root"))["leases"], [])
        self.wait_denial("user may not lock other/api")

    def test_an_identity_that_only_looks_leases_nothing(self):
        self.start_pools('allow = [{ prefix = "mine/", verbs = "look" }]')
        self.assertNotEqual(self.quota_agent("user")("mine/api"), 200)
        self.wait_denial("user may not lease any pool")

    def test_a_lease_ends_when_its_right_is_withdrawn(self):
        self.start_pools("")
        allow = self.quota_agent("user")
        for pool in ("mine/api", "other/api"):
            harness.wait_until(lambda pool=pool: allow(pool) == 200, f"a lease of {pool}")
        self.identities(user='allow = [{ prefix = "mine/", verbs = "lock" }]')
        self.service.restart()
        harness.wait_until(lambda: [allow("other/api") for _ in range(50)] == [404] * 50 and allow("mine/api") == 200,
                           "only one pool admits")

    def test_the_offer_stream_reports_only_visible_pools(self):
        self.start_pools('allow = [{ prefix = "mine/", verbs = "look" }]')
        classes = api_fronts.rpc_classes.messages_of("proto", "holdfast/v1/quota.proto")
        endpoint = api_fronts.Endpoint(self.service.address)
        self.addCleanup(endpoint.channel.close)
        streams = {name: endpoint.channel.unary_stream("/holdfast.v1.Quota/Listen")(
            classes["holdfast.v1.ListenRequest"](agent="x").SerializeToString(), timeout=harness.DEADLINE,
            metadata=[("authorization", "Bearer " + self.token(name))]) for name in ("root", "user")}
        for stream in streams.values():
            next(stream)  # The stream has started.
        renewal = api_fronts.json_format.Parse(json.dumps(
            {"agent": "x", "region": "eu", "start": 1, "first": True, "demand": [{"pool": "other/api", "rate": 5000}]}),
            classes["holdfast.v1.RenewQuotaRequest"]())
        endpoint.channel.unary_unary("/holdfast.v1.Quota/Renew")(
            renewal.SerializeToString(), metadata=[("authorization", "Bearer " + self.token("root"))])
        next(streams["root"])
        self.service.stop()
        with self.assertRaises(api_fronts.grpc.RpcError):  # The stream ends without a message.
            next(streams["user"])


if __name__ == "__main__":
    harness.main()
