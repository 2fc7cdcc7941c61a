"""Tests `holdfast agent --resp` with redis-cli and with pipelining clients: HOLDFAST.ALLOW, and CL.THROTTLE as in the
redis-cell module."""

import shutil
import subprocess
import time
import unittest
from collections.abc import Callable
from typing import Any

from lib import harness
from lib.resp import Resp
from quota.agent_test import Agent, AgentTest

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
        _, redis = self.resp("--make-pools", "eu")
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
        _, redis = self.resp("--make-pools", "eu")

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
        _, redis = self.resp("--make-pools", "eu")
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
        self.resp("--make-pools", "eu,us")

        def cli(*words: str) -> list[str]:
            done = subprocess.run(["redis-cli", "-p", str(self.port), *words], text=True, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, timeout=harness.DEADLINE, check=True)
            return done.stdout.split()
        answers = self.at_once(lambda number: [list(map(int, cli("CL.THROTTLE", f"user{number}", "15", "30", "60")))])
        self.assertEqual(answers, [[0, 16, 15, -1, 2]])
        self.assertEqual(cli("-3", "HOLDFAST.ALLOW", "throttle/user0", "0")[:2], ["allowed", "1"])

    def test_options_that_do_not_go_together(self) -> None:
        words = ("agent", "--region", "eu", "--endpoints", self.service.address, "--http", "127.0.0.1:0", "-o", "json")
        for more, field in ((("--make-pools", "eu"), "make-pools"), (("--resp", "nowhere"), "resp"),
                            (("--resp", "127.0.0.1:0", "--make-pools", "us"), "make-pools")):
            self.assert_error(harness.run(*words, *more), 64, field=field)


if __name__ == "__main__":
    harness.main()
