"""Tests Redis lock libraries together with the other features: a cluster and its failover, an agent, regions, limited
identities, and a restore."""

import re

from lib import ageing
from lib import agents
from lib import harness
from lib.cluster import Cluster, Etcd
from locks.redis_lib_case import Case, Error, refusals, scrape

DAY = 86_400_000
MUTEX = "@simple-redis-mutex:"
CHANNEL = MUTEX + "locks-releases"
IDENTITIES = {
    "root": 'role = "admin"',
    "user": "",
    "team": "allow = [" + ", ".join(f'{{ prefix = "{prefix}", verbs = "lock" }}' for prefix in (
        "team/", MUTEX + "lock-team/", CHANNEL, MUTEX + "fencing-tokens")) + "]",
}


def address():
    return f"127.0.0.1:{harness.free_port()}"


def token_of(name):
    return name.ljust(24, "x")


def served(client, *words):
    """Repeats a command while there is no leader."""
    def answered():
        answer = client(*words)
        return [] if isinstance(answer, Error) and answer.startswith("LOADING") else [answer]
    return harness.wait_until(answered, words)[0]


class Replicated(Case, agents.TestCase):
    def test_through_a_failover(self):
        cluster = Cluster()
        self.addCleanup(cluster.close)
        leader = cluster.wait_leader()
        first, second = cluster.nodes[leader - 1], cluster.nodes[leader - 2]
        urls, client = [f"redis://{node.resp}" for node in (first, second)], self.connect(first.resp)

        self.assertEqual(self.symfony(urls[0], "invoice", "a", "acquire"), [True])
        self.assertEqual(served(client, "KEYS *"), [b"invoice"])

        resp = address()
        self.agent(cluster.endpoints, "--resp", resp)
        token = self.hand_over("job", f"redis://{cluster.nodes[leader].resp}", *urls, f"redis://{resp}", urls[0])

        def fail_over():
            cluster.nodes[leader].kill()
            cluster.wait_leader(but=leader)
            for each in (first.resp, second.resp, resp):
                served(self.connect(each), "GET job")
        self.assertGreater(self.hand_over("job", urls[0], f"redis://{resp}", urls[1], meanwhile=fail_over), token)
        self.assertEqual(self.symfony(urls[1], "invoice", "b", "acquire"), [False])
        self.assertEqual(self.symfony(f"redis://{resp}", "invoice", "a", "refresh", "release", "isAcquired"),
                         [None, None, False])


class Identities(Case, agents.TestCase):
    """Each test runs at a server and through an agent."""

    def setUp(self):
        super().setUp()
        config = self.write("server.toml", "".join(
            f'[[identity]]\nname = "{name}"\ntoken_file = "{self.write(name, token_of(name))}"\n{rights}\n'
            for name, rights in IDENTITIES.items()))
        self.resp, self.through_agent, self.audit = address(), address(), self.path("audit")
        self.holdfast = self.server("--config", config, "--resp", self.resp, "--audit-log", self.audit)
        self.proxy = self.agent(self.holdfast.address, "--resp", self.through_agent)
        self.paths = (self.resp, self.through_agent)

    def admin(self, *words):
        return self.holdfast.json(*words, "--token-file", self.path("root"))

    def login(self, name, path=None):
        client = self.connect(path)
        self.assertEqual(client("AUTH", token_of(name)), "OK")
        return client

    def test_libraries_work_within_their_prefixes(self):
        urls = [f"redis://default:{token_of('team')}@{path}" for path in self.paths]
        self.hand_over("team/job", *urls, urls[0])
        for url in urls:
            self.assertEqual(self.symfony(url, "team/invoice", "a", "acquire", "release"), [True, None])
            self.assertIn("NOPERM", self.symfony(url, "other/invoice", "a", "acquire")[0])
            self.assertIn("NOPERM", self.mutex(url, "other/job").first_line())

    def test_a_subscriber_learns_nothing_about_locks_that_it_may_not_read(self):
        user = self.login("user")
        release = "redis.call('DEL', KEYS[1]) redis.call('PUBLISH', ARGV[1], KEYS[1])"
        for path in self.paths:
            subscriber = self.login("team", path)
            subscriber.pipeline("SUBSCRIBE hidden", "PSUBSCRIBE *")
            for key, channel in (("secret/1", CHANNEL), ("team/1", "hidden"), ("team/2", CHANNEL)):
                user.pipeline(("SETNX", key, "v"), ("EVAL", release, 1, key, channel))
            self.assertEqual(subscriber.read(), [b"pmessage", b"*", CHANNEL.encode(), b"team/2"])
            self.assertEqual(subscriber("PING"), [b"pong", b""])
            for answer in self.login("team", path).pipeline("PUBLISH hidden m", "INCR hidden"):
                self.refused(answer, "^NOPERM ")

    def test_scans_obey_allow_and_only_an_administrator_flushes(self):
        self.admin("acquire", "team/native", "--ttl", "10m")
        self.login("user").pipeline("SELECT 1", "SETNX kept v")
        for count, path in enumerate(self.paths, 1):
            team, user = self.login("team", path), self.login("user", path)
            user("MSETNX a v team/1 v team/2 v z v")
            self.assertEqual(team.pipeline("KEYS *", "KEYS z*", "DBSIZE"), [[b"team/1", b"team/2"], [], 2])
            cursor, keys = team("SCAN 0 COUNT 1")
            self.assertEqual((keys, self.login("team", path)("SCAN", cursor)), ([b"team/1"], [b"0", [b"team/2"]]))
            self.refused(user("FLUSHDB"), "^NOPERM .*administrator")
            self.assertEqual(self.login("root", path)("FLUSHDB"), "OK")
            self.assertEqual(user.pipeline("DBSIZE", "EXISTS team/native", "SELECT 1", "DBSIZE"), [0, 1, "OK", 1])
            lines = harness.wait_audit(self.audit, lambda line: line.get("verb") == "FLUSH_KEYS", "the flush", count)
            self.assertEqual((lines[-1]["principal"], lines[-1]["namespace"]), ("root", "default"))
            harness.wait_audit(self.audit, lambda line: line.get("reason") == "FLUSHDB", "its locks", 4 * count)

    def test_an_agent_obeys_the_policy_and_counts_its_refusals(self):
        self.admin("namespace", "set", "default", "--redis-ttl-max", "1h")
        self.login("root").lock("foreign")
        self.login("user").lock("mine")
        user = self.login("user", self.through_agent)
        self.assertEqual(user.pipeline("DEL foreign", "DEL mine"), [0, 0])
        self.refused(user("SET long v NX EX 3601"), "^ERR .*redis_ttl_max")
        self.refused(self.login("team", self.through_agent)("SETNX other v"), "^NOPERM ")
        expected = dict.fromkeys(("other_identity", "other_address", "expiry", "denied"), 1)
        self.assertEqual({reason: count for reason, count in refusals(self.proxy.scrape()).items() if count}, expected)
        self.assertCountEqual(re.findall(r"was refused reason=(\w+)", self.proxy.logged()), expected)


class Restore(Case):
    def test_long_and_endless_locks_block_grants_and_tokens_keep_rising(self):
        self.resp, http = address(), address()
        url, old = f"redis://{self.resp}", self.server("--resp", self.resp, *ageing.SETTINGS)
        self.connect().pipeline(f"SET import v NX PX {3 * DAY}", "DEL import")
        old.json("namespace", "create", "redis-1", "--redis-endless-locks", "true")
        self.connect().pipeline("SELECT 1", "SETNX endless v")
        facts = ageing.age(old)
        self.assertEqual(self.symfony(url, "invoice", "a", "acquire"), [True])
        self.output(harness.BINARY, "backup", old.data_dir, self.path("backup"))
        token = self.hand_over("job", url)
        old.kill()

        self.output(harness.BINARY, "restore", self.path("backup"), self.path("new"), "--block", "60h")
        self.output(harness.BINARY, "restore", self.path("backup"), self.path("other"), "--block", "365d")
        new = self.server("--resp", self.resp, "--http", http, name="new")
        blocks = {each["namespace"]: each["locks_ms"] for each in new.json("namespace", "blocks")["blocks"]}
        self.assertEqual(round(blocks["default"] / DAY), 7, "the policy allows a week")
        self.assertGreater(blocks["redis-1"], 70 * 365 * DAY)
        self.assertIn("GRANTS_BLOCKED", self.mutex(url, "job").first_line())
        self.refused(self.connect()("INCR tokens"), "^ERR GRANTS_BLOCKED")
        self.assertEqual(self.symfony(url, "invoice", "a", "refresh", "release"), ["LockConflictedException", None])
        counts = refusals(scrape(http))
        self.assertEqual((counts["grants_blocked"], counts["not_extendable"]), (2, 1))

        new.json("namespace", "unblock", "--all", "--reason", "all clients were restarted")
        self.assertGreater(self.hand_over("job", url, url), token)
        self.assertEqual(self.connect().pipeline("SELECT 1", "TTL endless", "SETNX new v"), ["OK", -1, 1])
        facts.check(new, recovered=True)


class Regions(Case):
    def start_region(self, etcd, name):
        resp = address()
        node = self.server("--resp", resp, "--etcd", etcd, "--set", f"etcd.prefix=/log-{name}", "--node", name,
                           "--node-listen", address(), "--region", name, "--global", etcd, "--set",
                           "global.prefix=/tier", name=name)
        node.resp, node.url = resp, f"redis://{resp}/1"
        return node

    def wait(self, node, *words, until=lambda answer: True):
        def succeeds():
            answer = node.run(*words, "-o", "json")
            return answer.code == 0 and until(answer.json)
        harness.wait_until(succeeds, lambda: f"{words}: {node.run(*words)}")

    def test_policies_tokens_and_messages_follow_their_domain(self):
        etcd = Etcd(self.folder, 1)
        self.addCleanup(etcd.close)
        a, b = (self.start_region(etcd.clients[0], name) for name in "ab")
        for node in (a, b):
            self.wait(node, "region", "status", until=lambda status: status["renewed"] and len(status["regions"]) == 2)
        create = ("namespace", "create", "eu.locks", "--redis-endless-locks", "true")
        self.assertIn("advisory", a.run(*create).err)
        self.wait(a, *create, "--protection", "fenced")
        for node in (a, b):
            self.wait(node, "namespace", "alias", "redis-1", "eu.locks")

        remote = self.connect(b.resp)
        self.assertEqual(remote.pipeline("SELECT 1", "SETNX endless v", "TTL endless", "KEYS *"),
                         ["OK", 1, -1, [b"endless"]])
        self.assertIn("release it first", a.run("namespace", "set", "eu.locks", "--protection", "advisory",
                                                "--redis-endless-locks", "false").err)
        self.assertEqual(self.symfony(b.url, "invoice", "a", "acquire"), [True])
        self.assertEqual(self.symfony(a.url, "invoice", "b", "acquire"), [False])
        token = self.hand_over("job", b.url, a.url)
        self.assertIn("reason=messages_lost", b.logged())

        subscriber = self.connect(b.resp)
        self.assertEqual(subscriber.pipeline("SELECT 1", "SUBSCRIBE c")[1], [b"subscribe", b"c", 1])
        self.wait(a, "region", "move", "eu", "--to", "b", "--reason", "maintenance")
        harness.wait_until(lambda: remote("SETNX moved v") == 1, "a lock in region b")
        self.assertEqual(remote("TTL moved"), -1)
        self.assertGreater(self.hand_over("job", a.url, b.url), token)

        def is_delivered():
            remote("PUBLISH c m")
            return subscriber("PING")[0] == b"message"
        harness.wait_until(is_delivered, "a message for the subscriber from before the move")


if __name__ == "__main__":
    harness.main()
