"""Machines that run their own etcd are cloned, moved and renumbered."""

import shutil

from lib import harness, machines


class Addresses(machines.TestCase):
    def test_a_clone_runs_nothing_even_while_its_original_is_down(self):
        cluster, facts = self.aged_cluster()
        original, clone = cluster[cluster.etcd_leader()], cluster["d"]
        original.stop()
        shutil.copytree(original.folder, clone.folder, ignore=shutil.ignore_patterns("etcd-http:0"))
        original.start()
        clone.start()
        clone.wait_logged(f"is a clone, and runs nothing: {original.name}:7431 is another machine")
        original.stop()
        clone.wait_logged(f"is a clone, and runs nothing: {original.name}:7431 does not reach this machine")
        original.start()
        cluster.wait_healthy()
        self.assertNotRegex(clone.logged(), "started (etcd|the node)")
        facts.check(cluster)

    def test_a_healthy_machine_serves_until_its_successor_has_the_state(self):
        cluster, facts = self.aged_cluster()
        leaving, other, _ = cluster.by_role()
        cluster.json("cluster", "replace", leaving.name, "--with", "d.example", "--no-wait")
        leaving.wait_logged("d.example")
        leaving.stop()
        leaving.start()
        other.stop()
        harness.wait_until(lambda: cluster.run("lock", "x", "--endpoints", leaving.name, "--", "true").code == 0,
                           cluster.logged, machines.DEADLINE)
        other.start()
        cluster.deploy("d")
        cluster["d"].wait_logged("this machine is a voter")
        self.assertIn("role=STANDBY", cluster["d"].logged().partition("this machine is a voter")[0])
        self.assertNotIn(leaving.name, cluster.wait_healthy())
        harness.wait_until(lambda: not leaving.children(), leaving.logged)
        facts.check(cluster)

    def renumber(self, nodes, moves):
        """Each move has the old host, the new host, and the name of the new folder."""
        cluster, facts = self.aged_cluster()
        for name in "abc":
            cluster[name].power_off()
        self.assertEqual(harness.run("cluster", "init", str(cluster.admin.parent), "--nodes", nodes).code, 0)
        for old, new, name in moves:
            cluster[old].folder.rename(cluster[new].folder)
            cluster[new].copy_folder(f"{name}.example")
            cluster[new].start()
        cluster["d"].wait_logged("the cluster knows this machine by another address")
        done = cluster["d"].run("recover")
        self.assertEqual(done.code, 0, done)
        self.assertEqual([row["address"] for row in cluster.wait_healthy().values()],
                         [f"{new}.example:7420" for _, new, _ in moves])
        facts.check(cluster, recovered=True)

    def test_a_recovery_keeps_the_last_write_before_a_power_cut(self):
        cluster, _ = self.aged_cluster()
        survivor = cluster[cluster.etcd_leader()]
        cluster.json("namespace", "create", "last")
        survivor.kill()
        for name in "abc":
            cluster[name].power_off()
        done = survivor.run("recover")
        self.assertEqual(done.code, 0, done)
        survivor.start()
        names = cluster.json("namespace", "list", "--endpoints", survivor.name, "--timeout", "60s")["namespaces"]
        self.assertIn("last", [row["namespace"] for row in names])

    def test_most_machines_get_new_addresses_and_keep_their_names(self):
        self.renumber("a.example=d.example,b.example=e.example,c.example", ("ada", "beb", "ccc"))

    def test_machines_that_are_named_after_their_addresses_get_new_ones(self):
        self.renumber("d.example,e.example,f.example", ("add", "bee", "cff"))


if __name__ == "__main__":
    machines.main()
