"""Upgrades an aged cluster that runs its own etcd from the previous release, one machine at a time.

`./dev release --test` runs this. It needs that release's program in HOLDFAST_PREVIOUS.
"""

import os
import signal
from unittest import mock

from lib import ageing, harness, machines

PREVIOUS_LEVEL, CURRENT_LEVEL = 7, 8  # The highest feature level of each release.
GRANTS_PER_STEP = 50
EXIT_LOST = 76


def assert_whole_copies(hosts, facts, prefix):
    for host in hosts:
        backup = f"{prefix}-{host.name}.hfb"
        host.json("backup", str(host.data), backup)
        facts.check_backup(backup)


def restart(host, program):
    assert host.stop() == 0, host.logged()
    host.program = program
    host.start()
    host.cluster.wait_healthy()


def wait_for_rise(cluster):
    harness.wait_until(lambda: cluster.run("feature-level", str(CURRENT_LEVEL)).code == 0,
                       lambda: f"the level rises\n{cluster.logged()}", machines.DEADLINE)


class Upgrade(machines.TestCase):
    def assert_upgrade_makes_whole_copies(self, order):
        """No load follows the upgrade, so no snapshot becomes due."""
        with mock.patch.object(harness, "BINARY", os.environ["HOLDFAST_PREVIOUS"]):
            cluster, facts = self.aged_cluster()
        hosts = cluster.by_role()
        for host in order(hosts):
            restart(host, harness.BINARY)
            facts.check(cluster)
        wait_for_rise(cluster)
        assert_whole_copies(hosts, facts, self.path("upgraded"))

        # They stay whole when the log is trimmed again.
        ageing.trim(cluster)
        assert_whole_copies(hosts, facts, self.path("trimmed"))
        leader = cluster[cluster.leader()]
        cluster.cut_power()
        leader.json("recover", "--token-floor", "1000000")
        leader.start()
        facts.check(cluster, recovered=True)

    def test_the_commands_work_halfway_and_with_the_old_folders(self):
        previous = mock.patch.object(harness, "BINARY", os.environ["HOLDFAST_PREVIOUS"])
        with previous:
            cluster = self.cluster()
        lease = cluster.json("acquire", "held", "--ttl", "10m")["lease_id"]
        a, b, c = (cluster[name] for name in "abc")
        for host, program in ((a, harness.BINARY), (a, c.program), (a, harness.BINARY), (b, harness.BINARY)):
            restart(host, program)

        def held_back():
            alarms = cluster.json("status", "--endpoints", a.name)["node_alarms"]
            return [alarm["alarm"].split()[1] for alarm in alarms if alarm["code"] == "FEATURE_LEVEL_HELD_BACK"]

        harness.wait_until(lambda: held_back() == [c.name], held_back)
        cluster.wait_healthy()
        with previous:
            cluster.wait_healthy()
        added = cluster.run("cluster", "add", "d.example", "--no-wait")
        self.assertEqual((added.code, "kept the edits" in added.err), (0, False), added)
        cluster.deploy("d")
        cluster.wait_healthy()

        # Only the new machine's file lacks the settings that the previous release wrote, which is no difference.
        cluster.json("cluster", "replace", "c.example", "--with", "e.example", "--no-wait")
        cluster.deploy("e")
        wait_for_rise(cluster)
        cluster.wait_healthy()
        self.assertEqual(cluster.json("renew", "held", "--lease-id", lease)["outcome"], "RENEWED")

    def test_the_leader_first(self):
        self.assert_upgrade_makes_whole_copies(list)

    def test_the_leader_last(self):
        self.assert_upgrade_makes_whole_copies(reversed)


class UpgradeUnderLoad(machines.TestCase):
    """Follows docs/operating/upgrade.md. `holdfast verify` and a holder keep running the previous release."""

    def test_an_old_cluster_keeps_serving_through_the_upgrade_and_the_new_feature_level(self):
        previous = mock.patch.object(harness, "BINARY", os.environ["HOLDFAST_PREVIOUS"])
        with previous:
            cluster, facts = self.aged_cluster()
            cluster.json("namespace", "set", "default", "--lock-delay", "0s")
            expired = cluster.json("acquire", "expired", "--ttl", "1s")
            cluster.json("quota", "create", "month", "--per-key", "--store-keys", "--limit", "1000/month")
            cluster.json("quota", "set", "month", "acme", "--limit", "5000/month")
            cluster.json("quota", "take", "month", "--key", "acme", "--cost", "7")
            harness.wait_until(lambda: "holder" not in cluster.json("describe", "expired"), "the lease expires")
        self.add_extents(cluster)
        with previous:
            for _ in range(2):
                self.fail_over(cluster)
                ageing.trim(cluster)
            holder = self.hold(cluster)
            verify = self.in_background(cluster, "verify", "--duration", "1h", "--clients", "4", "--quiet",
                                        "-o", "json")

        def check():
            self.wait_for_grants(cluster)
            holder.check()
            self.assertIsNone(verify.process.poll(), verify.lines)
            facts.check(cluster)
            refusal = cluster.json("renew", "expired", "--lease-id", expired["lease_id"], code=EXIT_LOST)
            self.assertEqual(refusal["outcome"], "NOT_RENEWED")
            usage, = cluster.json("quota", "usage", "month")["keys"]
            # A month may end during the test.
            used = sum(usage.get(period, {}).get("used_milli", 0) for period in ("previous", "current"))
            self.assertEqual((usage["key"], used, usage["current"]["limit_milli"]), ("acme", 7000, 5_000_000))

        check()
        for host in reversed(cluster.by_role()):
            self.assertEqual(cluster.json("status")["feature_level"], PREVIOUS_LEVEL, "an old node is still running")
            restart(host, harness.BINARY)
            check()
        wait_for_rise(cluster)
        with previous:
            facts.check_backup(str(next(cluster.folder.glob("hosts/*/backups/*.kept"))))
        cluster.json("quota", "usage", "month", "--closed")
        check()
        # The next leader and the restarted machine then depend on snapshots of the new level.
        ageing.trim(cluster)
        self.fail_over(cluster)
        self.assertEqual(cluster.json("status")["feature_level"], CURRENT_LEVEL)
        check()

        holder.finish()
        verify.send(signal.SIGINT)
        report = verify.wait(machines.DEADLINE)
        self.assertEqual((report.code, report.json["verdict"]), (0, "SOUND"), report)
        assert_whole_copies(cluster.by_role(), facts, self.path("raised"))
        print(f"\n{report.json['operations']} operations verified")

    def add_extents(self, cluster):
        """Makes the snapshots incremental."""
        standbys = cluster.by_role()[1:]

        def have_extents():
            cluster.json("bench", "locks", "--mode", "shared", "--concurrency", "256", "--request-ids", "remembered",
                         "--warm-up", "10ms", "--duration", "2s", "--quiet", "-n", ageing.NAMESPACE)
            return all(any(host.data.glob("extent-*.hfx")) for host in standbys)

        harness.wait_until(have_extents, lambda: f"each standby has an extent\n{cluster.logged()}", 2 * ageing.DEADLINE)

    def fail_over(self, cluster):
        """Cuts the power of the leader's machine, and starts it again once another machine leads."""
        leader, standby, _ = cluster.by_role()
        leader.power_off()
        harness.wait_until(
            lambda: cluster.json("status", "--endpoints", standby.name)["node"]["leader"] not in ("", leader.name),
            lambda: f"another leader\n{cluster.logged()}", machines.DEADLINE)
        leader.start()
        cluster.wait_healthy()

    def wait_for_grants(self, cluster):
        """Only `holdfast verify` acquires locks meanwhile."""
        goal = int(cluster.json("status")["fencing_token"]) + GRANTS_PER_STEP
        harness.wait_until(lambda: int(cluster.json("status")["fencing_token"]) >= goal,
                           lambda: f"`holdfast verify` gets grants\n{cluster.logged()}", machines.DEADLINE)


if __name__ == "__main__":
    machines.main()
