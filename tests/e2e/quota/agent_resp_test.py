"""Tests HOLDFAST.ALLOW and CL.THROTTLE in every mode, at agents and at servers, with redis-cli and with pipelining
clients."""

import contextlib
import shutil
import signal
import socket
import subprocess
import time
import unittest
from collections.abc import Callable
from typing import Any

from lib import agents, cluster, harness
from lib.resp import Resp, command
from quota.agent_test import Agent, AgentTest, Peer

Value = Any  # a RESP value: int, str, None or a list; an error is a str that begins with "-"


class Redis(Resp):
    """Returns an error as a text that begins with "-", and None at the end of the connection."""

    def value_of(self, kind: str, content: Any) -> Value:
        return "-" + content.decode() if kind == "-" else super().value_of(kind, content)

    def reply(self) -> Value:
        try:
            return super().reply()
        except EOFError:
            return None


class AgentResp(AgentTest):
    def resp(self, *words: str, region: str = "eu") -> tuple[Agent, Redis]:
        self.port = harness.free_port()
        agent = self.agent(region, "--resp", f"127.0.0.1:{self.port}", *words)
        return agent, self.connect()

    def connect(self) -> Redis:
        redis = Redis(f"127.0.0.1:{self.port}")
        self.addCleanup(redis.close)
        return redis

    def limit(self, pool: str) -> dict[str, Any]:
        return self.post("/v1/quota/describe", {"pool": pool}).get("spec", {}).get("limit", {})

    def at_once(self, attempt: Callable[[int], list[Value]]) -> list[Value]:
        """Returns the replies for new keys, none of which is refused. A busy machine may need more than the second for
        which a command waits, so attempt(number) is retried a few times, with other keys each time."""
        answers: list[Value] = []
        for number in range(5):
            answers = attempt(number)
            if all(answer[0] == 0 for answer in answers):
                return answers
        self.fail(f"refused: {answers}")

    def test_a_key_is_limited_from_its_first_command_on(self) -> None:
        _, redis = self.resp("--create-pools", "eu")
        other = self.connect()
        key = ""

        def first(number: int) -> list[Value]:
            nonlocal key
            key = f"user:Ann{number}@example.com"
            redis.send("CL.THROTTLE", key, 4, 1, 100)
            self.assertEqual(other.call("PING"), "PONG", "the others do not wait")
            return [redis.reply()]
        answers = self.at_once(first) + [redis.call("CL.THROTTLE", key, 4, 1, 100) for _ in range(5)]
        self.assertEqual([answer[:3] for answer in answers],
                         [[0, 5, 4], [0, 5, 3], [0, 5, 2], [0, 5, 1], [0, 5, 0], [1, 5, 0]])
        self.assertEqual([answer[3] for answer in answers[:5]], [-1] * 5)
        retry, reset = answers[5][3:]
        self.assertIn(retry, range(90, 102))
        self.assertIn(reset, range(490, 501))
        self.assertEqual(other.call("CL.THROTTLE", key, 4, 1, 100, 0)[:4], [0, 5, 0, -1], "a look")
        self.assertEqual(other.call("CL.THROTTLE", key, 4, 1, 100, 6)[:4], [1, 5, 0, -1], "never")
        pool = "throttle/_" + key.replace("A", "_41").replace("@", "_40")
        self.assertEqual(self.limit(pool), {"rate": "10", "burst": "5000"})

    def test_many_new_keys_in_one_pipeline(self) -> None:
        _, redis = self.resp("--create-pools", "eu", "--first-lease-wait", "20s")

        def attempt(number: int) -> list[Value]:
            for i in range(200):
                redis.send("CL.THROTTLE", f"key:{number}:{i}", 0, 1, 1000)
                redis.send("ECHO", i)
            answers = []
            for i in range(200):
                answers.append(redis.reply())
                self.assertEqual(redis.reply(), str(i))
            return answers
        self.assertEqual(self.at_once(attempt), [[0, 1, 0, -1, 1000]] * 200)

    def test_without_make_pools_it_says_what_to_type(self) -> None:
        _, redis = self.resp()
        refused = redis.call("CL.THROTTLE", "k", 15, 30, 60)
        self.assertTrue(refused.startswith("-NOTFOUND"), refused)
        create = refused.split("`")[1].split()
        self.assertEqual(create[:3], ["holdfast", "quota", "create"], refused)
        self.assertEqual(self.service.run(*create[1:]).code, 0)
        answer = harness.wait_until(lambda: isinstance(got := redis.call("CL.THROTTLE", "k", 15, 30, 60), list) and got,
                                    "the pool")
        self.assertEqual(answer[:4], [0, 16, 15, -1])

    def test_allow(self) -> None:
        self.pool(1, 5)
        _, redis = self.resp()
        harness.wait_until(lambda: redis.call("HOLDFAST.ALLOW", "api")[1], "a first token")
        refused = harness.wait_until(lambda: (got := redis.call("HOLDFAST.ALLOW", "api", 4))[1] == 0 and got, "the end")
        answer = dict(zip(refused[::2], refused[1::2]))
        self.assertEqual((answer["allowed"], answer["reason"]), (0, "EMPTY"), answer)
        self.assertIn(answer["retry_after_ms"], range(1, 4001))
        self.assertIn("(field cost,", redis.call("HOLDFAST.ALLOW", "api", 6))

    def test_without_the_service(self) -> None:
        _, redis = self.resp("--create-pools", "eu")
        harness.wait_until(lambda: redis.call("CL.THROTTLE", "old", 9, 1, 100)[0] == 0, "a lease")
        self.service.kill()
        self.assertEqual(redis.call("CL.THROTTLE", "old", 9, 1, 100)[:3], [0, 10, 8])
        begun = time.monotonic()
        self.assertEqual(redis.call("CL.THROTTLE", "new", 9, 1, 100)[:4], [1, 10, 0, 1])
        self.assertLess(time.monotonic() - begun, 3)
        begun = time.monotonic()
        for _ in range(20):
            self.assertEqual(redis.call("CL.THROTTLE", "new", 9, 1, 100)[0], 1)
        self.assertLess(time.monotonic() - begun, 1, "only the first ones wait")

    def test_bounds(self) -> None:
        _, redis = self.resp()
        redis.socket.sendall(b"x" * 5000)
        self.assertIn("too big inline request", redis.reply())
        self.assertIsNone(redis.reply())
        redis = self.connect()
        redis.socket.sendall(b"*2\r\n$14\r\nHOLDFAST.ALLOW\r\n$65536\r\n" + b"x" * 65536)
        self.assertIn("Protocol error", redis.reply())

    def test_redis_cli(self) -> None:
        if shutil.which("redis-cli") is None:
            raise unittest.SkipTest("there is no redis-cli")
        self.resp("--create-pools", "eu,us")

        def cli(*words: str) -> list[str]:
            done = subprocess.run(["redis-cli", "-p", str(self.port), *words], text=True, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, timeout=harness.DEADLINE, check=True)
            return done.stdout.split()
        answers = self.at_once(lambda number: [list(map(int, cli("CL.THROTTLE", f"user{number}", "15", "30", "60")))])
        self.assertEqual(answers, [[0, 16, 15, -1, 2]])
        self.assertEqual(cli("-3", "HOLDFAST.ALLOW", "throttle/user0", "0")[:2], ["allowed", "1"])

    def test_options_that_do_not_go_together(self) -> None:
        words = ("agent", "--region", "eu", "--endpoints", self.service.address, "--http", "127.0.0.1:0", "-o", "json")
        for more, field in ((("--create-pools", "eu"), "create-pools"), (("--resp", "nowhere"), "resp"),
                            (("--resp", "127.0.0.1:0", "--create-pools", "us"), "create-pools")):
            self.assert_error(harness.run(*words, *more), 64, field=field)


class Modes(agents.TestCase):
    def start_server(self, *words: str) -> Redis:
        self.address, self.http = (f"127.0.0.1:{harness.free_port()}" for _ in range(2))
        self.service = self.server("--resp", self.address, "--http", self.http, *words)
        return self.connect(self.address)

    def start_agent(self, *words: str) -> Redis:
        """Starts an agent whose RESP listener serves only quota."""
        self.address = f"127.0.0.1:{harness.free_port()}"
        self.daemon = harness.Daemon(self.path("agent.log"))
        self.daemon.launch([harness.BINARY, "agent", "--endpoints", self.service.address, "--resp", self.address,
                            "--http", f"127.0.0.1:{harness.free_port()}", *words], "agent is ready")
        self.addCleanup(self.end, self.daemon)
        return self.connect(self.address)

    def start_agent_with_sessions(self) -> agents.Agent:
        return self.agent(self.service.address, "--throttle", "central", "--http", f"127.0.0.1:{harness.free_port()}")

    def connect(self, address: str) -> Redis:
        redis = Redis(address)
        self.addCleanup(redis.close)
        return redis

    def central_pool(self, pool: str, **spec: Any) -> None:
        """Creates a per-key pool with a burst of 5, which gains one token an hour."""
        peer = Peer(self.http)
        self.addCleanup(peer.close)
        reply = peer.post("/v1/quota/central/set", {"pool": pool, "spec": {
            "tokens": 1000, "period_seconds": 3600, "burst": 5000, "per_key": True, **spec}})
        self.assertTrue(reply.json.get("accepted"), reply)

    @staticmethod
    def pipeline(redis: Redis, *commands: tuple[object, ...]) -> list[Value]:
        redis.raw(b"".join(command(*words) for words in commands))
        return [redis.reply() for _ in commands]

    def lengthen_timeouts(self, redis: Redis) -> None:
        """Defines the pools of check_throttle with a long timeout. By default an agent refuses a take after half a
        second, and a server with sanitizers needs that long for the pipeline."""
        for burst, count, period in ((2, 1, 1000), (15, 30, 60)):
            self.central_pool(f"auto/throttle/{burst}-{count}-{period}", tokens=count * 1000, period_seconds=period,
                              burst=(burst + 1) * 1000, timeout="30s")
            self.wait_for_response(redis, burst, count, period)

    @staticmethod
    def wait_for_response(redis: Redis, *numbers: int) -> None:
        """Reads a bucket until the server has responded to the agent in time."""
        harness.wait_until(lambda: redis.call("CL.THROTTLE", "unused", *numbers, 0)[0] == 0, "a response of the server")

    def check_throttle(self, redis: Redis) -> None:
        """Checks the replies of redis-cell, in one pipeline."""
        keys = ["Ann@example.com", "", b"\xff\x00\r\n", "k" * 300]
        steps = [(4, [1, 3, 3, -1, 0]), (0, [0, 3, 3, -1, 0]), (1, [0, 3, 2, -1, 1000]), (3, [1, 3, 2, 1000, 1000]),
                 (2, [0, 3, 0, -1, 3000]), (1, [1, 3, 0, 1000, 3000]), (0, [0, 3, 0, -1, 3000])]
        replies = self.pipeline(redis, *[("CL.THROTTLE", key, 2, 1, 1000, quantity)
                                         for quantity, _ in steps for key in keys])
        for reply, expected in zip(replies, [expected for _, expected in steps for _ in keys]):
            self.assertEqual(reply[:3], expected[:3], replies)
            for seconds, most in zip(reply[3:], expected[3:]):
                self.assertIn(seconds, range(most - 30, most + 1) if most > 0 else [most], replies)
        self.assertEqual(self.pipeline(redis, *[("CL.THROTTLE", i, 15, 30, 60) for i in range(2000)]),
                         [[0, 16, 15, -1, 2]] * 2000)
        self.assertIn("(field count,", redis.call("CL.THROTTLE", "k", 15, 0, 60))
        self.assertEqual(redis.call("COMMAND", "INFO", "cl.throttle")[0][:2], ["cl.throttle", -5])
        if shutil.which("redis-cli") is None:
            raise unittest.SkipTest("there is no redis-cli")
        where = ["-s", self.address[5:]] if self.address.startswith("unix:") else ["-p", self.address.split(":")[1]]
        done = subprocess.run(["redis-cli", *where, "CL.THROTTLE", "user123", "15", "30", "60"], text=True,
                              stdout=subprocess.PIPE, timeout=harness.DEADLINE, check=True)
        self.assertEqual(done.stdout.split(), ["0", "16", "15", "-1", "2"])

    def check_allow(self, redis: Redis) -> None:
        self.central_pool("api", allow_refund=True, timeout="20s")

        def allow(*words: object) -> dict[str, Any]:
            return redis.outcome("HOLDFAST.ALLOW", "api", *words, "KEY", "ann")
        self.assertEqual(allow(), {"allowed": 1, "left": 4, "mode": "central", "limit": 5, "reset_after_ms": 3600000})
        self.assertEqual(allow(4, "ACTION", "check")["left"], 4)
        self.assertEqual(allow(6, "ACTION", "charge")["debt"], 2)
        self.assertEqual(allow(3, "ACTION", "refund")["left"], 1)
        self.assertEqual(allow("ACTION", "reset")["left"], 5)
        self.assertEqual(allow(4.5)["left"], 0)
        refused = allow()
        self.assertEqual((refused["allowed"], refused["reason"]), (0, "EMPTY"))
        self.assertIn(refused["retry_after_ms"], range(1_700_000, 1_800_001))
        self.assertIn("(field key,", redis.call("HOLDFAST.ALLOW", "api"))
        self.assertIn("(field cost,", redis.call("HOLDFAST.ALLOW", "api", 6, "KEY", "bob"))
        self.assertEqual(redis.outcome("HOLDFAST.ALLOW", "api", "KEY", "bob")["left"], 4)

    def check_turns_and_plans(self, redis: Redis) -> None:
        pool = "auto/throttle/4-1-3600"
        self.central_pool(pool, timeout="20s")
        self.central_pool("turns", timeout="20s")
        self.central_pool("era", window="FIXED", period_seconds=10**9, tokens=9000, burst=0, allow_refund=True,
                          timeout="20s")

        replies = [redis.outcome("HOLDFAST.ALLOW", "turns", cost, "KEY", "ann", "WAIT", 5_400_000)
                   for cost in ("5e0", 1, 1)]
        self.assertEqual([(reply["allowed"], "wait_ms" in reply) for reply in replies],
                         [(1, False), (1, True), (0, False)], replies)
        self.assertAlmostEqual(replies[1]["wait_ms"], 3_600_000, delta=60_000)

        window = redis.outcome("HOLDFAST.ALLOW", "era", 4, "KEY", "ann")["window"]
        self.assertEqual([redis.outcome("HOLDFAST.ALLOW", "era", "KEY", "ann", "ACTION", "refund", "WINDOW", start)
                          ["left"] for start in (0, window)], [5, 6])

        with contextlib.closing(Peer(self.http)) as peer:
            reply = peer.post("/v1/quota/central/set-plans", {"pool": pool, "changes": [
                {"key": "pro", "plan": {"tokens": 1000, "period_seconds": 60, "burst": 50_000}},
                {"key": "closed", "plan": {"tokens": 0, "period_seconds": 60}}]})
        self.assertTrue(reply.json.get("accepted"), reply)
        self.wait_for_response(redis, 4, 1, 3600)
        self.assertEqual(redis.call("CL.THROTTLE", "pro", 4, 1, 3600), [0, 50, 49, -1, 60])
        self.assertEqual(redis.call("CL.THROTTLE", "pro", 4, 1, 3600, 20)[:3], [0, 50, 29])
        self.assertEqual(redis.call("CL.THROTTLE", "closed", 4, 1, 3600), [1, 0, 0, -1, 0])
        closed = redis.outcome("HOLDFAST.ALLOW", pool, "1e-7", "KEY", "closed")
        self.assertEqual((closed["reason"], closed["limit"]), ("EMPTY", 0))

    def test_turns_and_plans_at_a_server(self) -> None:
        self.check_turns_and_plans(self.start_server())

    def test_turns_and_plans_at_an_agent(self) -> None:
        self.start_server()
        self.check_turns_and_plans(self.start_agent("--throttle", "central", "--first-lease-wait", "20s"))

    def test_at_a_server(self) -> None:
        redis = self.start_server()
        self.assertIn("NOTFOUND there is no central pool api", redis.call("HOLDFAST.ALLOW", "api"))
        self.check_throttle(redis)
        self.assertIn("NOTFOUND there is no central pool api", redis.call("HOLDFAST.ALLOW", "api"))
        self.check_allow(redis)
        self.assertTrue(redis.call("HOLDFAST.ALLOW", "api", "KEY", "k", "NAMESPACE", "none").startswith("-NOTFOUND"))

    def test_takes_that_wait_for_a_later_turn_need_no_further_input(self) -> None:
        # These commands are invalid, so no reply of the engine starts the next turn either.
        replies = self.pipeline(self.start_server(), *[("CL.THROTTLE",)] * 20_000, ("PING",))
        self.assertEqual(replies.pop(), "PONG")
        self.assertEqual({reply[:4] for reply in replies}, {"-ERR"})

    def test_each_database_has_its_own_buckets_which_survive_a_crash(self) -> None:
        throttle = ("CL.THROTTLE", "k", 9, 1, 1000)
        commands = [throttle, ("SELECT", 3), throttle, throttle, ("SET", "a", "b", "NX", "PX", 100), ("SELECT", 0)]
        replies = self.pipeline(self.start_server(), *commands)
        self.assertEqual([replies[i][2] for i in (0, 2, 3)], [9, 9, 8], replies)
        self.service.kill()
        self.service.start()
        replies = self.pipeline(self.connect(self.address), *commands)
        self.assertEqual([replies[i][2] for i in (0, 2, 3)], [8, 7, 6], replies)

    def test_a_new_key_is_refused_at_the_key_limit(self) -> None:
        redis = self.start_server()
        self.central_pool("auto/throttle/4-1-3600", max_keys=1)
        replies = self.pipeline(redis, *[("CL.THROTTLE", key, 4, 1, 3600) for key in "aba"])
        self.assertEqual([reply[:3] for reply in replies], [[0, 5, 4], [1, 5, 0], [0, 5, 3]])
        self.assertGreater(replies[1][3], 3500, "there is no room before the first key is full again")

    def test_a_server_checks_rights(self) -> None:
        token = "resp-secret-of-16-bytes"
        redis = self.start_server("--config", self.write("config.toml", f"""
            [[identity]]
            name = "svc"
            token_file = "{self.write("token", token)}"
            namespaces = ["default"]
            allow = [{{ prefix = "auto/throttle/15-", verbs = "lock" }}]"""))
        replies = self.pipeline(redis, ("CL.THROTTLE", "k", 15, 30, 60), ("HOLDFAST.ALLOW", "api"), ("AUTH", token),
                                ("CL.THROTTLE", "k", 16, 30, 60), ("HOLDFAST.ALLOW", "api"),
                                ("SELECT", 1), ("CL.THROTTLE", "k", 15, 30, 60), ("SELECT", 0))
        self.assertEqual([reply.split()[0] for reply in replies],
                         ["-NOAUTH", "-NOAUTH", "OK", "-NOPERM", "-NOPERM", "OK", "-NOPERM", "OK"])
        self.assertEqual(redis.call("CL.THROTTLE", "k", 15, 30, 60), [0, 16, 15, -1, 2])

    def test_the_nodes_of_a_new_cluster_share_a_bucket(self) -> None:
        nodes = cluster.Cluster(size=2)
        self.addCleanup(nodes.close)
        one, two = (self.connect(node.resp) for node in nodes.nodes)
        self.assertEqual([redis.call("CL.THROTTLE", "k", 9, 1, 1000)[2] for redis in (one, two, one)], [9, 8, 7])

    def test_central_at_an_agent(self) -> None:
        server = self.start_server()
        redis = self.start_agent("--throttle", "central")
        self.lengthen_timeouts(redis)
        self.check_throttle(redis)
        self.assertEqual(server.call("CL.THROTTLE", "", 2, 1, 1000)[:3], [1, 3, 0], "the server has the same buckets")
        self.check_allow(redis)
        unknown = redis.outcome("HOLDFAST.ALLOW", "none")
        self.assertEqual((unknown["allowed"], unknown["reason"], unknown["cause"]), (0, "NO_LEASE", "NO_POOL"))
        redis.send("CL.THROTTLE", "last", 15, 30, 60)
        redis.socket.shutdown(socket.SHUT_WR)
        self.assertEqual([redis.reply(), redis.reply()], [[0, 16, 15, -1, 2], None])

    def test_central_at_an_agent_with_sessions(self) -> None:
        self.start_server()
        self.address = self.start_agent_with_sessions().address
        redis = self.connect(self.address)
        self.lengthen_timeouts(redis)
        self.check_throttle(redis)
        self.check_allow(redis)

    def test_local_needs_no_service(self) -> None:
        self.start_server()
        self.service.kill()
        self.check_throttle(self.start_agent("--throttle", "local"))

    def test_commands_wait_together_for_a_stalled_service(self) -> None:
        self.start_server()
        shared = self.start_agent_with_sessions()
        clients = [self.start_agent("--throttle", "central"), self.connect(shared.address)]
        for redis in clients:
            self.wait_for_response(redis, 15, 30, 60)
        harness.pause(self.service.process)
        self.addCleanup(self.service.process.send_signal, signal.SIGCONT)
        for address in (self.address, shared.address):
            gone = Redis(address)
            gone.send("CL.THROTTLE", "gone", 15, 30, 60)
            gone.close()
        begun = time.monotonic()
        for i in range(40):
            for redis in clients:
                redis.send("CL.THROTTLE", i, 15, 30, 60)
        for redis in clients:
            self.assertEqual([redis.reply()[:3] for _ in range(40)], [[1, 16, 0]] * 40)
        self.assertLess(time.monotonic() - begun, 10, "one after the other, they would take 20 s")
        for redis, daemon in zip(clients, (self.daemon, shared)):
            redis.raw(command("PING") + command("CL.THROTTLE", "k", 15, 30, 60))
            self.assertEqual(redis.reply(), "PONG")
            daemon.process.send_signal(signal.SIGTERM)
            self.assertEqual(redis.reply()[0], 1, "a stop answers the commands that wait")
        self.service.process.send_signal(signal.SIGCONT)
        self.assertEqual([daemon.process.wait(harness.DEADLINE) for daemon in (self.daemon, shared)], [0, 0])

    def test_an_administrators_pool_decides_an_outage_even_after_a_restart(self) -> None:
        self.start_server()
        self.service.json("quota", "create", "auto/throttle/0-1-60", "--per-key", "--rate", "1/min",
                          "--on-unavailable", "allow")
        words = ("--throttle", "central", "--data-dir", self.path("state"))
        redis = self.start_agent(*words)
        for period in (60, 3600):
            self.wait_for_response(redis, 0, 1, period)
        self.service.kill()
        commands = [("CL.THROTTLE", "k", 0, 1, period) for period in (60, 60, 3600)]
        self.assertEqual([reply[0] for reply in self.pipeline(redis, *commands)], [0, 0, 1])
        self.assertEqual(self.daemon.stop(), 0)
        self.assertEqual([reply[0] for reply in self.pipeline(self.start_agent(*words), *commands)], [0, 0, 1])

    def test_create_pools_at_a_new_server(self) -> None:
        self.start_server()
        redis = self.start_agent("--region", "eu", "--create-pools", "eu", "--first-lease-wait", "20s")
        self.assertEqual(redis.call("CL.THROTTLE", "slow", 0, 1, 86400)[:4], [0, 1, 0, -1])
        self.assertGreater(redis.call("CL.THROTTLE", "slow", 0, 1, 86400)[3], 86000)
        self.assertEqual(redis.call("CL.THROTTLE", "read", 15, 30, 60, 0), [0, 16, 16, -1, 0])

    def test_an_agent_without_quota_says_so(self) -> None:
        self.start_server()
        redis = self.connect(self.agent(self.service.address).address)
        for reply in self.pipeline(redis, ("CL.THROTTLE", "k", 15, 30, 60), ("HOLDFAST.ALLOW", "api")):
            self.assertIn("-UNSUPPORTED this agent does not serve quota", reply)


if __name__ == "__main__":
    harness.main()
