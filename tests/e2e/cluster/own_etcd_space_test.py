"""A cluster that runs its own etcd gives space back without an operator."""

import re

from lib import harness, machines

MIB = 1 << 20


class Space(machines.TestCase):
    @staticmethod
    def fill(cluster, times):
        """Overwrites one key, which leaves history that a compaction frees. Returns the first refusal."""
        for _ in range(times):
            done = cluster.etcdctl("a", "--command-timeout=30s", "put", "filler", stdin=b"x" * MIB)
            if done.returncode != 0:
                return done.stderr.decode()
        return ""

    @staticmethod
    def defragmented(cluster):
        logs = "".join(cluster[name].logged() for name in "abc")
        return sorted(re.findall(r"defragmenting a member name=(\S+)", logs))

    def test_clears_a_space_alarm(self):
        cluster = self.cluster("--set", "etcd.quota_bytes=16MiB")
        before = cluster.token("before")
        self.assertIn("database space exceeded", self.fill(cluster, 40))
        harness.wait_until(lambda: "its alarm is cleared" in cluster.logged(), cluster.logged, machines.DEADLINE)
        harness.wait_until(lambda: cluster.run("acquire", "after").code == 0, cluster.logged, machines.DEADLINE)
        self.assertGreater(cluster.token("later"), before)
        self.assertEqual(cluster.etcdctl("a", "alarm", "list").stdout, b"")

    def test_defragments_each_member_once_and_only_while_all_are_healthy(self):
        cluster = self.cluster("--set", "etcd.quota_bytes=256MiB", "--set", "cluster.defragment_after=1s")
        down = next(name for name in "cb" if cluster[name].name != cluster.etcd_leader())
        self.assertEqual(self.fill(cluster, 24), "")
        cluster[down].stop()
        revision = re.search(rb'"revision":(\d+)', cluster.etcdctl("a", "get", "x", "-w", "json").stdout)[1].decode()
        cluster.etcdctl("a", "compact", revision, "--physical")
        cluster.wait_status(lambda status: status["machines"][0]["etcd_used_bytes"] < 4 * MIB, "the compaction")
        # This takes longer than a member would wait for its turn.
        self.assertEqual(cluster.run("cluster", "status", "--wait", "8s").code, 1)
        self.assertEqual(self.defragmented(cluster), [])

        cluster[down].start()
        cluster.wait_status(lambda status: status["healthy"] and all(row["etcd_file_bytes"] < 8 * MIB
                                                                     for row in status["machines"]), "small files")
        self.assertEqual(self.defragmented(cluster), ["a.example", "b.example", "c.example"])
        cluster.token("after")


if __name__ == "__main__":
    machines.main()
