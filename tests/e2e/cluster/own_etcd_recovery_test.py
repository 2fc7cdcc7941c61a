"""Backup, restore, recovery and migration of a cluster that runs its own etcd."""

import shutil
import subprocess

from lib import cluster as external
from lib import ageing, harness, machines
from lib.wall_clock import WallClockShim

USAGE, UNAVAILABLE, NOT_ACQUIRED = 64, 69, 75
# This is above the clock until 2057.
HIGH_FLOOR = 10**15


class Recovery(machines.TestCase):
    def assert_blocked_then_above(self, cluster, floor):
        refusal = cluster.json("acquire", "new", "--timeout", "60s", code=NOT_ACQUIRED)
        self.assertEqual(refusal["outcome"], "GRANTS_BLOCKED")
        cluster.json("namespace", "unblock", "--all", "--reason", "the old holders are gone")
        self.assertGreater(cluster.token("new"), floor)

    def test_a_survivor_that_was_cut_off_first(self):
        cluster, facts = self.aged_cluster()
        cluster.make_standby("c.example")  # In own_etcd_whole_copies_test.py, the leader survives.
        cluster.json("namespace", "create", "before")
        survivor = cluster["c"]
        old_log = (survivor.folder / "data/log-id").read_text()
        self.assert_error(survivor.run("recover", "-o", "json"), UNAVAILABLE,
                          contains="still belongs to a cluster with a quorum")
        harness.wait_until(lambda: "before" in cluster.run("namespace", "list", "--endpoints", "c.example").out, "c")

        survivor.unplug()
        cluster.json("namespace", "create", "after", "--timeout", "30s")
        unseen = int(cluster.json("acquire", "unseen", "--ttl", "5m")["fencing_token"])
        cluster["a"].wipe()
        cluster["b"].wipe()
        survivor.plug_in()
        cluster.deploy("ab")
        cluster["a"].wait_logged("cannot join the cluster of c.example until it has a quorum; if most machines "
                                 "have lost their disks, run `holdfast recover`")
        self.assert_error(cluster.run("cluster", "replace", "a.example", "-o", "json"), UNAVAILABLE, contains="quorum")
        self.assert_error(cluster["a"].run("recover", "-o", "json"), UNAVAILABLE,
                          contains="this machine has no data, but c.example has")
        single = self.server()
        single.stop()
        self.assert_error(cluster["a"].run("migrate", single.data_dir, str(cluster["a"].folder / "data"), "-o", "json"),
                          UNAVAILABLE, contains="to be empty, but c.example has data")

        # An interrupted recovery changes nothing, and the supervisor carries on.
        record = (survivor.folder / "data/cluster.json").read_text()
        with subprocess.Popen([*survivor.enter, harness.BINARY, "recover", "--config", survivor.config]) as first:
            harness.wait_until((survivor.folder / "data/recovering/etcd.log").exists, "the private etcd")
            first.kill()
        harness.wait_until(lambda: "etcd" in survivor.children(), "the old member")
        self.assertEqual((survivor.folder / "data/cluster.json").read_text(), record)

        done = survivor.run("recover", "-o", "json")
        self.assertEqual(done.code, 0, done)
        self.assertNotEqual(done.json["log_id"], old_log)
        self.assertIn("may be missing", done.json["access"])
        self.assertEqual([row["name"] for row in done.json["identities"]], ["aged"])
        cluster.wait_healthy()
        names = [row["namespace"] for row in cluster.json("namespace", "list")["namespaces"]]
        self.assertEqual(("before" in names, "after" in names), (True, False))
        self.assertEqual(cluster.json("acquire", "unseen", code=NOT_ACQUIRED)["outcome"], "GRANTS_BLOCKED")
        facts.check(cluster, recovered=True)
        self.assert_blocked_then_above(cluster, unseen)

    def test_machines_of_the_old_cluster_give_way_when_they_return(self):
        cluster, facts = self.aged_cluster()
        leader, *standbys = cluster.by_role()
        leader.power_off()
        # A request that a standby has passed on to the old leader would have an unknown outcome.
        harness.wait_until(lambda: cluster.leader() != leader.name, "another leader")
        cluster.json("namespace", "create", "lost", "--timeout", "30s")
        last = cluster.token("lost")
        self.assertEqual(leader.run("recover").code, 0)
        # The two others still serve the old log when they meet the recovered machine.
        leader.start()
        cluster.wait_healthy()
        for host in standbys:
            self.assertEqual(len(list(host.folder.glob("data/before-recovery-*/etcd"))), 1)
        self.assertNotIn("lost", cluster.run("namespace", "list").out)
        facts.check(cluster, recovered=True)
        self.assert_blocked_then_above(cluster, last)

    def test_a_wiped_machine_with_an_outdated_list_rejoins_even_after_a_restore(self):
        cluster = self.cluster()
        for old, new in ("bd", "ce"):
            replace = ("cluster", "replace", f"{old}.example", "--with", f"{new}.example")
            cluster.json(*replace, "--no-wait")
            cluster.deploy(new)
            cluster.json(*replace)
            cluster[old].power_off()
        backup = self.path("nightly.hfb")
        cluster.json("backup", backup)
        held = cluster.json("acquire", "ledger", "--ttl", "10m")["fencing_token"]
        stale = cluster["a"]
        self.assertNotIn("d.example", (stale.folder / "holdfast.toml").read_text())

        stale.power_off()
        shutil.rmtree(stale.data)
        stale.start()
        cluster.wait_healthy()

        # Without its supervisor, nothing tells the command of the other two machines.
        stale.power_off()
        shutil.rmtree(stale.data)
        stale.plug_in()
        stale.json("restore", backup, str(stale.data))
        stale.start()
        stale.wait_logged("the recovery did not know of a quorum")
        self.assertEqual(list(cluster.wait_healthy()), ["a.example", "d.example", "e.example"])
        for name in "de":
            self.assertEqual(list(cluster[name].data.glob("before-recovery-*")), [])
        self.assertEqual(cluster.json("describe", "ledger")["holder"]["fencing_token"], held)

    def test_a_machine_that_has_seen_tokens_above_the_floor_refuses_to_join(self):
        cluster, _ = self.aged_cluster()
        cluster["c"].power_off()
        leader = cluster[harness.wait_until(lambda: cluster.leader() != "c.example" and cluster.leader(), "a leader")]
        last = [cluster.token("before") for _ in range(3)][-1]
        for folder in ("data", "backups"):
            shutil.rmtree(cluster["c"].folder / folder, ignore_errors=True)
        clock = WallClockShim(self)
        clock.shift(-3600)  # Nothing is left that could show how slow this clock is.
        done = cluster["c"].run("recover", "-o", "json", prefix=("env", *map("=".join, clock.env.items())))
        self.assertEqual(done.code, 0, done)
        cluster["c"].start()
        leader.wait_logged(f"with the token floor {done.json['token_floor']}, but this machine has seen token {last}")
        self.assertEqual(leader.children(), {})

    def test_restores_a_backup_after_all_machines_are_lost(self):
        cluster, facts = self.aged_cluster()
        cluster.json("namespace", "create", "payments")
        backup = self.path("cluster.hfb")
        leader = cluster[cluster.leader()]
        leader.json("backup", str(leader.data), backup)
        last = cluster.token("after-the-backup")
        for name in "abc":
            cluster[name].wipe()
        cluster.deploy("ac")
        cluster["b"].copy_folder()
        cluster["b"].plug_in()
        done = cluster["b"].run("restore", backup, str(cluster["b"].folder / "data"))
        self.assertEqual(done.code, 0, done)
        self.assertIn("may be missing", done.out)
        self.assertRegex(done.out, r"\baged +user\b")
        cluster["b"].start()
        cluster.wait_healthy()
        self.assertIn("payments", cluster.run("namespace", "list").out)
        facts.check(cluster, recovered=True)
        self.assert_blocked_then_above(cluster, last)

        # Without any state, the block covers every default policy. A second recovery keeps the floor of the first.
        for name in "abc":
            cluster[name].power_off()
            shutil.rmtree(cluster[name].folder / "data")
            shutil.rmtree(cluster[name].folder / "backups", ignore_errors=True)
        first = cluster["a"].json("recover", "--token-floor", str(HIGH_FLOOR))
        self.assertEqual(int(first["token_floor"]), HIGH_FLOOR)
        self.assertGreaterEqual(first["blocked_ms"], 7 * 86_400_000)
        self.assertGreaterEqual(int(cluster["a"].json("recover", "--token-floor", "5")["token_floor"]), HIGH_FLOOR)
        cluster["a"].start()
        self.assert_blocked_then_above(cluster, HIGH_FLOOR)

    def test_moves_a_single_server_with_its_locks(self):
        with ageing.single_server(self.path("single")) as single:
            facts = ageing.age(single)
            held = single.json("acquire", "held", "--ttl", "10m")
        cluster = self.cluster(*machines.AGEING, start=False)
        cluster.deploy("abc")
        self.assert_error(cluster["a"].run("migrate", single.data_dir, self.path("elsewhere"), "-o", "json"), USAGE,
                          contains="this machine uses")
        cluster.wait_status(lambda status: all(row["member"] == "waiting" for row in status["machines"]), "all three")
        cluster["b"].wait_logged("needs a permit")
        done = cluster["a"].run("migrate", single.data_dir, str(cluster["a"].folder / "data") + "/")
        self.assertEqual(done.code, 0, done)
        cluster.wait_healthy()
        self.assertEqual(cluster.json("describe", "held")["holder"]["fencing_token"], held["fencing_token"])
        self.assertGreater(cluster.token("new"), int(held["fencing_token"]))
        facts.check(cluster)

    def test_moves_a_cluster_from_an_external_etcd(self):
        old = external.Cluster(*ageing.SETTINGS, size=2)
        self.addCleanup(old.close)
        facts = ageing.age(old)
        last = int(old.json("acquire", "held", "--ttl", "10m")["fencing_token"])
        leader = old.nodes[old.wait_leader()]
        for node in sorted(old.nodes, key=lambda node: node is leader):
            node.stop()
        backup = self.path("old.hfb")
        done = harness.run("backup", leader.data_dir, backup, "--etcd", old.etcd.clients[0])
        self.assertEqual(done.code, 0, done)
        cluster = self.cluster(*machines.AGEING, start=False)
        cluster.deploy("abc")
        cluster["a"].json("restore", backup, str(cluster["a"].data))
        cluster.wait_healthy()
        self.assertEqual(cluster.json("describe", "held")["holder"]["fencing_token"], str(last))
        facts.check(cluster, recovered=True)
        self.assert_blocked_then_above(cluster, last)


if __name__ == "__main__":
    machines.main()
