"""The folders of a cluster: no command and no old copy undoes an edit, a renewal, a revocation or the founding."""

import hashlib
import json
import os
import pathlib
import shutil
import signal
import subprocess

from lib import harness, machines
from lib.certificates import DAY, age_api
from lib.first_tokens import assert_from_clock

USAGE, NOT_PERMITTED = 64, 77
ALLOW = 'allow = [{ prefix = "orders/", verbs = "lock" }]  # Nothing else.\n'
BILLING = ("--app", "billing=default")


def append(path, text):
    path.write_text(path.read_text() + text)


def contents(folder):
    return {path: path.read_text() for path in folder.rglob("*") if path.is_file()}


def hash_of(token):
    return f"sha256:{hashlib.sha256(token.strip().encode()).hexdigest()}\n"


def expire(cluster, credentials, names=("node", "api")):
    """Replaces certificates in a folder by ones that have expired, and that do not renew themselves."""
    for name in names:
        path, ca = credentials / f"{name}.pem", cluster.admin / f"ca/{name}-ca"
        request = subprocess.check_output(["openssl", "x509", "-x509toreq", "-copy_extensions", "copy", "-in", path,
                                           "-key", path.with_suffix(".key")])
        subprocess.run(["openssl", "x509", "-req", "-copy_extensions", "copy", "-CA", f"{ca}.pem", "-CAkey",
                        f"{ca}.key", "-days", "0", "-out", path], input=request, capture_output=True, check=True)


class Case(machines.TestCase):
    def init(self, cluster, *words, code=0):
        answer = harness.run("cluster", "init", str(cluster.admin.parent), *words)
        self.assertEqual(answer.code, code, answer)
        return answer.err


class Workstation(Case):
    def setUp(self):
        super().setUp()
        self.machines = self.cluster(options=BILLING, start=False)
        self.admin, self.desk = self.machines.admin, self.machines.admin.parent
        self.config = self.desk / "a.example/holdfast.toml"

    def test_init_keeps_edits_or_refuses(self):
        edits = ALLOW + '\n[global]\nregion = "eu"\netcd = ["127.0.0.1:2379"]\n'
        append(self.config, edits)
        job = self.admin / "clients/prometheus/prometheus.yml"
        for path in (job, self.admin / "env"):
            append(path, "# Mine\n")
        (self.admin / "endpoints").write_text("locks.example:443\n")
        notes = self.init(self.machines, "--app", "shop=default", "--nodes", "a.example,b.example,d.example")
        self.assertRegex(notes, "(?s)endpoints was edited.*kept the edits of global.etcd")
        for path in (self.config, self.desk / "d.example/holdfast.toml"):
            self.assertIn(edits + '\n[[identity]]\nname = "shop"', path.read_text())
        for path in (job, self.admin / "env"):
            self.assertRegex(path.read_text(), "(?s)d.example.*# Mine")
        self.assertEqual((self.admin / "endpoints").read_text(), "locks.example:443\n")

        self.config.write_text(self.config.read_text().replace('["default"]', '["mine"]'))
        (self.admin / "clients/shop/in-log").touch()
        before = contents(self.desk)
        self.assertIn("identity.billing.namespaces", self.init(self.machines, "--app", "billing=other", code=USAGE))
        self.assertIn("identity set", self.init(self.machines, "--app", "shop=other", code=USAGE))
        self.assertEqual(contents(self.desk), before)

    def test_init_follows_the_manifest_and_a_move(self):
        append(self.config, ALLOW)
        manifest = json.loads((self.admin / "cluster.json").read_text())
        manifest["identities"].pop()
        (self.admin / "cluster.json").write_text(json.dumps(manifest))
        moved = self.desk.rename(self.path("moved"))
        self.assertEqual(harness.run("cluster", "init", str(moved)).code, 0)
        self.assertNotRegex((moved / "a.example/holdfast.toml").read_text(), "billing|allow")
        self.assertNotIn("workstation", (moved / "admin/env").read_text())

    def test_machines_get_hashes_and_a_deleted_one_stays_deleted(self):
        for token in self.admin.rglob("token"):
            self.assertNotIn(token.read_text().strip(), str(contents(self.config.parent)))
        token, listed = self.admin / "clients/billing/token", self.config.parent / "credentials/billing.token"
        listed.write_text(hash_of("another"))
        self.init(self.machines)
        token.unlink()
        self.init(self.machines)
        self.assertEqual(listed.read_text(), hash_of("another") + hash_of(token.read_text()))

    def test_the_folders_of_release_0_3_0_get_hashes_of_new_tokens(self):
        manifest = json.loads((self.admin / "cluster.json").read_text())
        del manifest["hashes_tokens"], manifest["issued_tokens"], manifest["location"], manifest["identities"][-1]
        (self.admin / "cluster.json").write_text(json.dumps(manifest))
        (self.admin / "last-written.json").unlink()
        self.init(self.machines, "--app", "shop=default")
        self.assertNotIn("billing", self.config.read_text())
        self.assertEqual((self.config.parent / "credentials/shop.token").read_text(),
                         hash_of((self.admin / "clients/shop/token").read_text()))

    def test_the_permit_and_the_retired_settings_of_release_0_4_0_go_without_a_note(self):
        current = self.config.read_text()
        self.assertNotRegex(current, "feature_level|permit")
        machines.add_permit(self.config.parent)
        self.assertEqual(self.init(self.machines, "--no-permit"), "")
        self.assertEqual(self.config.read_text(), current)
        self.assertEqual(list(self.desk.rglob("permit")), [])


class Install(Case):
    def install(self, cluster, code=0):
        """Runs the command with a private /etc and /var, and with a systemctl that does nothing."""
        script = 'mount --bind etc /etc; mount --bind var /var; PATH=$PWD:$PATH exec "$0" cluster install "$1"'
        done = subprocess.run([*cluster["a"].enter, "unshare", "--mount", "sh", "-ec", script,
                               os.path.abspath(harness.BINARY), cluster.admin.parent / "a.example"],
                              cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done)
        return done.stdout + done.stderr

    def create_system(self):
        root = pathlib.Path(self.folder)
        for name in ("etc/systemd/system", "var/lib", "var/log"):
            (root / name).mkdir(parents=True)
        for name in ("hosts", "ld.so.cache", "nsswitch.conf"):
            shutil.copy(f"/etc/{name}", root / "etc")
        (root / "etc/systemd/system/holdfast.service").touch()
        (root / "etc/passwd").write_text("holdfast:x:0:0::/:/bin/false\n")
        (root / "systemctl").symlink_to("/bin/true")
        return root

    def replace_single_server(self, *commands):
        """Installs a cluster where the package's server has run. Returns the output, and the remaining backups."""
        root = self.create_system()
        backups = root / "var/lib/holdfast/backups"
        backups.parent.mkdir()
        (root / "etc/holdfast").mkdir()
        shutil.copy(f"{harness.REPOSITORY}/deploy/holdfast.toml", root / "etc/holdfast")
        server = self.server("--set", f"backup.dir={backups}", name="var/lib/holdfast/data")
        for command in commands:
            self.assertEqual(server.run(*command).code, 0)
        harness.wait_until(lambda: list(backups.glob("*.hfb")), server.logged)
        self.assertEqual(server.stop(), 0)
        return self.install(self.cluster(names="a", start=False)), list(backups.glob("*.hfb"))

    def test_a_server_that_has_granted_nothing_does_not_prevent_the_founding(self):
        printed, backups = self.replace_single_server()
        self.assertNotIn("migrate", printed)
        self.assertEqual(backups, [])

    def test_a_server_that_has_granted_a_lock_keeps_its_backups(self):
        printed, backups = self.replace_single_server(("lock", "a", "--", "true"))
        self.assertIn("holdfast migrate", printed)
        self.assertNotEqual(backups, [])

    def test_keeps_edits_and_refuses_another_cluster(self):
        root = self.create_system()
        cluster = self.cluster(options=BILLING, start=False)
        machines.add_permit(cluster.admin.parent / "a.example")
        self.install(cluster)

        installed = root / "etc/holdfast"
        self.assertEqual(list(installed.rglob("permit")), [])
        append(installed / "holdfast.toml", ALLOW)
        (installed / "credentials/billing.token").write_text(hash_of("another"))
        self.init(cluster, "--app", "shop=default")
        for _ in range(2):
            self.assertIn("identity.billing.allow", self.install(cluster))
            self.assertIn(ALLOW + '\n[[identity]]\nname = "shop"', (installed / "holdfast.toml").read_text())
            self.assertEqual((installed / "credentials/billing.token").read_text(), hash_of("another"))

        before = contents(installed)
        shutil.rmtree(cluster.admin.parent)
        self.init(cluster, "--nodes", "a.example,b.example,c.example")
        self.assertIn("another cluster", self.install(cluster, USAGE))
        self.assertEqual(contents(installed), before)


class Running(Case):
    def test_stored_folders_found_no_second_cluster(self):
        cluster = self.cluster(start=False, names="ab")
        cluster.deploy("a")
        cluster.json("cluster", "found", "--timeout", "1s", code=69)
        interrupted = self.in_background(cluster, "cluster", "found")
        cluster.deploy("b")
        cluster["a"].wait_logged("founding a new cluster")
        interrupted.close()
        self.assertTrue(cluster.json("cluster", "found")["healthy"])
        assert_from_clock(self, cluster.token("first"))

        for name in "ab":
            cluster[name].wipe()
        self.init(cluster)
        cluster.deploy("ab")
        self.assert_error(cluster.run("cluster", "found", "-o", "json"), USAGE, contains="has run before")
        self.assertEqual([row["member"] for row in cluster.json("cluster", "status", code=1)["machines"]],
                         ["waiting"] * 2)

    def test_a_new_machine_gets_the_settings_of_its_peers(self):
        cluster = self.cluster(options=BILLING)
        billing = cluster.admin / "clients/billing"
        in_log = shutil.copytree(billing, billing.with_name("shop"))
        leaked, token = hash_of((billing / "token").read_text()), "a-token-from-the-machines\n"
        for name in "ab":
            (cluster[name].folder / "credentials/billing.token").write_text(token)
            cluster[name].process.send_signal(signal.SIGHUP)
        append(pathlib.Path(cluster["a"].config), ALLOW)
        cluster["c"].wipe()
        words = ("cluster", "replace", "c.example", "--with", "d.example", "--no-wait")
        self.assert_error(cluster.run(*words, "-o", "json"), USAGE, contains="differ in identity.billing.allow")
        cluster.json(*words, "--like", "a.example")
        self.init(cluster)
        self.assertNotRegex(str(contents(cluster.admin.parent / "d.example")), f"{leaked.strip()}|{token.strip()}")
        self.assertIn("d.example", (in_log / "endpoints").read_text())

        cluster.deploy("d")
        cluster.wait_healthy()
        (billing / "token").write_text(token)
        for resource, code in (("orders/1", 0), ("stock/1", NOT_PERMITTED)):
            answer = harness.run("acquire", resource, "--profile", str(billing), "--endpoints", "d.example")
            self.assertEqual(answer.code, code, answer)

    def test_old_folders_undo_no_revocation_even_on_a_wiped_or_damaged_machine(self):
        cluster = self.cluster(options=BILLING)
        hosts, clients = [cluster[name] for name in "abc"], cluster.admin / "clients"
        cluster.json("identity", "import", "billing")
        cluster.json("identity", "remove", "billing")
        cluster.json("identity", "add", "shop")
        leaked = shutil.copytree(cluster.admin, self.path("leaked"))
        (cluster.admin / "token").write_text("the-new-token-of-the-administrator")
        for host in hosts:
            shutil.copy(cluster.admin / "token", host.folder / "credentials/admin.token")
            host.process.send_signal(signal.SIGHUP)
            host.wait_logged("a token was revoked")
        cluster.json("cluster", "renew")
        hosts[1].stop()
        memory = hosts[1].data / "tokens"
        memory.write_bytes(memory.read_bytes().replace(b"revoked", b"\xf2evoked"))
        hosts[2].wipe()
        hosts[0].copy_folder()
        cluster.deploy("bc")
        cluster.wait_healthy()
        for host in hosts:
            host.process.send_signal(signal.SIGHUP)
            host.wait_logged("which stays revoked")
            self.assertIn("REVOKED_TOKEN_LISTED", str(cluster.json("status", "--endpoints", host.name)))
            self.assertEqual([harness.run("whoami", "--endpoints", host.name, "--profile", str(profile)).code
                              for profile in (leaked, clients / "billing", clients / "shop")],
                             [NOT_PERMITTED, NOT_PERMITTED, 0])

    def test_old_folders_undo_no_renewal(self):
        cluster = self.cluster(names="a")
        host, desk = cluster["a"], cluster.admin.parent / "a.example"

        def certificates(folder):
            return [(folder / f"credentials/{name}.pem").read_text() for name in ("node", "api")]

        old = shutil.copytree(desk, desk.with_name("old"))
        cluster.json("cluster", "renew")
        self.assertNotEqual(certificates(desk), certificates(old))
        self.assertEqual(certificates(desk), certificates(host.folder))
        host.copy_folder("old")
        harness.wait_until(lambda: certificates(host.folder) == certificates(desk), host.logged)

        host.stop()
        expire(cluster, old / "credentials", ["node"])
        age_api(old / "credentials", -DAY, 365 * DAY)
        host.copy_folder("old")
        host.start()
        self.assertEqual(certificates(desk), certificates(host.folder))
        cluster.token("after-restart")

    def test_a_single_server_keeps_a_valid_certificate(self):
        cluster = self.cluster(options=("--alias", "127.0.0.1"), start=False)
        files = cluster.admin.parent / "a.example/credentials"
        server = harness.Daemon(self.path("server.log"))
        server.launch([harness.BINARY, "server", "--data-dir", self.path("data"), "--set", f"tls.cert={files}/api.pem",
                       "--set", f"tls.key={files}/api.key"], "holdfast is ready")
        self.addCleanup(server.kill)
        expire(cluster, files)
        server.process.send_signal(signal.SIGHUP)
        harness.wait_until(lambda: "api.pem has expired" in server.logged(), server.logged)
        self.assertEqual(harness.run("acquire", "x", "--ca", str(cluster.admin / "ca.pem")).code, 0)

    def test_root_replaces_a_lost_workstation(self):
        """These are the steps of docs/operating/cluster.md."""
        options = (*BILLING, "--alias", "locks.example", "--zone", "b.example=west", "--days", "90")
        cluster = self.cluster(options=options)
        hosts, admin = [cluster[name] for name in "abc"], cluster.admin
        lease = cluster.json("acquire", "held", "--ttl", "9m")["lease_id"]
        lost = admin.parent.rename(self.path("lost")) / "admin"
        self.assertTrue(hosts[0].json("cluster", "replace", "c.example", "--force")["healthy"])

        hosts[1].json("cluster", "invite", self.path("invitation.json"))
        names = ",".join(host.name for host in hosts)
        adopt = ("cluster", "adopt", "--invitation", self.path("invitation.json"), "--dir", str(admin.parent))
        self.assertIn("remove each machine that you do not trust", harness.run(*adopt, "a.example,b.example").err)
        self.assertIn("replace the administrator's token", harness.run(*adopt, names, "--dry-run").out)
        self.assertFalse(admin.exists())
        answer = harness.run(*adopt, names, timeout=4 * machines.DEADLINE)
        self.assertEqual((answer.code, "--clients-ready" in answer.out), (75, True), answer)
        for host in hosts:
            at = ("whoami", "--endpoints", host.name)
            self.assertEqual((cluster.run(*at).code, harness.run(*at, "--profile", str(lost)).code), (0, NOT_PERMITTED))
            self.assertFalse((host.data / "invitation.pem").exists())
        for key in ("nodes", "aliases", "zones", "days"):
            self.assertEqual(*(json.loads((each / "cluster.json").read_text())[key] for each in (admin, lost)))
        self.assertIn("--clients-ready", cluster.run("cluster", "add", "d.example").err)
        cluster.json("cluster", "replace-ca", names, "--clients-ready")
        self.assertIn("unreachable", harness.run("cluster", "status", "--profile", str(lost)).out)
        cluster.json("cluster", "add", "d.example", "--no-wait")
        hosts[0].wipe()
        cluster.deploy("ad")
        cluster.wait_healthy()
        self.assertEqual(cluster.json("renew", "held", "--lease-id", lease)["outcome"], "RENEWED")
        cluster.json("acquire", "x", "--token-file", str(lost / "clients/billing/token"), "--endpoints", "d.example")


if __name__ == "__main__":
    machines.main()
