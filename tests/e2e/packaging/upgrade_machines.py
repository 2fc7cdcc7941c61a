"""Upgrades an aged cluster that runs its own etcd from the previous release, one machine at a time.

`./dev release --test` runs this. It needs that release's program in HOLDFAST_PREVIOUS.
"""

import os
import signal
from unittest import mock

from lib import ageing, harness, machines

LEVEL = 7  # The highest feature level of the current release.
GRANTS_PER_STEP = 50
EXIT_LOST = 76


def assert_whole_copies(hosts, facts, prefix):
    for host in hosts:
        backup = f"{prefix}-{host.name}.hfb"
        host.json("backup", str(host.data), backup)
        facts.check_backup(backup)


class Upgrade(machines.TestCase):
    def assert_upgrade_makes_whole_copies(self, order):
        """The leader of 0.3.0 has no snapshot. No load follows the upgrade, so none becomes due either."""
        with mock.patch.object(harness, "BINARY", os.environ["HOLDFAST_PREVIOUS"]):
            cluster, facts = self.aged_cluster()
        hosts = cluster.by_role()
        for host in order(hosts):
            self.assertEqual(host.stop(), 0)
            host.program = harness.BINARY
            host.start()
            cluster.wait_healthy()
            facts.check(cluster)
        self.assertEqual(cluster.json("status")["feature_level"], facts.level)
        assert_whole_copies(hosts, facts, self.path("upgraded"))

        # They stay whole when the log is trimmed again.
        ageing.trim(cluster)
        assert_whole_copies(hosts, facts, self.path("trimmed"))
        leader = cluster[cluster.leader()]
        cluster.cut_power()
        leader.json("recover", "--token-floor", "1000000")
        leader.start()
        facts.check(cluster, recovered=True)

    def test_an_identity_moves_into_the_log_and_new_machines_get_hashes(self):
        with mock.patch.object(harness, "BINARY", os.environ["HOLDFAST_PREVIOUS"]):
            cluster = self.cluster(options=("--app", "billing=default"))
        token = cluster.admin / "clients/billing/token"
        as_billing = ("--token-file", str(token))
        lease = cluster.json("acquire", "held", "--ttl", "5m", *as_billing)["lease_id"]
        a, b, c = cluster.by_role()
        for host, program in ((b, harness.BINARY), (b, a.program), *((host, harness.BINARY) for host in (a, b, c))):
            host.stop()
            host.program = program
            host.start()
            cluster.wait_healthy()
            cluster.json("identity", "import", "billing", "--endpoints", host.name, code=64)
        harness.wait_until(lambda: cluster.run("feature-level", "7").code == 0, "the level rises")
        cluster.json("identity", "import", "billing")
        cluster.json("cluster", "add", "d.example", "--no-wait")
        cluster.deploy("d")
        cluster.wait_healthy()
        self.assertNotIn(token.read_text().strip(), (cluster["d"].folder / "credentials/billing.token").read_text())
        cluster.json("renew", "held", "--lease-id", lease, "--endpoints", "d.example", *as_billing)
        self.assertNotIn("IDENTIT", str(cluster.json("status", "--endpoints", "d.example")["node_alarms"]))

    def test_replace_ca_converts_the_certificates_and_the_last_release_can_be_put_back(self):
        with mock.patch.object(harness, "BINARY", os.environ["HOLDFAST_PREVIOUS"]):
            cluster = self.cluster(names="a")
        host, previous, command = cluster["a"], cluster["a"].program, ("cluster", "replace-ca", "a.example")
        self.assertIn("must be upgraded first", cluster.run(*command).err)
        self.assertEqual(harness.run("cluster", "init", str(cluster.admin.parent)).code, 0)
        self.assertNotIn("audit_keep", (cluster.admin.parent / "a.example/holdfast.toml").read_text())
        for program in (harness.BINARY, previous):
            host.stop()
            host.program = program
            host.start()
            cluster.wait_healthy()
            if program == harness.BINARY:
                cluster.json(*command, code=75)
                cluster.json(*command, "--clients-ready")
            cluster.token("works")
        self.assertEqual((host.folder / "credentials/api.pem").read_text().count("BEGIN CERTIFICATE"), 2)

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
            self.assertEqual(facts.level, LEVEL - 1)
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
            self.assertNotEqual(cluster.run("feature-level", str(LEVEL)).code, 0, "an old node is still running")
            self.assertEqual(host.stop(), 0)
            host.program = harness.BINARY
            host.start()
            cluster.wait_healthy()
            check()
        self.assertEqual(cluster.json("status")["feature_level"], facts.level, "going back is possible")

        harness.wait_until(lambda: cluster.run("feature-level", str(LEVEL)).code == 0, "the level rises")
        cluster.json("quota", "usage", "month", "--closed")
        check()
        # The next leader and the restarted machine then depend on snapshots of the new level.
        ageing.trim(cluster)
        self.fail_over(cluster)
        self.assertEqual(cluster.json("status")["feature_level"], LEVEL)
        check()

        holder.finish()
        verify.send(signal.SIGINT)
        report = verify.wait(machines.DEADLINE)
        self.assertEqual((report.code, report.json["verdict"]), (0, "SOUND"), report)
        assert_whole_copies(cluster.by_role(), facts, self.path("raised"))
        print(f"\n{report.json['operations']} operations verified")

    def add_extents(self, cluster):
        """Makes the snapshots incremental. The load generator is the current one, which has TLS in this mode."""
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
