"""Tests a cluster whose log is rolled back, with etcd's default cluster token. No fencing token may be granted twice.
See "When the log goes back" in docs/reference/faults.md."""

import os
import shutil
import subprocess
import unittest

from lib import ageing
from lib import harness
from lib.cluster import Cluster
from cluster.cluster_case import PATIENCE, REFUSED_OR_UNKNOWN

# From about a thousand revisions on, a restore shows in etcd's own log.
REVISIONS_TO_DETECT_RESTORE = 1300


class WentBack(unittest.TestCase):
    maxDiff = None

    def setUp(self) -> None:
        # The option is given twice, and the last value wins. This value is etcd's default.
        self.cluster = Cluster(*ageing.SETTINGS, etcd_words=("--initial-cluster-token", "etcd-cluster"))
        self.addCleanup(self.cluster.close)
        self.nodes, self.etcd = self.cluster.nodes, self.cluster.etcd
        self.backup = os.path.join(self.etcd.folder, "backup")
        self.token = 0

    def grant(self, name: str) -> None:
        self.token = int(self.cluster.json("acquire", name, "--ttl", "300s")["fencing_token"])

    def etcdctl(self, *words: str) -> None:
        done = subprocess.run(["etcdctl", *words], env={**os.environ, "ETCDCTL_API": "3"}, text=True,
                              capture_output=True, timeout=harness.DEADLINE, check=False)
        self.assertEqual(0, done.returncode, done)

    def save(self) -> None:
        self.etcdctl("--endpoints", self.etcd.clients[0], "snapshot", "save", self.backup)

    def restore(self) -> None:
        for number in range(3):
            self.etcd.kill(number)
            shutil.rmtree(self.etcd.data_dir(number))
            self.etcdctl("snapshot", "restore", self.backup, "--name", f"e{number}", "--data-dir",
                         self.etcd.data_dir(number), "--initial-cluster", self.etcd.initial_cluster(),
                         "--initial-advertise-peer-urls", f"http://{self.etcd.peers[number]}")
        for number in range(3):
            self.etcd.start(number)
        harness.wait_until(lambda: self.etcd.leader() is not None, "a leader of etcd", PATIENCE)

    def kill_nodes(self) -> None:
        for node in self.nodes:
            node.kill()

    def start_nodes(self) -> None:
        for node in self.nodes:
            node.start()

    def assert_refused(self, reason: str) -> None:
        for number, node in enumerate(self.nodes):
            harness.wait_until(lambda n=number: (self.cluster.status(n) or {}).get("role") == "failed",
                               lambda n=number: f"n{n} refuses\n{self.cluster.logged()}", PATIENCE)
            self.assertIn(reason, self.cluster.status(number)["problem"])
            answer = node.run("acquire", "after", "--timeout", "1s")
            self.assertIn(answer.code, REFUSED_OR_UNKNOWN, answer)

    def recover(self) -> None:
        """Recovers as the manual describes. Tokens continue above all earlier ones."""
        self.kill_nodes()
        done = harness.run("recover", "--etcd", ",".join(self.etcd.clients), "--block", "1s")
        self.assertEqual(0, done.code, done)
        for node in self.nodes:
            shutil.rmtree(node.data_dir)
        self.start_nodes()
        self.cluster.wait_leader()

    def test_a_restored_etcd_with_the_same_token_is_refused(self) -> None:
        ageing.age(self.cluster)
        self.grant("before")
        self.save()
        self.grant("lost")
        self.kill_nodes()
        self.restore()
        self.start_nodes()
        self.assert_refused("this node has seen")
        self.recover()
        self.assertGreater(int(self.cluster.leader_status()["fencing_token"]), self.token - 1)

    def test_a_restored_etcd_is_refused_by_nodes_with_empty_directories(self) -> None:
        ageing.age(self.cluster)
        self.grant("before")
        while self.etcd.revision() < REVISIONS_TO_DETECT_RESTORE:
            self.assertTrue(self.etcd.commits())
        self.save()
        self.grant("lost")
        self.kill_nodes()
        for node in self.nodes:
            shutil.rmtree(node.data_dir)
        self.restore()
        self.start_nodes()
        self.assert_refused("restored from a backup")

    def test_a_deleted_log_is_not_started_again(self) -> None:
        self.grant("before")
        self.etcdctl("--endpoints", self.etcd.clients[0], "del", "--prefix", "/holdfast/")
        harness.wait_until(lambda: (self.cluster.status(0) or {}).get("role") == "failed",
                           lambda: f"n0 refuses\n{self.cluster.logged()}", PATIENCE)
        self.nodes[2].kill()
        shutil.rmtree(self.nodes[2].data_dir)
        self.nodes[2].start()
        self.assert_refused("gone from etcd")

    def test_one_member_that_went_back_changes_nothing(self) -> None:
        facts = ageing.age(self.cluster)
        self.grant("before")
        number = next(n for n in range(3) if n != self.etcd.leader())
        self.etcd.kill(number)
        old = self.etcd.data_dir(number) + ".old"
        shutil.copytree(self.etcd.data_dir(number), old)
        self.etcd.start(number)
        for i in range(20):
            self.grant(f"more/{i}")
        self.etcd.kill(number)
        shutil.rmtree(self.etcd.data_dir(number))
        os.rename(old, self.etcd.data_dir(number))
        self.etcd.start(number)
        last = self.token
        self.grant("after")
        self.assertGreater(self.token, last)
        facts.check(self.cluster)


if __name__ == "__main__":
    harness.main()
