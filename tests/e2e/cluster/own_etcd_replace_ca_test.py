"""`holdfast cluster replace-ca` locks out other machines, and ends no lock."""

import pathlib
import shutil
import ssl
import subprocess

from lib import ageing, certificates, harness, machines
from lib.certificates import DAY

USAGE, WAITS = 64, 75
PORTS = range(7430, 7434)  # Those of the node, the supervisor, and etcd's clients and peers.


def hosts_of(names):
    return ",".join(f"{name}.example" for name in names)


def keys_of(folder):
    return {path.read_text() for path in folder.rglob("*.key")}


class ReplaceCa(machines.TestCase):
    def replace(self, cluster, names, *words, code=WAITS):
        call = self.in_background(cluster, "cluster", "replace-ca", hosts_of(names), "-o", "json", *words)
        answer = call.wait(timeout=4 * machines.DEADLINE)
        self.assertEqual(answer.code, code, f"{answer}\n{cluster.logged()}")
        return answer.out

    def open_ports(self, credentials, names):
        """Returns the listeners that accept this machine's certificate."""
        def accepts(host, port):
            done = subprocess.run(["curl", "-sk", "--max-time", "5", "--cert", credentials / "node.pem", "--key",
                                   credentials / "node.key", "--tls-max", "1.2", "-w", "%{time_appconnect}", "-o",
                                   "/dev/null", f"https://{host}:{port}/"], capture_output=True, check=False)
            return float(done.stdout) > 0
        return {(name, port) for name in names for port in PORTS if accepts(f"{name}.example", port)}

    def test_a_removed_machine_that_still_runs_is_locked_out(self):
        cluster, facts = self.aged_cluster(names="abcd")
        holder, thief = self.hold(cluster), cluster["d"]
        stolen, old_keys = thief.folder / "credentials", keys_of(cluster.folder)
        old_ca = shutil.copy(cluster.admin / "ca.pem", self.path("old-ca.pem"))
        old_folder = shutil.copytree(cluster.admin.parent / "a.example", self.path("old-a"))
        self.assertIn("d.example", self.replace(cluster, "abc", code=USAGE))
        cluster.json("cluster", "remove", "d.example")
        self.replace(cluster, "abcd", code=USAGE)
        self.replace(cluster, "abc", "--clients-ready", code=USAGE)
        self.assertEqual(len(self.open_ports(stolen, "abc")), 12)
        with open(self.path("watched"), "w") as output:
            watch = subprocess.Popen(["etcdctl", *cluster["a"].etcdctl_flags()[:1], *thief.etcdctl_flags()[1:], "watch",
                                      "secret"], stdout=output, stderr=subprocess.DEVNULL)
        self.addCleanup(watch.wait)
        self.addCleanup(watch.kill)
        watched = pathlib.Path(self.path("watched"))
        harness.wait_until(lambda: cluster.etcdctl("a", "put", "secret", "before") and watched.read_text(), "a watch")

        self.assertIn("--clients-ready", self.replace(cluster, "abc"))
        self.assertTrue(thief.is_running())
        self.assertEqual(self.open_ports(stolen, "abc"), set())
        self.assertEqual(cluster.etcdctl("a", "put", "secret", "after").returncode, 0)
        certificates.served_serial("a.example", 7422, old_ca)

        self.replace(cluster, "abc", "--clients-ready", code=0)
        for name in "abc":
            certificates.served_serial(f"{name}.example", 7422, cluster.admin / "clients/prometheus/ca.pem")
            self.assertEqual(keys_of(cluster[name].folder) & old_keys, set())
        with self.assertRaises(ssl.SSLCertVerificationError):
            certificates.served_serial("a.example", 7422, old_ca)
        self.assertEqual(keys_of(cluster.admin) & old_keys, set())
        self.assertNotIn(pathlib.Path(old_ca).read_text(), (cluster.admin / "ca.pem").read_text())
        self.assertNotIn("after", watched.read_text())

        # An old folder lets nobody back in, and a wiped machine returns from its new one.
        cluster["a"].stop()
        shutil.copytree(old_folder, cluster["a"].folder, dirs_exist_ok=True)
        cluster["a"].start()
        cluster.wait_healthy()
        cluster["b"].wipe()
        cluster.deploy("b")
        cluster.wait_healthy()
        self.assertEqual(self.open_ports(stolen, "abc"), set())
        self.assertIn("move the folder away", cluster.run("cluster", "add", "d.example", "--no-wait").err)
        thief.stop()
        holder.finish()
        facts.check(cluster)

    def test_it_converts_old_cas_without_their_keys_although_another_folder_has_begun(self):
        certificates.create_released_authorities(pathlib.Path(self.folder) / "workstation/admin")
        cluster = self.cluster(*ageing.SETTINGS)
        holder = self.hold(cluster)
        for path in cluster.admin.glob("ca/*.key"):
            path.unlink()

        other = pathlib.Path(shutil.copytree(cluster.admin.parent, self.path("other")), "admin")
        first = harness.Background(["cluster", "replace-ca", hosts_of("abc"), "--profile", str(other)])
        self.addCleanup(first.close)
        harness.wait_until(lambda: cluster["a"].logged().count("the credentials were replaced") == 2, cluster.logged,
                           2 * machines.DEADLINE)
        first.close()
        cluster["a"].power_off()  # It has just got its new key, from a CA that only the other folder has.
        cluster["a"].start()
        self.assertIn("is replacing the CAs", cluster.run("cluster", "renew").err)
        self.replace(cluster, "abc")
        self.replace(cluster, "abc", "--clients-ready", code=0)
        holder.finish()
        files = cluster["c"].folder / "credentials"
        self.assertGreater(certificates.seconds_left(files / "node.pem"), 3600 * DAY)
        cluster["c"].stop()
        (cluster["c"].data / "newest-api.pem").unlink()
        certificates.age_api(files, -DAY, 365 * DAY)
        cluster["c"].start()
        cluster.wait_healthy()
        certificates.served_serial("c.example", 7422, cluster.admin / "ca.pem")
        self.assertEqual([row["note"] for row in cluster.json("cluster", "renew")["machines"]], [""] * 3)

    def test_a_certificate_of_the_user_stays_and_needs_no_waiting(self):
        cluster = self.cluster(names="a", start=False)
        files = cluster.admin.parent / "a.example/credentials"
        certificates.create_self_signed(files / "api", "a.example", "subjectAltName=DNS:a.example")
        own = (files / "api.pem").read_text()
        for name in ("ca.pem", "ca/api-ca.pem"):
            with open(cluster.admin / name, "a") as file:
                file.write(own)
        cluster.deploy("a")
        cluster.found()
        self.replace(cluster, "a", code=0)
        self.assertEqual((cluster["a"].folder / "credentials/api.pem").read_text(), own)
        cluster.token("after")

    def test_two_regions_take_each_step_together(self):
        """These are the steps of docs/operating/security.md."""
        tier = harness.Daemon(self.path("tier.log"))
        url = f"http://{machines.WORKSTATION}:2379"
        tier.launch(["etcd", "--data-dir", self.path("tier"), "--listen-client-urls", url, "--advertise-client-urls",
                     url], "ready to serve client requests")
        self.addCleanup(tier.kill)
        regions = {}
        for name in "ab":
            if regions:
                shutil.copytree(regions["a"].admin / "ca", self.path("b/workstation/admin/ca"))
            regions[name] = cluster = machines.Cluster(self.path(name), names=name)
            self.addCleanup(cluster.close)
            with open(cluster.admin.parent / f"{name}.example/holdfast.toml", "a") as file:
                file.write(f'[global]\netcd = "{url}"\nregion = "{name}"\n')
            cluster.deploy(name)
            cluster.found()
        self.assertIn("regions share their CAs", self.replace(regions["a"], "a", code=USAGE))
        for step in "123":
            for name, cluster in regions.items():
                self.replace(cluster, name, "--stop-after", step)
                if (step, name) == ("1", "a"):
                    self.assertIn("replace-ca", harness.run("cluster", "init", str(cluster.admin.parent)).err)
                    for folder in cluster.admin.glob("ca/next-*"):
                        shutil.copytree(folder, regions["b"].admin / "ca" / folder.name)
                for one, other in ("ab", "ba"):
                    self.assertEqual(len(self.open_ports(regions[one][one].folder / "credentials", other)), 4)
        for name, cluster in regions.items():
            self.replace(cluster, name, "--stop-after", "3", "--clients-ready", code=0)
        certificates.served_serial("b.example", 7422, regions["a"].admin / "ca.pem")
        harness.wait_until(lambda: regions["a"].run("doctor").code == 0, lambda: regions["a"].run("doctor"))

        # A restore reaches the tier and the other region with the new certificates, so it needs no floor.
        host = regions["a"]["a"]
        host.stop()
        self.assertIn("estimated_token_floor", host.json("restore", str(host.folder / "backups"), str(host.data),
                                                         "--dry-run"))


if __name__ == "__main__":
    machines.main()
