"""Every interface of the server and the agent shows fencing tokens exactly, up to the largest one.

The tests of the guards, the client libraries, the examples and the console use large tokens themselves."""

import json
import urllib.request

from lib import agents, harness, large_tokens
from lib.kubernetes import Leases, lease, token_of, with_holder
from lib.resp import Resp

READ_TOKEN = "local token = tonumber(redis.call('GET', KEYS[1] .. '#v')) "


class LargeTokens(agents.TestCase):
    def setUp(self):
        super().setUp()
        self.resp = f"127.0.0.1:{harness.free_port()}"
        self.service = self.server("--resp", self.resp, "--audit-log", self.path("audit"))

    def boundaries(self, count=1):
        """Yields each boundary, when it is the last of the next `count` tokens."""
        for token in large_tokens.BOUNDARIES:
            large_tokens.raise_floor(self, self.service, token - count)
            yield token

    def connect(self):
        connection = Resp(self.resp)
        self.addCleanup(connection.close)
        return connection

    def get(self, target):
        with urllib.request.urlopen(f"http://{self.service.address}{target}", timeout=harness.DEADLINE) as response:
            return response.read().decode()

    def assert_prints(self, token, *words):
        answer = self.service.run(*words)
        self.assertEqual(answer.code, 0, answer)
        self.assertRegex(answer.out, rf"\b{token}\b")

    def test_the_command_line_the_metrics_and_the_audit_log(self):
        for token in self.boundaries(2):
            self.assert_prints(f"{token - 1} {token - 1}@job", "lock", "job", "--", "sh", "-c",
                               "echo $HOLDFAST_FENCING_TOKEN $HOLDFAST_FENCE")
            self.assert_prints(token, "acquire", "job")
            for words in ("describe", "job"), ("list",), ("status",):
                self.assert_prints(token, *words)
                self.assert_prints(f'(?<="){token}(?=")', *words, "-o", "json")
            self.assertEqual(self.service.json("check-token", "job", str(token))["verdict"], "CURRENT")
            self.assertNotEqual(self.service.run("check-token", "job", str(token - 1)).code, 0)
            self.assertEqual(json.loads(self.get("/v1/status"))["fencing_token"], str(token))
            self.assertEqual([float(line.split()[1]) for line in self.get("/metrics").splitlines()
                              if line.startswith("holdfast_fencing_token ")], [token])
            self.service.json("break", "job", "--token", str(token), "--now", "--unsafe", "--reason", "test")
            harness.wait_audit(self.path("audit"), lambda line, text=str(token): line.get("token") == text,
                               f"the token {token}")

    def test_redis_locks_and_their_scripts(self):
        for token in self.boundaries():
            redis, key = self.connect(), f"job/{token}"
            self.assertEqual(redis.call("SET", key, "v", "NX", "EX", 100), "OK")
            text = redis.call("GET", key + "#v")
            self.assertEqual(int(text), token)
            self.assertEqual(redis.outcome("HOLDFAST.CHECK", key, token)["verdict"], "CURRENT")
            # Redis has only doubles, and its tostring gives 1e+14. A division makes a double here too.
            reply = redis.call("EVAL", READ_TOKEN + "return {token, token / 1, tostring(token), token .. '', "
                               "string.format('%d', token / 1)}", 1, key)
            self.assertEqual(reply, [token, token, text, text, text])

    def test_redis_counters(self):
        for token in self.boundaries(3):
            redis = self.connect()
            self.assertEqual(redis.call("INCR", "counter"), token - 2)
            script = "redis.call('SET', KEYS[1], 'v', 'NX', 'EX', 100) return {}(redis.call('INCR', KEYS[2]))"
            self.assertEqual(redis.call("EVAL", script.format("tonumber"), 2, f"a/{token}", "counter"), token - 1)
            self.assertEqual(int(redis.call("EVAL", script.format("tostring"), 2, f"b/{token}", "counter")), token)

    def test_kubernetes_leases(self):
        leases = Leases(self.service.address)
        for token in self.boundaries(2):
            first = leases.create(lease(f"db-{token}", "a"))
            released = leases.update(with_holder(first, "", leaseDurationSeconds=1))
            second = leases.update(with_holder(released, "b", leaseDurationSeconds=300, leaseTransitions=1))
            self.assertEqual((token_of(first), token_of(second)), (token - 1, token))
            self.assertEqual(second["spec"]["leaseTransitions"], 1)  # This field has only 32 bits.

    def test_an_agent(self):
        agent = self.agent(self.service.address)
        for token in self.boundaries(2):
            for expected in token - 1, token:
                answer = agent.run("lock", "job", "--wait", "30s", "--", "printenv", "HOLDFAST_FENCE")
                self.assertEqual(answer.out, f"{expected}@job\n", answer)


if __name__ == "__main__":
    harness.main()
