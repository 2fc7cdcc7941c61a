"""Upgrades an aged cluster that runs its own etcd from the previous release, one machine at a time.

`./dev release --test` runs this. It needs that release's program in HOLDFAST_PREVIOUS.
"""

import os
from unittest import mock

from lib import ageing, harness, machines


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
        self.assert_whole_copies(hosts, facts, "upgraded")

        # They stay whole when the log is trimmed again.
        ageing.trim(cluster)
        self.assert_whole_copies(hosts, facts, "trimmed")
        leader = cluster[cluster.leader()]
        cluster.cut_power()
        leader.json("recover", "--token-floor", "1000000")
        leader.start()
        facts.check(cluster, recovered=True)

    def assert_whole_copies(self, hosts, facts, stage):
        for host in hosts:
            backup = self.path(f"{stage}-{host.name}.hfb")
            host.json("backup", str(host.data), backup)
            facts.check_backup(backup)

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


if __name__ == "__main__":
    machines.main()
