"""Upgrades the etcd of a cluster from 3.4 to 3.5, one member at a time, while clients keep working."""

import json
import os
import signal
import urllib.request
from unittest import mock

from cluster.cluster_case import PATIENCE, ClusterCase
from lib import ageing
from lib import harness
from lib.cluster import etcd_program

GRANTS_PER_STEP = 100


class RollingUpgrade(ClusterCase):
    WORDS = ageing.SETTINGS

    def setUp(self):
        with mock.patch.object(harness, "ETCD_FOLDER", harness.etcd_folder("3.4")):
            super().setUp()
        self.probes = 0

    def start_client(self, *words):
        client = harness.Background(harness.with_options(words, "--endpoints", self.cluster.endpoints))
        self.addCleanup(client.close)
        return client

    def wait(self, condition):
        return harness.wait_until(condition, self.cluster.logged, PATIENCE)

    def new_token(self):
        self.probes += 1
        return self.token(self.cluster.json("acquire", f"probe/{self.probes}", "--timeout", "20s"))

    def wait_for_load(self):
        """All grants take their tokens from one counter, so the tokens that the probes skip went to the load."""
        goal = self.new_token() - self.probes + GRANTS_PER_STEP
        self.wait(lambda: self.new_token() - self.probes >= goal)

    def versions_seen_by(self, number):
        members = (self.cluster.status(number) or {}).get("node", {}).get("etcd", [])
        return [member.get("version", "")[:3] for member in members]

    def cluster_version(self):
        with urllib.request.urlopen(f"http://{self.etcd.clients[0]}/version", timeout=5) as response:
            return json.load(response)["etcdcluster"]

    def test_no_lock_is_lost_and_the_history_is_sound(self):
        facts = ageing.age(self.cluster)
        history = os.path.join(self.cluster.folder, "history")
        verify = self.start_client("verify", "--duration", "10m", "--quiet", "--clients", "4", "--history", history)
        holder = self.start_client("lock", "held", "--ttl", "20s", "--",
                                   "sh", "-c", "echo $HOLDFAST_FENCING_TOKEN; exec tail -f /dev/null")
        token = holder.wait_line(bool, "a grant")
        versions = ["3.4"] * 3
        self.wait(lambda: self.versions_seen_by(0) == versions)
        self.wait_for_load()

        for member in range(3):
            self.etcd.processes[member].terminate()
            self.etcd.processes[member].wait(timeout=harness.DEADLINE)
            self.wait_for_load()
            self.etcd.programs[member] = etcd_program(harness.etcd_folder("3.5"))
            self.etcd.start(member)
            versions[member] = "3.5"
            self.wait(lambda: all(self.versions_seen_by(node) == versions for node in range(3)))
            self.wait_for_load()
        self.wait(lambda: self.cluster_version() == "3.5.0")
        self.wait_for_load()

        self.assertEqual([node.process.poll() for node in self.nodes], [None] * 3)
        self.assertIsNone(holder.process.poll(), "the holder has lost its lock")
        self.assertEqual(self.cluster.json("describe", "held")["holder"]["fencing_token"], token)
        holder.send(signal.SIGTERM)
        holder.wait()
        verify.send(signal.SIGINT)
        verify.wait()
        report = self.cluster.json("verify", "--check", history)
        self.assertEqual(report["verdict"], "SOUND", report)
        self.assert_log_is_sound()
        facts.check(self.cluster)
        print(f"\n{report['operations']} operations verified")


if __name__ == "__main__":
    harness.main()
