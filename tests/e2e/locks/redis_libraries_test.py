"""Tests unmodified Redis lock libraries against a server and a cluster, and compares the results of their scripts and
commands with those of a real Redis."""

import hashlib
import itertools
import json
import os
import random
import re
import signal
import time

from lib import harness
from lib import node
from lib.cluster import Cluster
from locks.redis_lib_case import LIBRARIES, LONG, Case, Error, ServerCase, comparable

DEBIAN_PYTHON = "/usr/bin/python3"  # which has python3-redis
LEADER_WAIT = 2.0  # seconds for which a command waits for a leader
REDIS_PY = """
import sys, redis
client = redis.from_url(sys.argv[1])
lock = client.lock("x", timeout=200)
assert lock.acquire() and lock.owned() and not client.lock("x").acquire(blocking=False)
token = int(client.get(b"x#" + lock.local.token))
assert lock.extend(150) and 200_000 < client.pttl("x") <= 350_000
assert lock.extend(150, replace_ttl=True) and 0 < client.pttl("x") <= 150_000
assert lock.reacquire() and int(client.get("x#")) == token
lock.release()
assert client.lock("x").acquire(blocking=False) and int(client.get("x#")) > token
"""
LARAVEL = r"""
require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';
$redis = (new Illuminate\Redis\RedisManager(null, 'phpredis', ['default' => ['url' => $argv[1]]]))->connection();
$lock = fn ($owner, $seconds = 86400) => new Illuminate\Cache\PhpRedisLock($redis, 'Report', $seconds, $owner);
echo json_encode([$lock('a')->get(), $lock('a')->get(), $lock('b')->release(), $lock('a')->release(),
                  $lock('b', 0)->get(), $lock('c')->forceRelease(), $lock('c')->get(),
                  $lock('c')->release(), $lock('d', 3 * 86400)->get()]);
"""
# These are the prefixes of the SHA1 digests of the libraries' released scripts.
SHA1S = {"redlock3": "862f31bf38 a7aba3bc5d cf0e94b2e9", "redlock4": "0f0f23b904 ce46f80993 e5a322e263",
         "redlock5": "96da70f771 aed6f382e4 e4612211c9", "redis-py": "1cac51482a a4e8783852 c3f8721cbb",
         "laravel": "647c65a442"}


def node_client():
    return os.path.join(node.install(LIBRARIES), "client.mjs")


class Libraries(ServerCase):
    def test_of_npm(self):
        self.output("node", node_client(), "locks", f"redis://{self.resp}")

    def test_redis_py(self):
        self.output(DEBIAN_PYTHON, "-c", REDIS_PY, f"redis://{self.resp}")

    def test_laravel(self):
        self.assertEqual(json.loads(self.output("php", "-r", LARAVEL, f"redis://{self.resp}")),
                         [True, False, False, True, True, None, True, True, True])

    def test_simple_redis_mutex_wakes_a_waiter_and_a_guard_accepts_its_token(self):
        url = f"redis://{self.resp}/6"
        token = self.hand_over("job", url, url, url)
        accepted = [harness.run("fence", "check", self.path("file"), env={"HOLDFAST_FENCE": f"{each}@job"}).code == 0
                    for each in (token, token - 1)]
        self.assertEqual(accepted, [True, False])
        self.assertGreater(int(self.holdfast.json("acquire", "after")["fencing_token"]), token)

    def test_simple_redis_mutex_with_many_tasks_on_one_connection(self):
        ended = self.mutex(f"redis://{self.resp}", "tasks", "contend").wait()
        self.assertEqual(ended.code, 0, ended)

    def test_symfony_behaves_as_with_redis(self):
        steps = (("a", "isAcquired", "acquire", "acquire", "isAcquired", "refresh"),
                 ("b", "acquire", "acquireRead", "isAcquired", "refresh", "release"),
                 ("a", "isAcquired", "release", "isAcquired", "refresh"), ("b", "acquire"), ("a", "acquire"))
        ours, theirs = ([self.symfony(f"redis://{address}", "Invoice 7", *step) for step in steps]
                        for address in (self.resp, self.real_redis()))
        self.assertEqual(ours, theirs)
        self.assertEqual((ours[0][:2], ours[-2:]), ([False, True], [[True], [False]]))
        self.assertEqual(round(self.call("PTTL", "Invoice 7") / LONG), 2)
        self.assertEqual(self.call("GET", "Invoice 7#b").decode(),
                         self.holdfast.json("describe", "Invoice 7")["holder"]["fencing_token"])

    def test_symfony_excludes_other_clients_and_has_no_shared_locks(self):
        url = f"redis://{self.resp}"
        self.holdfast.json("acquire", "native", "--ttl", "10m")
        self.call.lock("plain")
        self.assertEqual([self.symfony(url, name, "a", "acquire") for name in ("native", "plain")], [[False]] * 2)
        self.assertIn("shared locks", self.symfony(url, "shared", "a", "acquireRead")[0])
        self.assertEqual(self.symfony(url, "shared", "a", "acquire"), [True])
        self.holdfast.json("break", "shared", "--reason", "stuck")
        self.assertEqual(self.symfony(url, "shared", "a", "refresh", "release"), ["LockConflictedException", None])
        self.assertEqual(self.call("EXISTS shared"), 0)

    def test_the_guide_lists_the_versions_that_these_tests_run(self):
        with open(os.path.join(LIBRARIES, "package-lock.json"), encoding="utf-8") as file:
            packages = json.load(file)["packages"]
        with open(os.path.join(LIBRARIES, "../../../../docs/guides/redis-clients.md"), encoding="utf-8") as file:
            table = re.search(r"(?s)\| Tested library.*?\n\n", file.read())[0]
        for name in packages[""]["dependencies"]:
            self.assertIn(packages[f"node_modules/{name}"]["version"], table, name)
        for name in ("python3-redis", "php-illuminate-cache", "php-symfony-lock", "php-redis"):
            self.assertIn(re.match(r"\d+\.\d+", self.output("dpkg-query", "-Wf", "${Version}", name))[0], table, name)

    def test_shedlock_shortens_its_lock(self):
        key = "job-lock:default:MyTask"
        self.assertEqual((self.call.lock(key, "V"), self.call("SET", key, "V", "XX", "PX", 100)), ("OK", "OK"))
        harness.wait_until(lambda: self.call("GET", key) != b"V", "the expiry")
        self.assertEqual(self.call.lock(key, "W"), "OK")


class BesideRedis(ServerCase):
    def setUp(self):
        super().setUp()
        self.redis_address = self.real_redis()
        redis = self.connect(self.redis_address)
        self.both, self.strangers = (self.call, redis), (self.connect(source="127.0.0.2"), redis)

    def same(self, *commands, keys=(), clients=None):
        ours, theirs = ((comparable(client.pipeline(*commands)), client.state(*keys))
                        for client in clients or self.both)
        self.assertEqual(ours, theirs, commands)
        return ours

    def compare_script(self, text, *arguments):
        """Runs the script on one and on two keys, each absent, mine or another client's. It is sent from another
        address, so only the value counts."""
        sha1 = self.same(("SCRIPT", "LOAD", text))[0][0]
        answers = set()
        for count in (1, 2):
            for values in itertools.product((None, "mine", "other"), repeat=count):
                keys = [f"Key {time.monotonic_ns()} {number}" for number in range(count)]
                self.same(*(("SET", key, value, "NX", "PX", LONG) for key, value in zip(keys, values) if value))
                script = ("EVAL", text) if count == 1 else ("EVALSHA", sha1)
                answers.add(str(self.same((*script, count, *keys, *arguments), keys=keys, clients=self.strangers)[0]))
        self.assertGreater(len(answers), 1, text)

    def compare_library(self, name, texts, *arguments):
        if name in SHA1S:
            self.assertEqual(sorted(hashlib.sha1(text.encode()).hexdigest()[:10] for text in texts),
                             SHA1S[name].split())
        for text in texts:
            with self.subTest(name, text=text):
                self.compare_script(text, *arguments)

    def test_scripts_of_npm(self):
        libraries = json.loads(self.output("node", node_client(), "scripts"))
        self.assertEqual(sum(map(len, libraries.values())), 14)
        for name, texts in libraries.items():
            self.compare_library(name, texts, *([0] if name == "sesamecare" else []), "mine", 2 * LONG)

    def test_scripts_of_redis_py(self):
        texts = self.output(DEBIAN_PYTHON, "-c", "import json, redis.lock; print(json.dumps("
                            "[text for name, text in vars(redis.lock.Lock).items() if name.startswith('LUA_')]))")
        for replaces in (0, 1):
            self.compare_library("redis-py", json.loads(texts), "mine", 2 * LONG, replaces)

    def test_script_of_laravel(self):
        text = self.output("php", "-r",
                           r"require 'Illuminate/Cache/autoload.php'; echo Illuminate\Cache\LuaScripts::releaseLock();")
        self.compare_library("laravel", [text], "mine")

    def test_values_and_functions_of_lua(self):
        for value in (
                "nil", "true", "false", "-3.9", "{1, 'a', {false, true}, nil, 2}", "{ok = 'FINE'}", "{err = 'MY own'}",
                "redis.status_reply('FINE')", "redis.error_reply('ERROR')", "redis.replicate_commands()",
                "type(redis.pcall('nothing').err)", "redis.call('nothing')", "redis.call()", "redis.call('get', {})",
                "redis.call('mget', 'none', 'none')", "error('x')", "(pcall(error))", "unknown",
                "{assert(1), select('#', 1, 2), tonumber('0x10'), tostring(7), type(pairs), next({5}), unpack(ARGV)}",
                "{math.abs(-1), math.ceil(1.5), math.floor(1.5), math.fmod(7, 4), math.max(1, 2), "
                "math.min(1, math.huge)}",
                "{('a'):byte(), string.char(0, 255), ('%s%d'):format('a', 4 / 2), ('ab'):len(), ('A'):lower(), "
                "('ab'):reverse(), ('abc'):sub(-2), ('a'):upper()}",
                "{table.insert(ARGV, 1, 'z') or 0, table.remove(ARGV), table.concat(ARGV, '-'), table.getn(ARGV)}",
                "{string.find('job:17', '^(%a+):(%d+)$')}", "{('a.b'):find('.', 1, true)}", "('a'):find('b')",
                "{redis.call('set', 'half', 8 / 2, 'nx', 'px', 4e6 / 2), redis.call('get', 'half')}"):
            with self.subTest(value):
                self.same(("EVAL", "return " + value, 0, "a", "b"))

    def test_bad_commands(self):
        for command in ("GET", "GET a b", "SET a", "DEL", "SET a v NX XX", "SET a v NX PX", "SET a v NX PX 0",
                        "SET a v NX EX -1", "SET a v NX PX 1.5", "SET a v NX PX 9 EX 9", f"SET a v NX EX {2 ** 63 - 1}",
                        "PEXPIRE a x", "GETRANGE a 0 x", "MSETNX a 1 b", "SELECT 16", "SELECT -1", "SELECT x", "EXEC",
                        "DISCARD", "WATCH", "EVAL return -1", "EVAL return 2 a", "EVAL ( 0", "SCRIPT LOAD (",
                        f"EVALSHA {'0' * 40} 0", "EVALSHA x 0", "SCRIPT NOTHING", "SUBSCRIBE", "SCAN x",
                        "SCAN 0 COUNT 0", "SCAN 0 MATCH", "FLUSHDB now", "SET a v NX PX 9 KEEPTTL",
                        "SET a v NX PXAT 0"):
            with self.subTest(command):
                self.assertEqual(self.same(command, keys="ab")[0][0][0], "error")
        for bad in ("GET", "NOTHING", "PEXPIRE c x"):
            self.same("MULTI", f"SET c v NX PX {LONG}", bad, "EXEC", keys="c")

    def test_a_missing_value_is_an_error_also_when_a_key_is_held(self):
        self.same(f"SET odd v NX PX {LONG}", "MSETNX odd v even")

    def test_ping_of_a_subscriber(self):
        self.same("SUBSCRIBE a", "PING", "PING word", "UNSUBSCRIBE", "PING")

    def test_messages_and_patterns(self):
        publishers = (self.connect(), self.connect(self.redis_address))
        for subscribe in ("SUBSCRIBE Freed/1", "PSUBSCRIBE Fr?ed/[0-5]*"):
            self.same(subscribe)
            for publisher in publishers:
                publisher.pipeline("PUBLISH Freed/7 no", ("PUBLISH", "Freed/1", b"\0yes"))
            self.assertEqual(*(client.read() for client in self.both))
            self.same("UNSUBSCRIBE", "PUNSUBSCRIBE")

    def test_keys_and_their_patterns(self):
        keys = ("a", "a/", "a/.", "a/b", "A*", b"\xff")
        self.same("SELECT 9", *(("SET", key, "v", "NX", "PX", LONG) for key in keys))
        for pattern in ("*", "a*", "a/*", "a/", "a/.*", "?", "[^a]*", "A\\*", b"\xff", "none"):
            self.assertCountEqual(*(client("KEYS", pattern) for client in self.both), pattern)
        self.same("DBSIZE", "FLUSHDB", "DBSIZE", "SCAN 0", "SCRIPT FLUSH")

    def test_random_commands_and_transactions(self):
        rng, keys, units = random.Random(1), ["r/1", "R//2", b"\xff\0\r\n"], itertools.cycle(range(1, 80))

        def command():
            key, other, value = rng.choice(keys), rng.choice(keys), rng.choice(["v", "", b"\0long\xfe"])
            ttl = next(units) * LONG
            return rng.choice([
                ("SET", key, value, "NX", "PX", ttl), ("set", key, value, "ex", ttl // 1000, "nx"),
                ("SET", key, value, "XX", "PX", ttl), ("GET", key), ("MGET", key, other), ("EXISTS", key, other),
                ("GETRANGE", key, rng.randint(-8, 8), rng.randint(-8, 8)), ("PTTL", key), ("TTL", key),
                ("DEL", key, other), ("UNLINK", key), ("PEXPIRE", key, rng.choice([ttl, ttl, 0, -1])),
                ("EXPIRE", key, ttl // 1000), ("GETDEL", key), ("TYPE", key),
                ("SET", key, f"new {rng.random()}", "XX", "KEEPTTL"),  # For WATCH, the same value is no change.
                ("SET", key, value, rng.choice(["NX", "XX"]), "GET", "PXAT", int(time.time() * 1000) + ttl)])

        for _ in range(200):
            self.same(*(command() for _ in range(3)), keys=keys)
            self.same(("WATCH", rng.choice(keys)), command(), rng.choice(["PING", "PING", "UNWATCH"]), "MULTI",
                      *(command() for _ in range(rng.randrange(4))), rng.choice(["EXEC", "EXEC", "DISCARD"]),
                      keys=keys)


class Replicated(Case):
    def test_from_shared_scripts_to_the_loss_of_all_leaders(self):
        program = node_client()
        self.cluster = Cluster()
        self.addCleanup(self.cluster.close)
        clients = [self.connect(each.resp) for each in self.cluster.nodes]
        for number, client in enumerate(clients):
            sha1 = self.served(client, "SCRIPT", "LOAD", f"return {number}")
            self.assertEqual(self.served(clients[number - 1], "EVALSHA", sha1, 0), number)
            self.assertEqual(self.served(clients[number - 2], "SCRIPT", "EXISTS", sha1, "0" * 40), [1, 0])
        with self.subTest("the last 256 scripts"):
            self.last_scripts_are_known(*clients)
        leader = self.cluster.wait_leader()
        with self.subTest("failover"):
            self.mutex_outlives(leader, program)
        for member in range(3):
            self.cluster.etcd.kill(member)
        begun = time.monotonic()
        clients[leader - 1].send("GET a", "GET a", "GET a")
        clients[leader - 2].send("SET b v NX")
        self.refused(clients[leader - 1].read(), "^LOADING ")
        self.assertGreaterEqual(time.monotonic() - begun, LEADER_WAIT)
        with self.subTest("the waits of a pipeline do not add up"):
            begun = time.monotonic()
            for _ in range(2):
                self.refused(clients[leader - 1].read(), "^LOADING ")
            self.assertLess(time.monotonic() - begun, 1.9 * LEADER_WAIT)
        self.refused(clients[leader - 2].read(), "^(LOADING|UNKNOWNOUTCOME) ")

    @staticmethod
    def served(client, *words):
        """Retries while the reply is LOADING, because on a busy machine a cluster may lose its leader at any time."""
        def answered():
            answer = client(*words)
            return [] if isinstance(answer, Error) and answer.startswith("LOADING") else [answer]
        return harness.wait_until(answered, words)[0]

    def last_scripts_are_known(self, first, second, third):
        sha1 = self.served(first, "SCRIPT LOAD return(7)")
        loaders = [self.connect(self.cluster.nodes[0].resp) for _ in range(51)] * 5
        for number, loader in enumerate(loaders):
            loader.send(f"SCRIPT LOAD --{number}")
        for loader in loaders:
            loader.read()
        self.assertEqual(self.served(second, "EVALSHA", sha1, 0), 7)
        self.served(first, "SCRIPT LOAD return(8)")
        self.refused(self.served(third, "EVALSHA", sha1, 0), "^NOSCRIPT ")

    def mutex_outlives(self, leader, program):
        nodes = self.cluster.nodes
        holder = harness.Background([program, "failover", f"redis://{nodes[leader - 1].resp}"], program="node")
        self.addCleanup(holder.close)
        holder.wait_line("HELD".__eq__, "the mutex")
        client, begun = self.connect(nodes[leader - 2].resp), time.monotonic()
        client.send(*["SETNX once v", "DEL once"] * 10)
        answers = [client.read()]
        nodes[leader].kill()
        answers += [client.read() for _ in range(19)]
        self.served(client, "GET once")
        took = time.monotonic() - begun
        holder.send(signal.SIGUSR2)
        ended = holder.wait()
        self.assertEqual((ended.code, answers), (0, [1] * 20),
                         f"the failover took {took:.1f} s, and a command waits {LEADER_WAIT} s for it: {ended}")


if __name__ == "__main__":
    harness.main()
