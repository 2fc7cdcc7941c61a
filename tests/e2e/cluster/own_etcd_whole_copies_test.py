"""Each machine of an aged cluster that runs its own etcd is a whole copy, whether it leads or not."""

from lib import machines


class WholeCopies(machines.TestCase):
    def test_the_leader_survives_alone(self):
        cluster, facts = self.aged_cluster()
        leader, *standbys = cluster.by_role()
        for host in standbys:
            host.wipe()
        leader.json("recover")
        cluster.deploy("".join(host.name[0] for host in standbys))
        cluster.wait_healthy()
        facts.check(cluster, recovered=True)
        cluster.json("namespace", "unblock", "--all", "--reason", "the old holders are gone")
        self.assertGreater(cluster.token("new"), facts.token)

    def test_three_of_five_serve_after_a_power_cut_without_the_two_newest_snapshots(self):
        cluster, facts = self.aged_cluster(names="abcde")
        cluster.cut_power()
        for host in sorted(cluster.hosts.values(), key=machines.Host.newest_snapshot)[:3]:
            host.start()
        self.assertGreater(cluster.token("new"), facts.token)
        facts.check(cluster)

    def test_the_backup_of_each_machine_has_everything(self):
        cluster, facts = self.aged_cluster()
        for role, host in zip(("leader", "first standby", "second standby"), cluster.by_role()):
            with self.subTest(role):
                host.json("backup", str(host.data), self.path(host.name + ".hfb"))
                facts.check_backup(self.path(host.name + ".hfb"))


if __name__ == "__main__":
    machines.main()
