"""`holdfast cluster status` names a damaged machine, and `holdfast cluster replace` repairs it."""

import re

from lib import harness, machines

UNAVAILABLE = 69


def garble(data):
    return b"\xff\x00" * min(len(data) // 2, 4096)


class Damage(machines.TestCase):
    def damage(self, host, change, *patterns):
        host.stop()
        for pattern in patterns:
            paths = list(host.folder.glob("data/" + pattern))
            self.assertTrue(paths, pattern)
            for path in paths:
                path.write_bytes(change(path.read_bytes()))
        host.start()

    def wait_named(self, cluster, host, reason):
        pattern = f"{reason}.*run `holdfast cluster replace {host.name}`"
        cluster.wait_status(lambda status: not status["healthy"]
                            and any(re.search(pattern, row["problem"]) for row in status["problems"]), pattern)

    def replace(self, cluster, host, before, *words):
        cluster.json("cluster", "replace", host.name, *words)
        after = cluster.wait_healthy()
        self.assertEqual([name for name in after if after[name]["member_id"] != before[name]["member_id"]], [host.name])
        self.assertEqual(after[host.name]["copy"], "whole")
        self.assertEqual(len(list(host.folder.glob("data/before-*/log-id"))), 1)

    def test_files_that_stop_a_machine(self):
        cluster, facts = self.aged_cluster()
        for number, (pattern, change, reason) in enumerate((
                ("cluster.json", lambda _: b"", "cluster.json"),
                ("cluster.json", lambda data: data.replace(b'"generation": "0"', b'"generation": "1"'), "checksum"),
                ("log-id", lambda _: b"", "log-id is damaged"),
                ("log-id", lambda data: data[::-1], "the node has failed"),
                ("etcd/member/snap/db", garble, "etcd exited"),
                ("etcd/member/wal/*.wal", garble, "etcd exited"))):
            before, host = cluster.wait_healthy(), cluster.by_role()[number % 2]
            self.damage(host, change, pattern)
            self.wait_named(cluster, host, reason)
            self.replace(cluster, host, before)
        facts.check(cluster)

    def test_files_that_a_node_replaces_by_itself(self):
        cluster, facts = self.aged_cluster()
        before, host = cluster.wait_healthy(), cluster.by_role()[0]
        self.damage(host, garble, "log-seen", "snapshot-*")
        cluster.wait_healthy()
        cluster.json("cluster", "replace", host.name)
        self.assertEqual(cluster.wait_healthy()[host.name]["member_id"], before[host.name]["member_id"])
        self.replace(cluster, host, before, "--force")
        facts.check(cluster)

    def test_one_bit_in_the_list_of_machines_on_the_leader_of_etcd(self):
        cluster, facts = self.aged_cluster()
        before, host = cluster.wait_healthy(), cluster[cluster.etcd_leader()]
        with open(host.folder / "data/etcd/member/snap/db", "r+b") as file:
            for match in re.finditer(rb"holdfast-cluster/machines[^-].{1,16}?a\.example,", file.read(), re.DOTALL):
                file.seek(match.end())
                file.write(b"f")
        self.wait_named(cluster, host, "has returned damaged data")
        harness.wait_until(lambda: cluster.etcd_leader() != host.name, cluster.logged, machines.DEADLINE)
        self.replace(cluster, host, before)
        self.assertNotIn("f.example", "".join(cluster[name].logged() for name in "abc"))
        facts.check(cluster)

    def test_the_last_copy_is_recovered_and_not_replaced(self):
        cluster, facts = self.aged_cluster()
        last, *others = cluster.by_role()
        for host in others:
            self.damage(host, garble, "log-id")
            self.wait_named(cluster, host, "log-id is damaged")
        for words in (("replace", last.name, "--force"), ("remove", last.name)):
            self.assert_error(cluster.run("cluster", *words, "-o", "json"), UNAVAILABLE,
                              contains="only 0 of 2 voters would have a whole copy")
        for host in others:
            host.stop()
        self.damage(last, garble, "log-id", "cluster.json")
        done = last.run("recover")
        self.assertEqual(done.code, 0, done)
        for host in others:
            host.start()
        cluster.wait_healthy()
        facts.check(cluster, recovered=True)


if __name__ == "__main__":
    machines.main()
