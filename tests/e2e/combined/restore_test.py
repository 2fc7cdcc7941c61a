"""Tests a restore while clients and agents keep running. Nothing that they still believe may contradict the restored
state. The simulator's mixed runs do the same for clusters and regions."""

import http.client
import json
import subprocess

from lib import ageing
from lib import agents
from lib import harness
from lib.resp import Resp


class Case(agents.TestCase):
    def serve(self, *words, ttl_max="4s"):
        self.service = self.server("--set", "failover_grace=0s", "--audit-log", self.path("audit"),
                                   *ageing.SETTINGS, *words)
        self.admin("namespace", "set", "default", "--ttl-max", ttl_max, "--ttl-default", ttl_max, "--lock-delay", "0s")
        self.facts = ageing.age(self.service, redis=False)

    def admin(self, *words, code=0):
        return self.service.json(*words, code=code)

    def block_of(self, namespace):
        (block,) = (each for each in self.admin("namespace", "blocks")["blocks"] if each["namespace"] == namespace)
        return block

    def backup(self):
        self.assertEqual(harness.run("backup", self.service.data_dir, self.path("backup")).code, 0)

    def restore(self):
        """Restores the backup and restarts the server from it, at the same address."""
        self.service.stop()
        self.service.data_dir = self.path("restored")
        answer = harness.run("restore", self.path("backup"), self.service.data_dir)
        self.assertEqual(answer.code, 0, answer)
        self.service.start()
        self.facts.check(self.service, recovered=True)


class Sessions(Case):
    def test_a_keepalive_does_not_stand_for_a_lock_that_the_backup_lacks(self):
        self.serve(ttl_max="1m")
        session = self.admin("session", "open")["session_id"]
        self.admin("acquire", "in-the-backup", "--session", session)
        self.backup()
        self.admin("acquire", "lost", "--session", session)
        self.restore()
        kept = self.admin("session", "keepalive", session, code=76)
        self.assertEqual((kept["alive"], kept["cause"]), (False, "SESSION_EXPIRED"))
        self.assertEqual(self.admin("describe", "in-the-backup")["state"], "TAKEN")

    def test_an_agent_stops_a_command_whose_lock_the_backup_lacks(self):
        self.serve(ttl_max="9s")
        agent = self.agent(self.service.address)
        agent.json("acquire", "opens-the-session", "--ttl", "1s")
        self.backup()
        holder = self.behind(agent, "lock", "job", "--ttl", "6s", "--",
                             "sh", "-c", "echo running; exec tail -f /dev/null")
        holder.wait_line(lambda line: line == "running", "the command")
        self.restore()
        harness.wait_until(lambda: self.service.run("acquire", "job").code == 0, "the block is over")
        self.assertIsNotNone(holder.process.poll(), "the first holder still runs")


class Quota(Case):
    def allowed(self, address):
        connection = http.client.HTTPConnection(address, timeout=harness.DEADLINE)
        try:
            connection.request("POST", "/v1/allow", '{"pool":"api"}', {"Content-Type": "application/json"})
            return connection.getresponse().status == 200
        except OSError:
            return False
        finally:
            connection.close()

    def leased(self):
        return sum(lease["rate_milli"] for lease in self.admin("quota", "get", "api")["leases"])

    def test_an_agent_gives_up_its_lease_and_gets_another_after_the_block(self):
        self.serve(ttl_max="1m")
        self.admin("quota", "create", "api", "--rate", "20/s", "--burst", "10", "--regions", "eu")
        address = f"127.0.0.1:{harness.free_port()}"
        with open(self.path("agent.log"), "wb") as log:
            agent = subprocess.Popen(
                [harness.BINARY, "agent", "--region", "eu", "--http", address, "--endpoints", self.service.address],
                env=harness.clean_environment(), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.addCleanup(agent.wait)
        self.addCleanup(agent.kill)
        harness.wait_until(lambda: self.allowed(address) and self.leased() > 0, "a lease")
        self.backup()
        self.restore()
        harness.wait_until(lambda: self.leased() == 0, "the agent has started again")
        harness.wait_until(lambda: self.allowed(address), "a new lease")
        block = self.block_of("default")
        self.assertEqual(block["quota_ms"], 0)
        self.assertGreater(block["locks_ms"], 0)


class Blocks(Case):
    def test_each_namespace_has_its_own_block_and_an_admin_can_lift_it(self):
        self.serve(ttl_max="1s")
        self.admin("namespace", "create", "slow", "--ttl-max", "1h")
        self.assert_error(self.service.run("namespace", "unblock", "slow", "--reason", "early", "-o", "json"), 64,
                          contains="no block")
        self.backup()
        lost = int(self.admin("acquire", "lost")["fencing_token"])
        self.restore()
        harness.wait_until(lambda: self.service.run("acquire", "a").code == 0, "the short block is over")
        self.assertEqual(self.admin("acquire", "a", "-n", "slow", code=75)["outcome"], "GRANTS_BLOCKED")
        blocks = {block["namespace"]: block["locks_ms"] for block in self.admin("namespace", "blocks")["blocks"]}
        self.assertGreater(blocks["slow"], 3_500_000)

        for words in (("slow",), ("--reason", "no name"), ("slow", "--all", "--reason", "both"),
                      ("none", "--reason", "unknown")):
            self.assertEqual(self.service.run("namespace", "unblock", *words).code, 64, words)
        self.service.restart()
        self.assertTrue(self.admin("namespace", "unblock", "slow", "--reason", "all workers are stopped")["lifted"])
        self.assertGreater(int(self.admin("acquire", "a", "-n", "slow")["fencing_token"]), lost)
        (line,) = harness.wait_audit(self.path("audit"), lambda line: line.get("outcome") == "LIFTED", "the lift")
        self.assertEqual((line["verb"], line["namespace"], line["principal"], line["reason"]),
                         ("LIFT_BLOCK", "slow", "anonymous", "all workers are stopped"), json.dumps(line))

        self.admin("namespace", "create", "new")
        self.assertEqual(self.admin("acquire", "a", "-n", "new", code=75)["outcome"], "GRANTS_BLOCKED")
        self.admin("namespace", "unblock", "--all", "--reason", "nobody is left")
        self.admin("acquire", "a", "-n", "new")

    def test_the_block_can_cover_a_redis_lock_that_only_the_policy_knows(self):
        resp, week = f"127.0.0.1:{harness.free_port()}", 7 * 86_400_000
        self.serve("--resp", resp, ttl_max="1s")
        self.admin("namespace", "create", "native", "--ttl-max", "1s", "--ttl-default", "1s", "--lock-delay", "0s")
        self.backup()
        self.service.stop()

        def tool(*words):
            answer = harness.run(*words, "-o", "json")
            self.assertEqual(answer.code, 0, answer)
            return answer.json

        restore = ("restore", self.path("backup"))
        for result in (tool(*restore, self.path("plain")), tool("recover", self.path("plain"))):
            self.assertIn("--block-for-policy", result["warning"])
            # A new namespace gets the longest block, which is that of the aged one.
            self.assertEqual(result["short_blocks"], [{"namespace": name, "covered_ms": covered, "allowed_ms": week}
                                                      for name, covered in (("default", 1000), ("*", 86_410_000))])
        for result in (tool("recover", self.path("plain"), "--block-for-policy"),
                       tool(*restore, self.path("long"), "--block", "7d"),
                       tool(*restore, self.path("restored"), "--block-for-policy"),
                       tool("recover", self.path("restored"))):
            self.assertEqual((result["short_blocks"], result.get("warning")), ([], None))

        self.service.data_dir = self.path("restored")
        self.service.start()
        harness.wait_until(lambda: self.service.run("acquire", "a", "-n", "native").code == 0, "its block is over")
        client = Resp(resp)
        self.addCleanup(client.close)
        self.assertIn("GRANTS_BLOCKED", str(client.call("SET", "import", "second", "NX", "EX", 3600)))
        self.assertGreater(self.block_of("default")["locks_ms"], week - 600_000)
        self.service.stop()
        self.assertIn("warning", tool("recover", self.service.data_dir), "the option counts for one recovery")


if __name__ == "__main__":
    harness.main()
