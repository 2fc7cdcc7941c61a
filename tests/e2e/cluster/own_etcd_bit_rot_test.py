"""Flipped bits on one disk of an old cluster are found without a restart, and harm no other machine."""

import os
import re
import signal

from lib import harness, machines

# In the database, two revisions and the version stand between a key and its value.
STORED_FIELDS = rb"\x10[\x00-\xff]{3,9}\x20\x01\x2a"


def flip(path, offsets):
    with open(path, "r+b", buffering=0) as file:
        for offset in offsets:
            file.seek(offset)
            value = file.read(1)[0]
            file.seek(offset)
            file.write(bytes([value ^ 4]))


class BitRot(machines.TestCase):
    @staticmethod
    def alarms(cluster, code):
        answer = cluster.run("status", "-o", "json")
        return [alarm for alarm in answer.json["node_alarms"] if alarm["code"] == code] if answer.out else []

    @staticmethod
    def wait(cluster, condition):
        return harness.wait_until(condition, cluster.logged, machines.DEADLINE)

    def back_up(self, host):
        return host.run("backup", str(host.data), f"{self.folder}/{host.name}.hfb")

    def damage_new_entry(self, cluster, bad):
        database = bad.data / "etcd/member/snap/db"
        index = int(cluster.json("status")["index"]) + 1
        key, later = (b"/holdfast/log/%016x" % number for number in (index, index + 20))
        self.wait(cluster, lambda: later in database.read_bytes())
        etcd = bad.children()["etcd"]
        os.kill(etcd, signal.SIGSTOP)  # It must not move its pages between the search and the write.
        flip(database, [found.end() + 12 for found in re.finditer(key + STORED_FIELDS, database.read_bytes())])
        os.kill(etcd, signal.SIGCONT)

    def test_a_survivor_with_a_damaged_entry_is_recovered_only_on_request(self):
        cluster, facts = self.aged_cluster()
        survivor = cluster.by_role()[0]
        self.damage_new_entry(cluster, survivor)
        cluster.cut_power()
        refused = survivor.run("recover")
        self.assertNotEqual(refused.code, 0)
        self.assertIn("copy of the log is damaged after entry", refused.err)
        survivor.json("recover", "--accept-damage")
        survivor.start()
        facts.check(cluster, recovered=True)

    def test_a_damaged_entry_in_the_leader_of_etcd(self):
        cluster, facts = self.aged_cluster()
        bad = cluster[cluster.etcd_leader()]
        self.damage_new_entry(cluster, bad)
        alarm, = self.wait(cluster, lambda: self.alarms(cluster, "ETCD_MEMBER_DAMAGED"))
        self.assertIn(f"on machine {bad.name}", alarm["alarm"])
        cluster.wait_status(lambda status: not status["healthy"], "the damage in the cluster's status")
        for host in cluster.hosts.values():
            joins = host.logged().count("role=STANDBY")
            host.process.send_signal(signal.SIGUSR1)
            self.wait(cluster, lambda host=host, joins=joins: host.logged().count("role=STANDBY") > joins)
            self.assertEqual(self.back_up(host).code, 0)
        facts.check(cluster)
        self.wait(cluster, lambda: cluster.etcd_leader() != bad.name)

        replaced = cluster.run("cluster", "replace", bad.name)
        self.assertEqual(replaced.code, 0, f"{replaced}\n{cluster.logged()}")
        cluster.wait_healthy()
        self.wait(cluster, lambda: not self.alarms(cluster, "ETCD_MEMBER_DAMAGED"))
        facts.check(cluster)

    def test_damaged_snapshots_of_the_leader_and_of_a_standby(self):
        cluster, facts = self.aged_cluster()
        leader, standby, _ = cluster.by_role()
        damaged = set()
        for host in (leader, standby):
            def is_reported(host=host):
                # A new snapshot can replace the damaged ones before they are read.
                for path in set(host.data.rglob("*.hf[sx]")) - damaged:
                    damaged.add(path)
                    if "a snapshot is damaged" not in host.logged():
                        flip(path, [path.stat().st_size // 2])
                return host.name in [alarm["subject"] for alarm in self.alarms(cluster, "SNAPSHOT_DAMAGED")]

            self.wait(cluster, is_reported)
            self.wait(cluster, lambda host=host: self.back_up(host).code == 0)
        self.assertEqual(cluster.by_role()[0], leader)
        facts.check(cluster)


if __name__ == "__main__":
    machines.main()
