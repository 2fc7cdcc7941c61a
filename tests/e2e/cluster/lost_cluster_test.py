"""A cluster with generated settings loses its data, and comes back by one command without options."""

import json
import os
import pathlib
import shutil
import signal

from lib import cluster as external
from lib import harness, machines
from lib.backups import identities_in, read_tree, wait_for_backup
from lib.first_tokens import assert_from_clock

USAGE, UNAVAILABLE, NOT_ACQUIRED, NOT_PERMITTED = 64, 69, 75, 77
# This is above the clock until 2057.
HIGH_FLOOR = 10**15


def backups_of(host):
    return host.folder / "backups"


def restore_words(host, source=None):
    return "restore", str(source or backups_of(host)), str(host.data)


class Case(machines.TestCase):
    def first_token_after_block(self, cluster):
        refusal = cluster.json("acquire", "early", "--timeout", "60s", code=NOT_ACQUIRED)
        self.assertEqual(refusal["outcome"], "GRANTS_BLOCKED")
        cluster.json("namespace", "unblock", "--all", "--reason", "the old holders are gone")
        return int(cluster.json("acquire", f"new-{os.urandom(4).hex()}")["fencing_token"])

    def back_up_other_server(self):
        other = self.server(name="other")
        other.json("namespace", "create", "foreign")
        other.json("backup", self.path("foreign.hfb"))
        other.stop()
        return self.path("foreign.hfb")


class OwnEtcd(Case):
    def test_one_machine_refuses_what_would_lose_its_log(self):
        cluster = self.cluster(names="a")
        host, foreign = cluster["a"], self.back_up_other_server()
        wait_for_backup(backups_of(host))
        last = cluster.token("before")
        self.assert_error(host.run(*restore_words(host), "-o", "json"), UNAVAILABLE, contains="with a quorum")
        self.assertIn("with a quorum", host.json(*restore_words(host), "--dry-run")["would_refuse"])
        self.assertGreater(cluster.token("still-serving"), last)

        host.stop()
        before = read_tree(host.folder)
        self.assert_error(host.run(*restore_words(host, foreign), "-o", "json"), USAGE, contains="--accept-other-log")
        self.assertGreater(int(host.json(*restore_words(host), "--dry-run")["token_floor"]), last)
        self.assertEqual(read_tree(host.folder), before)

        shutil.rmtree(host.data)
        before = read_tree(host.folder)
        self.assert_error(host.run(*restore_words(host, foreign), "-o", "json"), USAGE, contains="--accept-other-log")
        host.json(*restore_words(host), "--dry-run")
        self.assertEqual(read_tree(host.folder), before)
        host.start()
        host.wait_logged("has backups of an earlier one")
        refused = cluster.run("cluster", "found", "--timeout", "10s", "-o", "json")
        self.assert_error(refused, USAGE, contains="holdfast restore")

        host.json(*restore_words(host, foreign), "--accept-other-log")
        self.assertGreater(self.first_token_after_block(cluster), last + 1)
        self.assertIn("foreign", cluster.run("namespace", "list").out)

    def test_revocations_outlast_the_loss_of_all_data_and_the_return_of_old_folders(self):
        cluster = self.cluster(options=("--app", "billing=default"))
        hosts, clients = [cluster[name] for name in "abc"], cluster.admin / "clients"
        first = hosts[0]

        def code_of(client, host):
            return harness.run("namespace", "list", "--profile", str(clients / client), "--endpoints", host.name).code

        cluster.json("identity", "add", "leaver", "--role", "admin")
        older = wait_for_backup(backups_of(first), lambda found: identities_in(found) == ["leaver"])["backup"]
        older = shutil.copy(older, self.folder)
        self.assertEqual([code_of(client, first) for client in ("billing", "leaver")], [0, 0])
        first.stop()
        self.assert_error(first.run(*restore_words(first), "-o", "json"), UNAVAILABLE, contains="with a quorum")
        first.start()
        cluster.wait_healthy()

        for host in hosts:
            (host.folder / "credentials/billing.token").write_text("the-next-token-of-billing\n")
            host.process.send_signal(signal.SIGHUP)
            host.wait_logged("a token was revoked")
        cluster.json("identity", "remove", "leaver")
        cluster.json("identity", "add", "joiner")
        wait_for_backup(backups_of(first), lambda found: identities_in(found) == ["joiner"])
        last = cluster.token("before")

        cluster.cut_power()
        for host in hosts:
            shutil.rmtree(host.data)
            host.copy_folder()  # It has the old token file.
        for host in hosts[1:]:
            shutil.rmtree(backups_of(host), ignore_errors=True)
        first.json(*restore_words(first, older))
        self.assertEqual(identities_in(first.json("recover")), ["joiner"])
        for host in hosts:
            host.start()
        cluster.wait_healthy()
        for host in hosts:
            self.assertEqual([code_of(client, host) for client in ("billing", "leaver", "joiner")],
                             [NOT_PERMITTED, NOT_PERMITTED, 0], host.name)
        self.assertGreater(self.first_token_after_block(cluster), last)


class TokensOfPeers(Case):
    """Only the other machines know that the tokens are above the clock."""

    def setUp(self):
        super().setUp()
        self.service = cluster = self.cluster()
        self.lost, *self.peers = hosts = [cluster[name] for name in "abc"]
        self.backup = self.path("old.hfb")
        cluster.json("backup", self.backup)
        cluster.cut_power()
        self.lost.json("recover", "--token-floor", str(HIGH_FLOOR))
        for host in hosts:
            host.start()
        cluster.wait_healthy()
        self.last = self.first_token_after_block(cluster)
        cluster.cut_power()
        self.lost.wipe()
        self.lost.copy_folder()

    def test_a_restore_uses_what_they_report(self):
        peer = self.peers[0]
        peer.start()
        self.lost.plug_in()
        harness.wait_until(lambda: peer.name in self.rows_with_data(), self.service.logged)
        self.assert_error(self.lost.run(*restore_words(self.lost, self.back_up_other_server()), "-o", "json"), USAGE,
                          contains=f"but {peer.name} has")
        done = self.lost.json(*restore_words(self.lost, self.backup), "--token-floor", "100")
        self.assertGreater(int(done["token_floor"]), self.last)
        for host in (self.lost, self.peers[1]):
            host.start()
        self.service.wait_healthy()
        self.assertGreater(self.first_token_after_block(self.service), self.last)

    def rows_with_data(self):
        status = json.loads(self.service.run("cluster", "status", "-o", "json").out)
        return [row["name"] for row in status.get("machines", []) if row["member"] not in ("unreachable", "waiting")]

    def test_one_that_was_silent_stops_the_grants_until_the_next_recovery(self):
        assert_from_clock(self, self.lost.json(*restore_words(self.lost, self.backup))["token_floor"])
        self.lost.start()
        self.service.json("acquire", "early", "--timeout", "60s", code=NOT_ACQUIRED)
        self.peers[0].start()
        self.lost.wait_logged(f"nothing is granted, because {self.peers[0].name} has seen token")
        harness.wait_until(lambda: "node" not in self.lost.children(), self.service.logged)
        self.assertIn("holdfast recover", self.service.run("cluster", "status").out)
        self.assertEqual(self.service.run("acquire", "early", "--timeout", "1s").code, UNAVAILABLE)

        self.assertGreater(int(self.lost.json("recover")["token_floor"]), self.last)
        self.peers[1].start()
        self.service.wait_healthy()
        self.assertGreater(self.first_token_after_block(self.service), self.last)


class ExternalEtcd(Case):
    def setUp(self):
        super().setUp()
        self.etcd = external.Etcd(self.folder, size=1)
        self.addCleanup(self.etcd.close)
        self.backups = pathlib.Path(self.path("backups"))
        self.node = self.server("--etcd", self.etcd.clients[0], "--node", "n0", "--node-listen",
                                f"127.0.0.1:{harness.free_port()}", "--set", f"backup.dir={self.backups}")
        self.node.json("namespace", "create", "kept", "--timeout", "30s")
        wait_for_backup(self.backups, lambda found: "kept" in found["contents"]["namespaces"])
        self.last = int(self.node.json("acquire", "before")["fencing_token"])

    def restore(self, source, *options, directory="data"):
        return harness.run("restore", str(source), self.path(directory), "--etcd", self.etcd.clients[0], *options,
                           "-o", "json")

    def test_a_node_begins_no_log_beside_its_backups(self):
        assert_from_clock(self, self.last)
        self.node.kill()
        shutil.rmtree(self.node.data_dir)
        self.etcd.replace()
        self.node.start(ready=False)
        harness.wait_until(lambda: f"holdfast restore {self.backups}" in self.node.logged(), self.node.logged)
        self.assertEqual(self.etcd.entries("/holdfast/"), [])
        self.node.kill()
        done = self.restore(self.backups)
        self.assertEqual(done.code, 0, done)
        self.node.start()
        self.assertGreater(self.first_token_after_block(self.node), self.last)
        self.assertIn("kept", self.node.run("namespace", "list").out)

    def test_a_refusal_and_a_dry_run_change_nothing(self):
        foreign = self.back_up_other_server()
        self.assert_error(self.restore(self.backups, directory="new"), UNAVAILABLE, contains="node n0 is running")
        self.node.stop()
        keys, files = self.etcd.entries("/holdfast/"), read_tree(self.node.data_dir)
        self.assert_error(self.restore(foreign, directory="far/away"), USAGE, contains="the log in etcd")
        for directory in ("data", "new"):
            planned = self.restore(self.backups, "--dry-run", directory=directory)
            self.assertEqual(planned.code, 0, planned)
            self.assertGreater(int(planned.json["token_floor"]), self.last)
        self.assertEqual((self.etcd.entries("/holdfast/"), read_tree(self.node.data_dir)), (keys, files))
        self.assertFalse(os.path.exists(self.path("new")) or os.path.exists(self.path("far")))

        shutil.rmtree(self.node.data_dir)
        done = self.restore(foreign, "--accept-other-log")
        self.assertEqual(done.code, 0, done)
        self.node.start()
        self.assertGreater(self.first_token_after_block(self.node), self.last)
        self.assertIn("foreign", self.node.run("namespace", "list").out)


if __name__ == "__main__":
    machines.main()
