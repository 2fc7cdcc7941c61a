"""Tests `holdfast lock --once-per` and `--once`: alone, and with a restore, a cluster, an agent and regions."""

import json
import os
import pathlib
import re
import signal
import subprocess

import yaml

from lib import ageing
from lib import agents
from lib import harness
from lib.cluster import Cluster, Etcd
from lib.resp import Resp

ONCE = ("--once", "v1", "--remember", "7d")
# No test sees the end of such a period.
PER_YEAR = ("--once-per", "366d")
MONTHLY = ("--once-per", "month", "--time-zone", "Asia/Kolkata")


def address():
    return f"127.0.0.1:{harness.free_port()}"


class Case(agents.TestCase):
    def job(self, where, *options, script="echo ran"):
        return where.run("lock", "job", *(options or ONCE), "-o", "json", "--", "sh", "-c", script)

    def assert_runs(self, where, *options):
        answer = self.job(where, *options)
        self.assertEqual((answer.code, answer.out), (0, "ran\n"), answer)

    def assert_done(self, where, *options):
        answer = self.job(where, *options)
        self.assertEqual((answer.code, answer.out), (0, ""), answer)
        report = json.loads(answer.err)
        self.assertEqual(report["outcome"], "ALREADY_DONE")
        return report

    def start(self, endpoints, name, *options):
        """Starts a job that runs until `finish` gives it its exit code."""
        os.mkfifo(self.path(name))
        job = harness.Background(["lock", "job", *(options or ONCE), "--endpoints", endpoints, "--owner", name, "--",
                                  "sh", "-c", 'echo "running $HOLDFAST_RUN_KEY"; exit $(cat "$0")', self.path(name)])
        self.addCleanup(job.close)
        return job

    def wait_running(self, job):
        return job.wait_line(lambda line: line.startswith("running"), "the job runs")

    def finish(self, name, code=0):
        with open(self.path(name), "w", encoding="ascii") as pipe:
            pipe.write(str(code))

    def wait_queue(self, where, length):
        harness.wait_until(lambda: where.json("describe", "job")["queue_length"] == length, f"{length} jobs wait")


class OneServer(Case):
    def test_a_run_counts_only_when_it_has_succeeded(self):
        server = self.server("--audit-log", self.path("audit"))
        failed = self.job(server, script="exit 3")
        self.assertEqual((failed.code, failed.err), (3, ""))
        self.assert_runs(server, *ONCE, "--owner", "ann")
        server.restart()
        report = self.assert_done(server)
        self.assertEqual((report["key"], report["owner"], report["fencing_token"]), ("v1", "ann", "2"))
        self.assertRegex(server.run("lock", "job", *ONCE, "--", "false").err,
                         r"job is already done for v1: it succeeded at \S+Z on ann")
        self.assert_runs(server, "--once", "v2", "--remember", "7d")
        self.assertEqual(server.json("describe", "job")["state"], "FREE")
        harness.wait_audit(self.path("audit"), lambda line: line.get("outcome") == "RECORDED", "a record is audited")

    def test_the_others_wait_and_take_over(self):
        server = self.server()
        server.json("namespace", "set", "default", "--lock-delay", "0s", "--wait-max", "20s")
        jobs = {}
        for position, name in enumerate(("fails", "dies", "succeeds", "waits", "leaves")):
            jobs[name] = self.start(server.address, name, *PER_YEAR, "--ttl", "4s" if name == "dies" else "1m")
            self.assertRegex(self.wait_running(jobs["fails"]), r"^running 20\d\d-.*Z/PT31622400S$")
            self.wait_queue(server, position)
        self.assertEqual(self.job(server, *PER_YEAR, "--wait", "0s").code, 75)
        jobs["leaves"].send(signal.SIGTERM)
        self.assertEqual(jobs["leaves"].wait().code, 128 + signal.SIGTERM)

        self.finish("fails", 3)
        self.assertEqual(jobs["fails"].wait().code, 3)
        self.wait_running(jobs["dies"])
        jobs["dies"].send(signal.SIGKILL)
        self.wait_running(jobs["succeeds"])
        self.finish("succeeds")
        self.assertEqual(jobs["succeeds"].wait().code, 0)
        last = jobs["waits"].wait()
        self.assertEqual((last.code, last.out), (0, ""))
        self.assertIn("on succeeds", last.err)

    def test_a_success_without_a_record_is_reported(self):
        server = self.server()
        job = self.start(server.address, "broken", *ONCE, "--ttl", "5m")
        self.wait_running(job)
        server.json("break", "job", "--now", "--unsafe", "--reason", "test")
        self.finish("broken")
        answer = job.wait()
        self.assertEqual(answer.code, 74)
        self.assertIn("may run again", answer.err)
        self.assert_runs(server)

    def test_a_job_that_was_told_to_end_does_not_count(self):
        server = self.server()
        job = self.background(server, "lock", "job", *ONCE, "--", "sh", "-c",
                              "trap 'exit 0' TERM; (echo running; exec sleep 60) & wait")
        self.wait_running(job)
        job.send(signal.SIGTERM)
        self.assertEqual(job.wait().code, 74)
        self.assert_runs(server)

    def test_a_job_whose_processes_were_stopped_does_not_count(self):
        server = self.server()
        answer = self.job(server, *ONCE, "--stop-time", "50ms", script="sleep 60 &")
        self.assertEqual((answer.code, json.loads(answer.err.splitlines()[-1])["outcome"]), (74, "NOT_RECORDED"))
        # A process that ends by itself within the stop time is a part of the success.
        self.assertEqual(self.job(server, *ONCE, "--ttl", "5m", "--stop-time", "1m", script="(echo ran) &").code, 0)
        self.assert_done(server)

    def test_callers_behind_a_slow_job_leave_and_say_that_they_missed_their_run(self):
        server = self.server()
        slow = self.start(server.address, "slow", *ONCE, "--ttl", "5m")
        self.wait_running(slow)
        for options in ((), ("--wait", "1m"), ("--conflict-exit-code", "0")):
            answer = self.job(server, "--once-per", "1s", *options)
            self.assertEqual((answer.code, answer.out, json.loads(answer.err)["outcome"]), (75, "", "RUN_MISSED"))
        self.assertEqual(server.json("describe", "job")["queue_length"], 0)
        self.assertEqual(json.loads(self.job(server, *PER_YEAR, "--wait", "100ms").err)["outcome"], "WAIT_TIMEOUT")

    def test_the_default_wait_lasts_through_an_outage_until_the_run_is_missed(self):
        server = self.server()
        server.kill()
        job = self.start(server.address, "late", *PER_YEAR, "--timeout", "300ms")
        answer = self.job(server, "--once-per", "2s", "--timeout", "300ms")
        self.assertEqual((answer.code, json.loads(answer.err.splitlines()[-1])["outcome"]), (75, "RUN_MISSED"))
        self.assertEqual(self.job(server, *ONCE, "--timeout", "300ms", "--wait", "0s").code, 69)
        server.start()
        self.wait_running(job)
        self.finish("late")
        self.assertEqual(job.wait().code, 0)

    def test_an_operator_sees_a_success_and_forgets_it(self):
        server = self.server("--audit-log", self.path("audit"))
        self.assert_runs(server)
        self.assertIn("no record", server.run("runs", "forget", "job", "v2").err)
        first = self.job(server, *MONTHLY, "--owner", "ann")
        self.assertEqual((first.out, first.err), ("ran\n", ""))
        key = self.assert_done(server, *MONTHLY)["key"]
        last = server.json("describe", "job")["last_success"]
        self.assertEqual((last["key"], last["owner"]), (key, "ann"))
        self.assertEqual([run["key"] for run in server.json("runs", "list")["runs"]], ["v1", key])
        self.assertEqual([run["key"] for run in server.json("runs", "list", "jo", "--last")["runs"]], [key])
        self.assertEqual(server.json("runs", "forget", "job", key, "--reason", "wrong prices")["forgotten"], key)
        self.assertEqual(server.run("runs", "forget", "job", key).code, 64)
        harness.wait_audit(self.path("audit"), lambda line: (line.get("outcome"), line.get("reason")) == (
            "FORGOTTEN", "wrong prices"), "the reason is audited")
        server.restart()
        self.assert_runs(server, *MONTHLY)

    def test_the_crontab_and_the_cronjob_of_the_guide_share_one_run(self):
        server, profile = self.server(), pathlib.Path(self.path("profile"))
        profile.mkdir()
        for name, text in (("endpoints", server.address), ("tls", "off"), ("token", "x" * 24)):
            (profile / name).write_text(text)
        guide = pathlib.Path(harness.REPOSITORY, "docs/guides/run-once.md").read_text("utf-8")
        blocks = dict(re.findall(r"```(crontab|yaml)\n(.*?)```", guide.replace("/opt/reports/send", "pwd"), re.S))
        self.assertNotIn("%", blocks["crontab"], "cron would turn it into a newline")
        pod = yaml.safe_load(blocks["yaml"])["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        env = {"PATH": f"{os.path.dirname(harness.BINARY)}:/usr/bin", "HOLDFAST_PROFILE": str(profile)}
        line = blocks["crontab"].splitlines()[-1].split(maxsplit=5)[-1]
        outputs = [subprocess.run(words, env=env, capture_output=True, text=True, check=True).stdout
                   for words in (["sh", "-c", line], pod["containers"][0]["command"])]
        # Both run only if the day has ended between them.
        self.assertEqual(sum(map(bool, outputs)), len(server.json("runs", "list")["runs"]))
        self.assertTrue(outputs[0])

    def test_a_maximum_hold_stops_the_job_and_frees_the_lock(self):
        server = self.server()
        answer = self.job(server, *ONCE, "--max-hold", "500ms", script="trap 'exit 0' TERM; sleep 60 & wait")
        self.assertEqual((answer.code, json.loads(answer.err)["cause"]), (76, "HOLD_LIMIT"))
        self.assert_runs(server, *ONCE, "--wait", "0s")

    def test_mistakes_are_refused_without_the_job(self):
        server = self.server()
        for options, field in ((("--once", "v1"), "remember"), (("--remember", "1d"), "remember"),
                               (("--once-per", "1h", *ONCE), "once"), (("--once-per", "0s"), "period"),
                               (("--once-per", "1500ms"), "period"), (("--once-per", "367d"), "period"),
                               (("--once-per", "day"), "time_zone"), ((*PER_YEAR, *MONTHLY[2:]), "time_zone"),
                               (("--once-per", "day", "--time-zone", "Europe/Lndon"), "time_zone"),
                               (("--once", "", "--remember", "1d"), "key"),
                               (("--once", "v" * 257, "--remember", "1d"), "key"),
                               (("--once", "v1", "--remember", "0s"), "remember"), (("--max-hold", "0s"), "max_hold")):
            with self.subTest(options):
                answer = self.job(server, *options)
                self.assertEqual((answer.code, answer.out, json.loads(answer.err)["error"]["field"]), (64, "", field))

    def test_the_limit_of_a_tenant_and_the_resp_commands(self):
        resp = address()
        server = self.server("--resp", resp)
        server.json("namespace", "set", "default", "--runs-per-tenant", "1")
        client = Resp(resp)
        self.addCleanup(client.close)
        client.call("HELLO", "3")
        check = ("HOLDFAST.CHECKRUN", "job", "KEY", "v1", "REMEMBER", "60000")
        self.assertEqual(client.call(*check)["outcome"], "DUE")
        self.assertEqual(client.call("HOLDFAST.CHECKPERIOD", "job", "WEEK", "UTC")["outcome"], "DUE")
        self.assertEqual(client.call("HOLDFAST.CHECKPERIOD", "job", "PERIOD", "1000", "ELAPSED", "2000")["outcome"],
                         "MISSED")
        lease = client.call("HOLDFAST.ACQUIRE", "job")["lease_id"]
        self.assertEqual(client.call("HOLDFAST.RECORDRUN", "job", "1" * 32, "v1", "60000")["cause"], "NEVER_HELD")
        self.assertEqual(client.call("HOLDFAST.RECORDRUN", "job", lease, "v1", "60000")["outcome"], "RECORDED")
        self.assert_done(server)
        answer = self.job(server, *PER_YEAR, "--conflict-exit-code", "0")
        self.assertEqual((answer.code, answer.out, json.loads(answer.err)["limit"]), (75, "", "runs_per_tenant=1"))

    def test_a_restore_keeps_the_records_of_its_backup_and_loses_the_later_ones(self):
        old = self.server(*ageing.SETTINGS)
        self.assert_runs(old, *MONTHLY)
        self.assert_runs(old)
        facts = ageing.age(old)
        self.assertEqual(harness.run("backup", old.data_dir, self.path("backup")).code, 0)
        self.assert_runs(old, *PER_YEAR)
        old.kill()
        self.assertEqual(harness.run("restore", self.path("backup"), self.path("new")).code, 0)
        new = self.server(name="new")
        facts.check(new, recovered=True)
        self.assert_done(new)
        self.assert_done(new, *MONTHLY)
        self.assertEqual(new.json("describe", "job")["last_success"]["key"], "v1")
        self.assertEqual(json.loads(self.job(new, *PER_YEAR).err)["outcome"], "GRANTS_BLOCKED")
        new.json("namespace", "unblock", "--all", "--reason", "test")
        self.assert_runs(new, *PER_YEAR)


class Replicated(Case):
    def test_through_an_agent_and_a_failover(self):
        cluster = Cluster()
        self.addCleanup(cluster.close)
        agent = self.agent(cluster.endpoints)
        self.assert_runs(agent, *PER_YEAR)
        first = self.start(agent.address, "first", *ONCE, "--ttl", "1m")
        self.wait_running(first)
        second = self.start(cluster.endpoints, "second")
        self.wait_queue(cluster, 1)
        cluster.nodes[cluster.wait_leader()].kill()
        self.finish("first")
        self.assertEqual(first.wait().code, 0)
        answer = second.wait()
        self.assertEqual((answer.code, answer.out), (0, ""), answer)
        self.assert_done(agent)
        self.assert_runs(agent, *MONTHLY)
        key = agent.json("describe", "job")["last_success"]["key"]
        self.assertTrue(cluster.json("runs", "forget", "job", key)["forgotten"])
        self.assertEqual(len(agent.json("runs", "list")["runs"]), 2)

    def test_a_domain_has_its_records_in_every_region_even_after_a_move(self):
        etcd = Etcd(self.folder, 1)
        self.addCleanup(etcd.close)
        a, b = (self.server("--etcd", etcd.clients[0], "--set", f"etcd.prefix=/log-{name}", "--node", name,
                            "--node-listen", address(), "--region", name, "--global", etcd.clients[0], "--set",
                            "global.prefix=/tier", name=name) for name in "ab")

        def repeat(node, *words, until=lambda answer: True):
            def succeeds():
                answer = node.run(*words, "-o", "json")
                return answer.code == 0 and until(answer.json)
            harness.wait_until(succeeds, lambda: f"{words}: {node.run(*words)}")

        for node in (a, b):
            repeat(node, "region", "status", until=lambda status: status["renewed"] and len(status["regions"]) == 2)
        repeat(a, "namespace", "create", "eu.jobs", "--protection", "fenced", "--runs-per-tenant", "7")
        options = (*ONCE, "-n", "eu.jobs")
        repeat(b, "acquire", "probe", "-n", "eu.jobs")
        self.assert_runs(b, *options)
        self.assert_done(a, *options)
        self.assert_runs(b, *MONTHLY, "-n", "eu.jobs")
        key = b.json("describe", "job", "-n", "eu.jobs")["last_success"]["key"]
        self.assertTrue(b.json("runs", "forget", "job", key, "-n", "eu.jobs")["forgotten"])
        self.assertEqual([run["key"] for run in b.json("runs", "list", "-n", "eu.jobs")["runs"]], ["v1"])

        job = self.start(b.address, "moved", *PER_YEAR, "-n", "eu.jobs", "--ttl", "5m")
        self.wait_running(job)
        repeat(a, "region", "move", "eu", "--to", "b", "--reason", "test")
        repeat(a, "acquire", "probe", "-n", "eu.jobs")
        self.finish("moved")
        self.assertIn("the lock was lost (BROKEN)", job.wait().err)
        self.assert_done(a, *options)
        self.assert_done(b, *options)
        self.assertEqual(b.json("namespace", "get", "eu.jobs")["policy"]["runs_per_tenant"], 7)


if __name__ == "__main__":
    harness.main()
