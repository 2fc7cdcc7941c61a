"""Tests what docs/guides/redis-clients.md says about the Redis lock commands where they differ from those of Redis."""

import hashlib
import json
import pathlib
import re

from lib import harness
from locks.redis_lib_case import LONG, NULL_ARRAY, ServerCase, refusals, scrape

DAY = 86_400_000
RELEASE = "return ARGV[1] == redis.call('GET', KEYS[1]) and redis.call('DEL', KEYS[1]) or 0"
EXTEND = "if ARGV[1] ~= redis.call('GET', KEYS[1]) then return 0 end redis.call('PEXPIRE', KEYS[1], ARGV[2]) return 1"
TAKE = "return redis.call('EXISTS', KEYS[1]) == 0 and redis.call('SET', KEYS[1], ARGV[1], 'EX', 1000)"


def blind_changes(key):
    """Returns the commands that do not check the value, and their replies to a client that is not the holder."""
    return ([f"DEL {key}", f"UNLINK {key}", f"DELEX {key}", f"PEXPIRE {key} 100", f"EXPIRE {key} 0", f"PERSIST {key}",
             ("EVAL", "return redis.call('DEL', KEYS[1])", 1, key), f"SET {key} theirs XX",
             f"GETDEL {key}", f"SET {key} theirs XX GET"], [0] * 7 + [None] * 3)


class Locks(ServerCase):
    def test_a_token_stays_with_its_value(self):
        call = self.call
        self.assertEqual(call.pipeline("GET t#", "SET t v NX EX 1000", "SET t v NX", "GET t#w"),
                         [None, "OK", None, None])
        token = call("GET t#v")
        self.assertEqual(call.fields("HOLDFAST.CHECK", "t", token)["verdict"], "CURRENT")
        self.assertEqual(call.pipeline("EXPIRE t 2000", "SET t v XX EX 500", "SET t v IFEQ v EX 900", "MGET t#v t#"),
                         [1, "OK", "OK", [token, token]])
        self.assertEqual(call.pipeline("SET t w IFEQ x", "SET t w IFEQ v EX 1000", "GET t#v"), [None, "OK", None])
        second = int(call("GET t#w"))
        self.assertGreater(second, int(token))
        call("PEXPIRE t 1")
        harness.wait_until(lambda: call("GET t#w") is None, "the expiry")
        self.assertEqual(call.lock("t", "w"), "OK")  # no lock-delay
        self.assertGreater(int(call("GET t#w")), second)
        self.assertEqual((call.lock("t#w", "#x"), call("GET t#w")), ("OK", b"#x"))
        self.assertGreater(int(call("GET t#w##x")), int(call("GET t#")))

    def test_values_are_bytes(self):
        value = bytes(range(256)) * 8
        self.refused(self.call.lock("bytes", value + b"x"), "^ERR .*2048 bytes")
        self.assertEqual((self.call.lock("bytes", value), self.call("GET bytes")), ("OK", value))
        self.assertGreater(int(self.call("GET", b"bytes#" + value)), 0)
        self.assertEqual(self.call("EVAL", RELEASE, 1, "bytes", value), 1)

    def test_keys_are_escaped_for_native_clients(self):
        names = {"job:MyTask": "job:%4dy%54ask", "job:%4d": "job:%254d", b"\0\xff ": "%00%ff%20",
                 "_a//../": "%5fa/%2f%2e.%2f", "A" * 85: "%41" * 85, "a" * 255: "a" * 255}
        self.call("SELECT 1")
        for key, name in names.items():
            self.assertEqual(self.call.lock(key), "OK")
            self.assertEqual(self.call.fields("HOLDFAST.ACQUIRE", name, "NAMESPACE", "redis-1")["outcome"], "HELD")
        listed = self.holdfast.json("list", "-n", "redis-1")["resources"]
        self.assertCountEqual([each["resource"] for each in listed], names.values())
        holder = self.holdfast.json("describe", "job:%4dy%54ask", "-n", "redis-1")["holder"]
        self.assertEqual((holder["fencing_token"].encode(), holder["owner"], holder["metadata"]),
                         (self.call("GET job:MyTask#"), "redis@127.0.0.1", {"key": "job:MyTask"}))
        self.holdfast.json("break", "job:%4dy%54ask", "-n", "redis-1", "--reason", "stuck", "--now", "--unsafe")
        self.assertIsNone(self.call("GET job:MyTask#v"))

    def test_a_key_that_cannot_be_a_lock_is_absent(self):
        for key in ("", "a" * 1025, "#" * 1025):
            self.refused(self.call.lock(key), "^ERR .*1024 bytes")
            self.assertEqual([self.call(name, key) for name in ("GET", "EXISTS", "PTTL", "DEL")], [None, 0, -2, 0])

    def test_a_step_has_up_to_100_keys_all_or_none(self):
        keys = [f"many/{number}" for number in range(101)]
        pairs = [word for key in keys for word in (key, "v")]
        for words in (("MSETNX", *pairs), ("MGET", *keys), ("WATCH", *keys), ("EVAL", "return 1", 101, *keys)):
            self.refused(self.call(*words), "^ERR .*100")
        self.assertEqual(self.call.pipeline(("MSETNX", *pairs[:200]), ("MSETNX", *pairs[2:]), "EXISTS many/100",
                                            ("DEL", *keys[:100])), [1, 0, 0, 100])

    def test_a_database_is_created_by_its_first_lock(self):
        def created():
            return "redis-15" in [each["namespace"] for each in self.holdfast.json("namespace", "list")["namespaces"]]
        self.assertEqual(self.call.pipeline("SETNX db zero", "SELECT 15", "GET db", "DEL db"), [1, "OK", None, 0])
        self.assertFalse(created())
        self.assertEqual(self.call.pipeline("SETNX db last", "SELECT 0", "GET db"), [1, "OK", b"zero"])
        self.assertTrue(created())

    def test_nothing_changes_a_native_lock_or_its_delay(self):
        self.holdfast.json("namespace", "create", "redis-2", "--lock-delay", "60s", "--ttl-min", "100ms")
        self.call("SELECT 2")
        for key, ttl, state in (("native", 600_000, "TAKEN"), ("delayed", 100, "IN_DELAY")):
            token = self.call.fields("HOLDFAST.ACQUIRE", key, "TTL", ttl, "NAMESPACE", "redis-2")["fencing_token"]
            harness.wait_until(
                lambda: self.call.fields("HOLDFAST.DESCRIBE", key, "NAMESPACE", "redis-2")["state"] == state, state)
            value, (commands, answers) = f"holdfast:{token}", blind_changes(key)
            self.assertEqual(self.call.pipeline(*commands, f"SET {key} v NX", f"SET {key} v IFEQ {value}",
                                                ("EVAL", RELEASE, 1, key, value), f"GET {key}"),
                             [*answers, None, None, 0, value.encode()])

    def test_a_native_waiter_comes_first(self):
        self.call.lock("queue")
        waiter = self.connect()
        waiter.send("HOLDFAST.ACQUIRE queue WAIT 60000")
        harness.wait_until(lambda: self.call.fields("HOLDFAST.DESCRIBE queue")["queue_length"], "a waiter")
        self.assertEqual(self.call.pipeline("DEL queue", "SET queue w NX"), [1, None])
        self.assertIn(b"GRANTED", waiter.read())

    def test_another_address_needs_the_value(self):
        stranger, (commands, answers) = self.connect(source="127.0.0.2"), blind_changes("mine")
        self.call.lock("mine")
        self.assertEqual(stranger.pipeline(*commands, "DELEX mine IFEQ w"), [*answers, 0])
        self.assertEqual(stranger.state("mine"), [(b"v", 1)])
        self.assertEqual(stranger.pipeline("SET mine v XX EX 900", "DEL mine", "DELEX mine IFEQ v"), ["OK", 0, 1])
        self.assertEqual((self.call.lock("mine"), self.connect()("DEL mine")), ("OK", 1))

    def test_expiries(self):
        self.refused(self.call.lock("day", ttl=7 * DAY + 1), "^ERR .*redis_ttl_max")
        self.assertEqual(self.call.lock("day", ttl=7 * DAY), "OK")
        self.refused(self.call("PEXPIRE", "day", 7 * DAY + 1), "^ERR .*redis_ttl_max")
        self.assertEqual(self.call.state("day"), [(b"v", 605)])
        self.assertEqual(self.call.pipeline("MULTI", "PEXPIRE day 1", "PTTL day", "EXEC")[-1], [1, 100])

    def test_a_lock_without_expiry_gets_a_day_and_is_counted(self):
        def counted():
            return int(re.search(r"\nholdfast_redis_locks_without_expiry_total (\d+)", scrape(self.http))[1])
        before = counted()
        self.call.pipeline("SET e1 v NX", "SETNX e2 v", "SETNX e2 w", "MULTI", "SETNX e3 v", "EXPIRE e3 1000", "EXEC")
        self.assertEqual(self.call.state("e1", "e2", "e3"), [(b"v", 86), (b"v", 86), (b"v", 1)])
        harness.wait_until(lambda: counted() == before + 2, lambda: f"{before} + 2, but {counted()}")
        self.assertEqual((self.call("PERSIST e3"), self.call.state("e3")), (1, [(b"v", 86)]))
        self.assertIn("without an expiry will end after 24 hours", self.holdfast.logged())

    def assert_can_only_be_released(self, key):
        self.assertEqual(self.call.pipeline(("EVAL", EXTEND, 1, key, "v", 100), f"SET {key} v IFEQ v PX 100",
                                            f"PEXPIRE {key} 100", f"SET {key} w NX PX 100"), [0, None, 0, None])
        self.assertEqual(self.call.pipeline(f"WATCH {key}", "MULTI", f"PEXPIRE {key} 100", "EXEC")[-1], NULL_ARRAY)
        self.assertEqual(self.call("EVAL", RELEASE, 1, key, "v"), 1)

    def test_a_lock_that_is_being_broken(self):
        self.call.lock("broken")
        self.holdfast.json("break", "broken", "--reason", "stuck")
        self.assert_can_only_be_released("broken")

    def test_hold_max(self):
        self.call("SELECT 3")
        self.call.lock("old")
        self.holdfast.json("namespace", "set", "redis-3", *(
            word for option in ("--hold-max", "--ttl-min", "--ttl-default", "--ttl-max") for word in (option, "100ms")))
        for command in ("SET new v NX PX 101", "SETNX new v"):
            self.refused(self.call(command), "^ERR .*hold_max")
        self.assertEqual(self.call.lock("new", ttl=100), "OK")
        harness.wait_until(lambda: self.call("EXISTS new") == 0, "the expiry")
        self.assert_can_only_be_released("old")

    def test_the_audit_log_has_grant_and_end_but_no_value(self):
        def lines():
            whole = pathlib.Path(self.audit).read_text(encoding="utf-8").split("\n")[:-1]
            return [json.loads(line) for line in whole if '"%41udited"' in line]
        token = self.call.pipeline("SETNX Audited secret-value", "GET Audited#")[1].decode()
        shown = str(self.holdfast.json("describe", "%41udited"))
        self.call("DEL Audited")
        harness.wait_until(lambda: len(lines()) >= 2, "two lines")
        self.assertEqual([(line["cause"], line["token"], line["owner"]) for line in lines()],
                         [(cause, token, "redis@127.0.0.1") for cause in ("ACQUIRED", "RELEASED")])
        self.assertNotIn("secret-value", f"{shown} {lines()} {self.holdfast.logged()}")

    def test_refusals_and_reads_write_no_command(self):
        def commands():
            return re.findall(r"(?m)^    \w+ .*principal=.*",
                              harness.run("journal", "inspect", self.holdfast.data_dir).out)
        self.call.lock("polled")
        before = commands()
        self.assertIn("polled", before[-1])
        self.assertEqual(self.call.pipeline("SET polled w NX", ("EVAL", TAKE, 1, "polled", "w"), "GET polled",
                                            ("EVAL", RELEASE, 1, "polled", "w"), "DEL none"), [None, None, b"v", 0, 0])
        self.assertEqual(commands(), before)


class Connections(ServerCase):
    def test_one_of_many_gets_the_lock(self):
        clients = [self.connect() for _ in range(20)]
        for number, client in enumerate(clients):
            client.send("SELECT 4", ("EVAL", TAKE, 1, "race", number) if number % 2 else f"SET race {number} NX")
        self.assertCountEqual([(client.read(), client.read())[1] for client in clients], ["OK"] + [None] * 19)

    def test_a_pipeline_keeps_the_order_of_each_key_and_of_all_answers(self):
        steps = [step for n in range(50) for step in (
            (f"SET p {n} NX", "OK"), (f"SETNX p/{n} v", 1), ("GET p", b"%d" % n), (f"ECHO {n}", b"%d" % n),
            (("EVAL", RELEASE, 1, "p", n) if n % 2 else ("EVAL", "return redis.call('DEL', ARGV[1])", 0, "p"), 1),
            (f"GET p#{n}", None))]
        self.assertEqual(self.call.pipeline(*(command for command, _ in steps)), [answer for _, answer in steps])

    def test_a_pipeline_with_native_commands(self):
        for key in (f"mixed/{number}" for number in range(10)):
            taken, held, deleted, granted, refused = self.call.pipeline(
                f"SETNX {key} v", f"HOLDFAST.ACQUIRE {key}", f"DEL {key}", f"HOLDFAST.ACQUIRE {key}", f"SETNX {key} v")
            self.assertEqual((taken, b"HELD" in held, deleted, b"GRANTED" in granted, refused), (1, True, 1, True, 0))

    def leave(self, key, *commands):
        client = self.connect()
        self.assertEqual(client.lock(key), "OK")
        client.send(*commands)
        client.close()
        harness.wait_until(lambda: self.call("EXISTS", key) == 0, f"the release by {commands}")

    def test_a_release_just_before_the_close_is_made(self):
        self.leave("gone", ("EVAL", RELEASE, 1, "gone", "v"))
        self.leave("gone", "DEL gone", "QUIT")

    def test_a_release_behind_an_extension_just_before_the_close_is_made(self):
        self.leave("left", "GET left", "EXPIRE left 2000", "PTTL left", "PING", "DEL left")

    def test_a_waiter_is_seen_to_go_while_a_command_waits_behind_it(self):
        def queue():
            return self.holdfast.json("describe", "stalled")["queue"]

        self.call.lock("stalled")
        waiter = self.connect()
        waiter.send("HOLDFAST.ACQUIRE stalled WAIT 600000", "GET stalled")
        harness.wait_until(queue, "a waiter")
        waiter.close()
        harness.wait_until(lambda: all(place["detached"] for place in queue()), "detached")

    def test_commands_behind_two_kinds_of_waits_are_run(self):
        self.assertEqual(self.call.pipeline("GET x", "HOLDFAST.LIST", "HOLDFAST.LIST", "PING")[-1], "PONG")

    def test_watch(self):
        call, other = self.call, self.connect(source="127.0.0.2")
        for meanwhile, answer in ((["SETNX w v"], NULL_ARRAY), (["EXPIRE w 900"], NULL_ARRAY),
                                  (["DEL w", "SETNX w v"], NULL_ARRAY), (["SETNX w x"], ["OK", 1]),
                                  (["SETNX w v", "DEL w"], ["OK", 1])):
            call("WATCH w")
            other.pipeline(*meanwhile)
            self.assertEqual(call.pipeline("MULTI", "MSET w mine", "DEL w", "EXEC")[-1], answer, meanwhile)

    def test_a_transaction_has_100_commands_in_one_database(self):
        self.assertEqual(self.call.pipeline("MULTI", *["GET x"] * 100, "EXEC")[-1], [None] * 100)
        for commands in (["MULTI", *["GET x"] * 100], ["MULTI", "SELECT 1"], ["MULTI", "HOLDFAST.ACQUIRE x"],
                         ["WATCH x", "SELECT 1", "MULTI"]):
            self.refused(self.call.pipeline(*commands, "SETNX x v", "EXEC")[-1], "^EXECABORT ")
            self.assertEqual(self.call("EXISTS x"), 0)

    def test_versions_and_resp3(self):
        self.assertRegex(self.call("INFO"), rb"(?s)redis_version:8\.4\.0\r\n.*holdfast_version:\d")
        self.assertEqual(self.call.fields("HELLO 3")["version"], "8.4.0")
        self.call.send("WATCH r3", "SET r3 v NX", "SET r3 v NX", "MULTI", "EXEC", ("EVAL", "return {false, true}", 0))
        self.assertEqual(b"".join(self.call.file.readline() for _ in range(8)).split(),
                         b"+OK +OK _ +OK _ *2 _ :1".split())
        self.assertEqual(self.call.pipeline("SUBSCRIBE c", "GET r3"), [(b"subscribe", b"c", 1), b"v"])

    def test_subscriptions(self):
        self.assertEqual(self.call("UNSUBSCRIBE"), [b"unsubscribe", None, 0])
        self.call.send(("SUBSCRIBE", *range(64)))
        self.assertEqual([self.call.read() for _ in range(64)], [[b"subscribe", b"%d" % n, n + 1] for n in range(64)])
        self.refused(self.call("SUBSCRIBE more"), "^ERR .*64 channels")
        self.assertEqual(self.call("UNSUBSCRIBE 7"), [b"unsubscribe", b"7", 63])

    def test_errors_say_what_is_accepted(self):
        for pattern, commands in {
                "^ERR .*NX, XX or IFEQ": ["SET bad v", "SET bad v EX 9", "MSET bad v",
                                          "EVAL redis.call('SET','bad','v') 0"],
                "^ERR syntax error; accepted": ["SET bad v NX IFNE v", "SCAN 0 TYPE string", "SET bad v IFEQ",
                                                "DELEX bad IFNE v"],
                "^ERR unknown command": ["HSET bad a b", "INCRBY bad 2", "SETEX bad 9 v", "FLUSHALL", "ZADD bad 1 a"],
                "^ERR CLIENT TRACKING .*DisableCache": ["CLIENT TRACKING ON OPTIN"],
                "^ERR unknown command .* accepts SET": [f"EVAL redis.call('{name}',1) 0"
                                                        for name in ("FLUSHDB", "SELECT", "EVAL", "HOLDFAST.ACQUIRE")],
                "^ERR unknown subcommand; accepted": ["SCRIPT KILL"]}.items():
            for answer in self.call.pipeline(*commands):
                self.refused(answer, pattern)
        self.assertEqual(self.call("EXISTS bad"), 0)

    def test_a_script_that_fails_changes_nothing_and_the_server_serves_on(self):
        limits = {"while true do end": "10000 steps", "local function f() return f() end f()": "10000 steps",
                  "local function f() return 1 + f() end f()": "steps|memory",
                  "local s = 'x' for i = 1, 12 do s = s .. s end": "2.5 KB",
                  "local t = {} for i = 1, 4100 do t[i] = i end": "64 KiB",
                  "local t = {} for i = 1, 600 do t[i] = ARGV[1] .. i end": "1 MiB", "unpack({}, 1, 1e9)": "steps",
                  "ARGV[1]:find('.-.-.-.-y')": "steps"}
        missing = "os io load require debug coroutine setmetatable _G cjson math.random string.rep ('').gsub".split()
        for text, pattern in {
                **limits, **{f"pcall(function() {text} end)": pattern for text, pattern in limits.items()},
                **{f"return {name}": "not available" for name in missing},
                "x = 1": "cannot be set", "redis.call = nil": "cannot be set", " " * 16384: "16 KiB",
                "local t = {} t[1] = t return t": "deep", "error('mine')": "mine",
                "return redis.error_reply('mine')": "mine"}.items():
            with self.subTest(text[:80]):
                self.refused(self.call("EVAL", f"redis.call('SETNX', 'box', 'v') {text}", 0, "x" * 2048), pattern)
                self.assertEqual(self.call("DEL box"), 0)
        self.refused(self.call("EVAL", b"\x1bLua", 0), "binary")
        self.assertEqual(self.call("EVAL", TAKE.ljust(16384), 1, "box", "v"), "OK")


class Policies(ServerCase):
    def test_the_limit_and_endless_locks_are_policies(self):
        holdfast, file = self.holdfast, self.path("namespaces.json")
        policy = holdfast.json("namespace", "get", "default")["policy"]
        self.assertEqual((policy["redis_ttl_max_ms"], policy["redis_endless_locks"]), (7 * DAY, False))
        holdfast.json("namespace", "export", file)
        holdfast.json("namespace", "import", file)
        create = ("namespace", "create", "redis-1", "--redis-ttl-max", "30d", "--redis-endless-locks", "true")
        holdfast.json(*create)
        self.assertIn("hold_max", holdfast.run("namespace", "set", "redis-1", "--hold-max", "1h").err)
        holdfast.json("namespace", "export", file)
        holdfast.json("namespace", "delete", "redis-1")
        holdfast.json("namespace", "import", file)
        self.assertEqual(self.call.pipeline("SELECT 1", f"SET month v NX PX {30 * DAY}", "SETNX endless v"),
                         ["OK", "OK", 1])
        self.refused(self.call.lock("longer", ttl=30 * DAY + 1), "^ERR .*redis_ttl_max")
        holdfast.restart()
        self.assertEqual(self.connect().pipeline("SELECT 1", "TTL endless", "DBSIZE"), ["OK", -1, 2])
        self.assertNotIn("without an expiry", holdfast.logged())


class Refusals(ServerCase):
    def test_each_refusal_is_counted_and_the_first_of_a_reason_is_logged(self):
        self.holdfast.json("namespace", "create", "redis-1", "--holds-per-tenant", "1")
        self.holdfast.json("namespace", "create", "redis-2", "--strict", "true")
        self.holdfast.json("acquire", "native", "--ttl", "10m")
        key = 'Task "1"\n\x1b#secret'
        self.call.pipeline(("SET", key, "v", "NX", "PX", LONG), ("SETNX", key, "w"), ("EVAL", RELEASE, 1, key, "w"))
        self.assertEqual(set(refusals(scrape(self.http)).values()), {0})
        self.assertEqual(self.connect(source="127.0.0.2").pipeline(*[("DEL", key)] * 50), [0] * 50)
        self.call.pipeline("DEL native", f"SET a v NX PX {8 * DAY}", ("SETNX", "a", "v" * 2049), "SET a v", "HGET a b",
                           "EVAL error() 0", "GET", "SELECT 1", "MSETNX a v b v", "SELECT 2", "SETNX a v",
                           "CLIENT TRACKING ON")
        counts = {reason: count for reason, count in refusals(scrape(self.http)).items() if count}
        self.assertEqual(counts, {"other_address": 50, "unknown_command": 2, **dict.fromkeys(
            ("native_lock", "expiry", "key_or_value", "unconditional_write", "script_error", "invalid_command",
             "limit", "fencing_required"), 1)})
        log = self.holdfast.logged()
        self.assertCountEqual(re.findall(r"a Redis command was refused reason=(\w+)", log), counts)
        self.assertIn("""key="Task '1'\\x0a\\x1b" principal=anonymous client=redis@127.0.0.2""", log)
        self.assertNotIn("secret", log)


class Channels(ServerCase):
    def test_a_message_reaches_only_subscribers_of_its_database_and_no_watch(self):
        subscriber, other, watcher = self.connect(), self.connect(), self.connect()
        for client in (subscriber, watcher):
            client("HELLO 3")
        self.assertEqual(subscriber("SUBSCRIBE c"), (b"subscribe", b"c", 1))
        watcher("HOLDFAST.WATCH PREFIX c")
        other.pipeline("SELECT 1", "PUBLISH c elsewhere")
        self.call.pipeline("MULTI", "PUBLISH c discarded", "DISCARD", "MULTI", "PUBLISH c sent", "EXEC", "SETNX c1 v")
        self.assertEqual(subscriber.read(), (b"message", b"c", b"sent"))
        self.assertIn("c1", str(watcher.read()))

    def test_a_subscriber_that_does_not_read_loses_messages_and_then_goes_on(self):
        subscriber, sent = self.connect(), 12_000
        subscriber("SUBSCRIBE flood")
        flood = ("EVAL", "for i = 1, 16 do redis.call('PUBLISH', 'flood', ARGV[1]) end", 0, "x" * 2048)
        self.assertEqual(self.call.pipeline(*[flood] * (sent // 16)), [None] * (sent // 16))
        self.call("PUBLISH flood last")
        received = 0
        while subscriber.read()[2] != b"last":
            received += 1
        self.assertLess(received, sent)
        self.assertGreater(refusals(scrape(self.http))["messages_lost"], 0)

    def test_script_flush_forgets_loaded_scripts(self):
        sha1 = self.call("SCRIPT LOAD return")
        self.assertEqual(self.call.pipeline("SCRIPT FLUSH ASYNC", ("SCRIPT", "EXISTS", sha1)), ["OK", [0]])


def password(name):
    return f"the-long-token-of-{name}"


class Rights(ServerCase):
    CONFIG = "".join(
        f'[[identity]]\nname = "{name}"\ntoken_sha256 = "{hashlib.sha256(password(name).encode()).hexdigest()}"\n'
        f"{rights}\n" for name, rights in {
            "user": "", "plain": "scripts = false", "reader": 'role = "reader"', "roaming": "any_address = true",
            "narrow": 'namespaces = ["default", "redis-1"]\n'
                      'allow = [{ prefix = "job:%4dy", verbs = "lock" }, { prefix = "seen/", verbs = "look" }]',
        }.items())

    def login(self, name):
        client = self.connect()
        self.assertEqual(client("AUTH", password(name)), "OK")
        return client

    def test_the_password_of_the_url_is_the_token(self):
        for answer in self.call.pipeline("SETNX a v", "GET a", "EVAL return 0", "WATCH a", "MULTI", "SUBSCRIBE c"):
            self.refused(answer, "^NOAUTH ")
        url = f"redis://default:{password('user')}@{self.resp}/5"
        self.assertEqual(self.output("redis-cli", "-u", url, "SET", "a", "v", "NX"), "OK\n")

    def test_another_identity_needs_the_value(self):
        self.login("plain").lock("mine")
        commands, answers = blind_changes("mine")
        self.assertEqual(self.login("user").pipeline(*commands, "GET mine", "DELEX mine IFEQ v"), [*answers, b"v", 1])

    def test_any_address_lets_another_machine_of_the_identity_release(self):
        self.login("roaming").lock("unique")
        self.login("user").lock("foreign")
        worker = self.connect(source="127.0.0.2")
        self.assertEqual(worker.pipeline(("AUTH", password("roaming")), "DEL unique", "DEL foreign"), ["OK", 1, 0])

    def test_every_key_of_a_step_needs_the_right(self):
        narrow, user = self.login("narrow"), self.login("user")
        for key in ("a", "z", "seen/1", "job:mytask"):
            for commands in ([f"SETNX {key} v"], [f"MSETNX job:MyTask v {key} v"],
                             ["MULTI", "SETNX job:MyTask v", f"SETNX {key} v", "EXEC"],
                             [f"EVAL redis.pcall('MSETNX',KEYS[1],1,ARGV[1],1) 1 job:MyTask {key}"]):
                self.refused(narrow.pipeline(*commands)[-1], "^NOPERM ")
            self.assertEqual(user("EXISTS", "job:MyTask", key), 0)
        for answer in narrow.pipeline("MGET job:MyTask z", "GET z#", "WATCH job:MyTask a"):
            self.refused(answer, "^NOPERM ")
        for database in (0, 1):
            self.assertEqual(narrow.pipeline(("SELECT", database), "MSETNX job:MyTask v job:MyOther v"), ["OK", 1])
            self.assertGreater(int(narrow("GET job:MyTask#v")), 0)
        self.refused(narrow.pipeline("SELECT 2", "SETNX job:MyTask v")[1], "^NOPERM ")
        self.refused(user("HOLDFAST.ACQUIRE a NAMESPACE redis-2"), "^NOTFOUND ")

    def test_a_read_only_identity_changes_nothing(self):
        self.login("user").lock("seen/2")
        for name in ("reader", "narrow"):
            for answer in self.login(name).pipeline("DELEX seen/2 IFEQ v", "SET seen/2 v XX", "SETNX seen/3 v"):
                self.refused(answer, "^NOPERM ")

    def test_scripts_can_be_denied(self):
        plain, sha1 = self.login("plain"), self.login("user")("SCRIPT LOAD return")
        for commands in (["EVAL return 0"], [("EVALSHA", sha1, 0)], ["SCRIPT LOAD return"], ["MULTI", "EVAL return 0"]):
            self.refused(plain.pipeline(*commands)[-1], "^NOPERM .*scripts = false")


class Durability(ServerCase):
    def test_first_lock_kill_and_restore(self):
        self.assertIsNone(self.call("GET Kept"))
        token = self.call.pipeline("SELECT 1", "SETNX short v", "SETNX gone v", "DEL gone",
                                   ("SET", "Kept", b"\0\xff", "NX", "EX", 1000), "EXPIRE Kept 3000", "GET Kept#")[-1]
        self.holdfast.restart()
        call = self.connect()
        self.assertEqual(call.pipeline("SELECT 1", "GET Kept#", "SET Kept w NX"), ["OK", token, None])
        self.assertEqual(call.state("Kept", "gone"), [(b"\0\xff", 3), (None, 0)])
        self.assertEqual(call.pipeline("DEL Kept", "SETNX Kept w", "PEXPIRE short 100"), [1, 1, 1])
        self.assertGreater(int(call("GET Kept#")), int(token))
        with self.subTest("shortened after a restart"):
            self.assertLessEqual(call("PTTL short"), 100)

        for words in (("backup", self.holdfast.data_dir, self.path("backup")),
                      ("restore", self.path("backup"), self.path("data"))):
            self.output(harness.BINARY, *words)
        address = f"127.0.0.1:{harness.free_port()}"
        self.assertGreater(self.server("--resp", address).json("status")["grants_blocked_for_ms"], DAY - LONG)
        self.refused(self.connect(address).lock("new"), "^ERR .*grants are blocked")


if __name__ == "__main__":
    harness.main()
