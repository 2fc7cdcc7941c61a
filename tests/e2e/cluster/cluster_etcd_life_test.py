"""Tests nodes on an etcd that has a life of its own: members are reinstalled and restored, tokens expire, and
machines are cloned."""

import os
import re
import shutil
import subprocess
import urllib.request

from cluster import cluster_access_test
from cluster.cluster_case import PATIENCE, REFUSED_OR_UNKNOWN
from lib import ageing
from lib import harness
from lib.cluster import Etcd, access_to

ROOT = ("--user", "root:secret")
REVISIONS_TO_DETECT_RESTORE = 1300


class Case(cluster_access_test.NodeCase):
    def tool(self, program, *words):
        done = subprocess.run([os.path.join(harness.ETCD_FOLDER, program), *words], capture_output=True, text=True,
                              timeout=harness.DEADLINE, check=False)
        self.assertEqual(0, done.returncode, done)
        return done.stdout

    def etcdctl(self, store, *words):
        return self.tool("etcdctl", "--command-timeout", "30s", "--endpoints", store.clients[-1], *words)

    def another_etcd(self, name, size=1):
        os.mkdir(self.path(name))
        return self.owned(Etcd(self.path(name), size=size))

    def alarms(self, node):
        return {alarm["code"]: alarm for alarm in self.status(node).get("node_alarms", [])}

    def wait_alarm(self, node, code):
        """Returns the alarm, after checking that the metrics and `doctor` have it too."""
        alarm = harness.wait_until(lambda: self.alarms(node).get(code),
                                   lambda: f"{code}\n{self.status(node)}\n{node.logged()}", PATIENCE)
        with urllib.request.urlopen(f"http://{node.address}/metrics", timeout=harness.DEADLINE) as response:
            self.assertIn(f'holdfast_alarms{{code="{code}"}} 1', response.read().decode())
        checks = node.run("doctor", "-o", "json", "--timeout", "30s").json["checks"]
        self.assertIn(("warning " + code, alarm["next"]), [(check["check"], check["next"]) for check in checks])
        return alarm

    def grant(self, node, name):
        return node.json("acquire", name, "--ttl", "5m", "--timeout", "60s")

    def assert_held(self, node, name):
        self.assertEqual("HELD", node.json("acquire", name, "--timeout", "60s", code=75)["outcome"])


class Endpoints(Case):
    def test_a_reinstalled_member_is_skipped_and_can_be_added_again(self):
        store = self.another_etcd("real", size=3)
        endpoints = ",".join(store.clients)
        old = self.node(0, endpoints, *ageing.SETTINGS)
        self.grant(old, "job")
        facts = ageing.age(access_to([old], store, old.logged))
        member = re.search(r"(\w+), started, e0,", self.etcdctl(store, "member", "list")).group(1)
        store.kill(0)
        shutil.rmtree(store.data_dir(0))
        store.words = ("--initial-cluster", f"e0=http://{store.peers[0]}")
        store.start(0)
        self.assertEqual(store.clients[0], self.wait_alarm(old, "ETCD_ENDPOINT_SKIPPED")["subject"])
        new = self.node(1, endpoints)
        for node in (new, old):
            self.assert_held(node, "job")
        old.restart()
        self.assert_held(old, "job")
        backup = harness.run("backup", old.data_dir, self.path("backup"), "--etcd", endpoints)
        self.assertEqual(0, backup.code, backup)
        facts.check_backup(self.path("backup"))

        # These are the steps of "Replace an etcd member" in docs/operating/external-etcd.md.
        store.kill(0)
        self.etcdctl(store, "member", "remove", member)
        shutil.rmtree(store.data_dir(0))
        harness.wait_until(lambda: subprocess.run(  # etcd refuses this for a few seconds after a change.
            [os.path.join(harness.ETCD_FOLDER, "etcdctl"), "--endpoints", store.clients[-1], "member", "add", "e0",
             f"--peer-urls=http://{store.peers[0]}"], capture_output=True, check=False).returncode == 0, "it is added")
        store.words = ("--initial-cluster-state", "existing")
        store.start(0)
        for node in (new, old):
            harness.wait_until(lambda: not {"ETCD_ENDPOINT_SKIPPED", "ETCD_MEMBER_DOWN"} & set(self.alarms(node)),
                               node.logged, PATIENCE)
            self.assert_held(node, "job")
        facts.check(new)

    def test_a_copy_with_the_same_cluster_id_is_skipped(self):
        store = self.another_etcd("real", size=3)
        old = self.node(0, ",".join(store.clients))
        self.grant(old, "earlier")
        store.kill(0)
        self.grant(old, "job")
        # At its old peer address, the copy would stop the other members.
        store.words = ("--force-new-cluster", "--listen-peer-urls", f"http://127.0.0.1:{harness.free_port()}")
        store.start(0)
        self.assertIn("lacks writes", self.wait_alarm(old, "ETCD_ENDPOINT_SKIPPED")["alarm"])
        self.assert_held(self.node(1, ",".join(store.clients)), "job")
        self.assert_held(old, "job")

        for number in (1, 2):
            store.kill(number)
        self.let_next_case_begin()
        self.assert_undecided(self.node(2, ",".join(store.clients)))

    def assert_undecided(self, node):
        harness.wait_until(lambda: self.status(node).get("uptime_ms", 0) > 8000, node.logged, PATIENCE)
        self.assertIn("most etcd endpoints must respond", self.wait_status(node)["problem"])
        self.assertIn(node.run("acquire", "job", "--timeout", "1s").code, REFUSED_OR_UNKNOWN)

    def test_no_log_is_created_while_most_endpoints_are_silent(self):
        stray = self.etcd()
        silent = [f"127.0.0.1:{harness.free_port()}" for _ in range(2)]
        self.let_next_case_begin()
        self.assert_undecided(self.node(0, ",".join([stray.clients[0], *silent])))
        self.assertEqual([], stray.entries("/holdfast/"))

    def test_a_node_knows_whether_etcd_has_compacted(self):
        store = self.etcd()
        first = self.node(0, store.clients[0])
        harness.wait_until(lambda: "has not compacted" in first.logged(), first.logged, PATIENCE)
        self.etcdctl(store, "compact", str(store.revision()))
        second = self.node(1, store.clients[0])
        self.let_next_case_begin()
        harness.wait_until(lambda: self.status(second).get("uptime_ms", 0) > 7000, "two health checks", PATIENCE)
        self.assertNotIn("compacted", second.logged())


class LimitedUser(Case):
    def start_etcd(self, *words, revisions=0):
        self.store = self.etcd("--bcrypt-cost", "4", "--unsafe-no-fsync", *words)
        while self.store.revision() < revisions:
            self.assertTrue(all(self.store.commits() for _ in range(50)))
        for command in ("user add root:secret", "user grant-role root root", "role add node", "user add node:secret",
                        "role grant-permission node --prefix=true readwrite /holdfast/", "user grant-role node node",
                        "auth enable"):
            self.etcdctl(self.store, *command.split())
        self.login = ("--set", "etcd.user=node", "--set", "etcd.password_file=" + self.write("password", "secret\n"))

    def with_jwt(self, lifetime):
        key = self.write("jwt.key", "a shared secret")
        return "--auth-token", f"jwt,priv-key={key},sign-method=HS256,ttl={lifetime}"

    def test_a_restore_is_detected_without_the_status(self):
        self.start_etcd(revisions=REVISIONS_TO_DETECT_RESTORE)
        node = self.node(0, self.store.clients[0], *self.login, *ageing.SETTINGS)
        self.grant(node, "earlier")
        ageing.age(ageing.Access([node.address], node.logged, etcdctl_flags=(*self.store.etcdctl_flags(), *ROOT)))
        self.etcdctl(self.store, *ROOT, "snapshot", "save", self.path("snapshot"))
        self.grant(node, "job")
        node.kill()
        self.store.kill(0)
        for folder in (node.data_dir, self.store.data_dir(0)):
            shutil.rmtree(folder)
        self.tool("etcdutl", "snapshot", "restore", self.path("snapshot"), "--name", "e0", "--data-dir",
                  self.store.data_dir(0), "--initial-cluster", self.store.initial_cluster(), "--initial-cluster-token",
                  self.store.token, "--initial-advertise-peer-urls", f"http://{self.store.peers[0]}")
        self.store.start(0)
        node.start()
        self.wait_role(node, "failed")
        self.assertIn("restored from a backup", self.wait_status(node)["problem"])

    def test_an_empty_node_continues_only_after_a_check_or_a_confirmation(self):
        self.start_etcd(*self.with_jwt("10m"))
        node = self.node(0, self.store.clients[0], *self.login)
        self.grant(node, "job")
        node.restart()
        self.assert_held(node, "job")
        may_check = bool(self.wait_status(node)["node"]["etcd"][0]["version"])
        node.kill()
        shutil.rmtree(node.data_dir)
        node.start()
        if not may_check:
            setting = re.search(r"etcd.confirm_entry=\d+", self.wait_alarm(node, "RESTORE_UNCHECKED")["next"])
            self.assertIn(node.run("acquire", "other", "--timeout", "1s").code, REFUSED_OR_UNKNOWN)
            node.words += ("--set", setting.group())
            node.restart()
        self.assert_held(node, "job")

    def test_a_token_is_replaced_before_it_expires(self):
        self.start_etcd(*self.with_jwt("6s"))
        node = self.node(0, self.store.clients[0], *self.login)
        self.grant(node, "job")
        self.let_next_case_begin()
        begun = int(self.wait_status(node)["state_time_ms"])
        harness.wait_until(lambda: int(self.status(node).get("state_time_ms", 0)) > begun + 9000, node.logged, PATIENCE)
        self.assertNotRegex(node.logged(), "invalid auth token|user name is empty")

    def test_a_user_who_may_only_read(self):
        self.start_etcd()
        self.etcdctl(self.store, *ROOT, *"role grant-permission node --prefix=true read /holdfast/".split())
        node = self.node(0, self.store.clients[0], *self.login)
        self.assertIn("permission denied", self.wait_alarm(node, "ETCD_ACCESS_DENIED")["alarm"])

    def test_a_password_that_etcd_no_longer_accepts(self):
        self.start_etcd()
        node = self.node(0, self.store.clients[0], *self.login)
        self.grant(node, "job")
        self.etcdctl(self.store, *ROOT, "user", "delete", "node")
        self.assertIn("authentication failed", self.wait_alarm(node, "ETCD_ACCESS_DENIED")["alarm"])
        self.assertNotIn("user name is empty", node.logged())


class Clones(Case):
    def test_a_second_node_with_the_same_name_exits(self):
        etcd = self.etcd().clients[0]
        first = self.node(0, etcd)
        self.grant(first, "job")
        clone = self.server("--etcd", etcd, "--node", "n0", "--node-listen", f"127.0.0.1:{harness.free_port()}",
                            name="clone")
        self.let_next_case_begin()
        self.assertEqual(64, clone.process.wait(timeout=PATIENCE), clone.logged())
        self.assertIn("also runs as node n0", clone.logged())
        self.assert_held(first, "job")
        harness.wait_until(lambda: "NODE_NAME_IN_USE" not in self.alarms(first), first.logged, PATIENCE)


if __name__ == "__main__":
    harness.main()
