"""A cluster that nobody looks after renews its certificates, which common clients accept, and can be restored."""

import ipaddress
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys

from cryptography import x509

from lib import certificates, harness, machines
from lib.certificates import DAY

GO = """package main
import ("fmt"; "net/http"; "os")
func main() {
    if _, err := http.Get(os.Args[1]); err != nil { fmt.Println(err); os.Exit(1) }
}
"""
JAVA = """public class Get {
    public static void main(String[] words) throws Exception {
        java.net.URI.create(words[0]).toURL().openStream().close();
    }
}
"""
NODE = "require('https').get(process.argv[1], response => response.resume())"
PYTHON = """import ssl, sys, urllib.request
context = ssl.create_default_context()
context.verify_flags |= ssl.VERIFY_X509_STRICT
urllib.request.urlopen(sys.argv[1], context=context)
"""


class Clients(machines.TestCase):
    """A single server on the workstation uses the files of a machine."""

    def prepare(self, *options):
        folder = pathlib.Path(self.folder)
        self.assertEqual(harness.run("cluster", "init", str(folder / "desk"), *options).code, 0)
        self.ca, self.files = str(folder / "desk/admin/ca.pem"), folder / "desk/a/credentials"
        self.env = {"PATH": os.environ["PATH"], "HOME": self.folder, "SSL_CERT_FILE": self.ca,
                    "NODE_EXTRA_CA_CERTS": self.ca, "GOFLAGS": "-buildvcs=false", "CGO_ENABLED": "0"}
        (folder / "get.go").write_text(GO)
        (folder / "Get.java").write_text(JAVA)
        (folder / ".pki/nssdb").mkdir(parents=True)
        for command in (["go", "build", "get.go"], ["javac", "Get.java"],
                        ["keytool", "-importcert", "-noprompt", "-file", self.ca, "-keystore", "trust", "-storepass",
                         "secret"],
                        ["certutil", "-d", "sql:.pki/nssdb", "-A", "-t", "C,,", "-n", "holdfast", "-i", self.ca]):
            subprocess.run(command, cwd=folder, env=self.env, capture_output=True, check=True)

    def serve(self):
        server = harness.Daemon(self.path("server.log"))
        server.launch([harness.BINARY, "server", "--data-dir", self.path("data"), "--insecure", "--listen",
                       "0.0.0.0:7420", "--set", f"tls.cert={self.files}/api.pem", "--set",
                       f"tls.key={self.files}/api.key"], "holdfast is ready")
        self.addCleanup(server.kill)
        return server

    def accepting_clients(self, host):
        url = f"https://{host}:7420/v1/status"
        commands = {"curl": ["curl", "-sf", "--cacert", self.ca, url], "go": ["./get", url],
                    "python": [sys.executable, "-c", PYTHON, url], "node": ["node", "-e", NODE, url],
                    "java": ["java", "-Djavax.net.ssl.trustStore=trust", "-Djavax.net.ssl.trustStorePassword=secret",
                             "Get", url],
                    "holdfast": [harness.BINARY, "status", "--ca", self.ca, "--endpoints", host, "--timeout", "3s"],
                    "boringssl": ["bssl-tool", "client", "-connect", f"{host}:7420", "-root-certs", self.ca],
                    "chromium": [shutil.which("chromium") or "chromium-browser", "--headless", "--no-sandbox",
                                 "--dump-dom", url]}
        done = {name: subprocess.run(command, cwd=self.folder, env=self.env, capture_output=True, timeout=120,
                                     stdin=subprocess.DEVNULL, check=False) for name, command in commands.items()}
        return {name for name, each in done.items()
                if each.returncode == 0 and (name != "chromium" or b"feature_level" in each.stdout)}

    def check(self, own, foreign):
        """The server starts with an expired certificate, so the clients see one that it has issued itself."""
        certificates.age_api(self.files, -DAY, 365 * DAY)
        server = self.serve()
        self.assertEqual(self.accepting_clients(own),
                         {"curl", "go", "python", "node", "java", "holdfast", "boringssl", "chromium"})
        server.stop()
        is_address = foreign == machines.WORKSTATION
        name = x509.IPAddress(ipaddress.ip_address(foreign)) if is_address else x509.DNSName(foreign)
        certificates.reissue(self.files / "api.pem", self.files / "api-issuer", DAY, DAY, [name])
        self.serve()
        self.assertEqual(self.accepting_clients(foreign), set())

    def test_a_machine_with_names_cannot_issue_for_an_address(self):
        self.prepare("--nodes", "a=a.example", "--alias", "locks.example", "--alias", "*.apps.example")
        self.check("locks.example", machines.WORKSTATION)

    def test_a_machine_with_addresses_cannot_issue_for_a_name(self):
        self.prepare("--nodes", f"a={machines.WORKSTATION}", "--alias", "2001:db8::1")
        self.check(machines.WORKSTATION, "locks.example")

    def test_a_machine_cannot_issue_for_another_name(self):
        self.prepare("--nodes", "a=a.example", "--alias", machines.WORKSTATION)
        self.check(machines.WORKSTATION, "locks.example")


class Renewal(machines.TestCase):
    def alarms(self, cluster, host):
        return [alarm for alarm in cluster.json("status", "--endpoints", host).get("node_alarms", [])
                if alarm["code"] == "CERTIFICATE_EXPIRING"]

    def test_only_the_certificate_of_the_api_is_short_and_no_machine_has_a_root_key(self):
        cluster = self.cluster(start=False)
        files = cluster.admin.parent / "a.example/credentials"
        days = {path.name: round(certificates.seconds_left(path) / DAY)
                for path in [*files.glob("*.pem"), cluster.admin / "control.pem"]}
        self.assertEqual(days, {"api.pem": 365, "api-issuer.pem": 3650, "api-ca.pem": 3650, "node.pem": 3650,
                                "node-ca.pem": 3650, "control.pem": 3650})
        roots = {path.read_text() for path in cluster.admin.glob("ca/*.key")}
        self.assertEqual((len(roots), roots & {path.read_text() for path in files.iterdir()}), (2, set()))

    def test_a_running_machine_renews_and_one_that_was_off_comes_back(self):
        cluster = self.cluster(start=False)
        for name in "abc":
            cluster[name].copy_folder()
        a, b, c = (cluster[name].folder / "credentials" for name in "abc")
        certificates.age_api(b, -400 * DAY, 365 * DAY)
        certificates.age_api(c, 1000 * DAY, 365 * DAY)  # It was renewed while the clock was years ahead.
        certificates.age_api(a, 40, 60)
        old = shutil.copytree(a, self.path("old"))
        (cluster.admin / "ca/api-ca.key").unlink()
        for name in "abc":
            cluster[name].start()
        cluster.found()
        self.assertEqual([round(certificates.seconds_left(each / "api.pem") / DAY) for each in (b, c)], [365, 365])
        children, ca = cluster["a"].children(), cluster.admin / "ca.pem"
        first = certificates.served_serial("a.example", 7422, ca)
        harness.wait_until(lambda: certificates.served_serial("a.example", 7422, ca) != first, cluster.logged, 60)
        self.assertEqual(cluster["a"].children(), children)
        shutil.copytree(old, a, dirs_exist_ok=True)
        cluster["a"].wait_logged("restored a renewed certificate")
        # Another node may still show what it heard while the old certificate was in place.
        harness.wait_until(lambda: not self.alarms(cluster, "b.example"), cluster.logged)

    def test_renew_gives_a_running_machine_new_aliases_and_days(self):
        cluster = self.cluster(names="a")
        harness.run("cluster", "init", str(cluster.admin.parent), "--alias", "locks.example", "--days", "90")
        self.assertEqual(cluster.json("cluster", "renew")["machines"][0]["note"], "")
        path = cluster["a"].folder / "credentials/api.pem"
        names = certificates.load(path).extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        self.assertEqual(names.get_values_for_type(x509.DNSName), ["a.example", "locks.example"])
        self.assertEqual(round(certificates.seconds_left(path) / DAY), 90)

    def test_a_certificate_of_the_user_stays_and_every_node_announces_its_end(self):
        cluster = self.cluster()
        files = cluster["c"].folder / "credentials"
        certificates.create_self_signed(files / "api", "c.example", "subjectAltName=DNS:c.example", days=29)
        own = (files / "api.pem").read_text()
        cluster["c"].process.send_signal(signal.SIGHUP)
        for host in ("a.example", "b.example"):  # Each node reads the records of the others at its own time.
            alarm, = harness.wait_until(lambda host=host: self.alarms(cluster, host), cluster.logged)
            self.assertEqual(alarm["subject"], "c.example")
            self.assertIn("on node c.example, the certificate in tls.cert expires at", alarm["alarm"])
        self.assertIn("tls.cert expires", cluster.run("doctor", "--endpoints", "b.example").out)
        self.assertIn("on c.example, the certificate in tls.cert expires", cluster.run("cluster", "status").out)
        self.assertIn("stays", cluster.json("cluster", "renew")["machines"][2]["note"])
        self.assertEqual((files / "api.pem").read_text(), own)

    def test_the_end_of_a_ca_is_announced(self):
        cluster = self.cluster(names="a", start=False)
        cluster["a"].copy_folder()
        files = cluster["a"].folder / "credentials"
        certificates.reissue(files / "node-ca.pem", cluster.admin / "ca/node-ca", 20 * DAY, 3650 * DAY)
        certificates.reissue(files / "api-issuer.pem", cluster.admin / "ca/api-ca", 20 * DAY, 3650 * DAY)
        cluster["a"].start()
        cluster.found()
        alarms = self.alarms(cluster, "a.example")
        self.assertEqual([alarm["alarm"].split(", ")[1].split(" expires")[0] for alarm in alarms],
                         ["a CA in tls.cert", "the CA in node.ca"])
        self.assertTrue(all("replace-ca" in alarm["next"] for alarm in alarms), alarms)

    def test_with_the_cas_of_release_0_3_0_an_end_is_announced_and_then_named(self):
        certificates.create_released_authorities(pathlib.Path(self.folder) / "workstation/admin")
        cluster = self.cluster(names="a", options=("--days", "20"))
        files = cluster["a"].folder / "credentials"
        self.assertEqual(len(self.alarms(cluster, "a.example")), 2)
        certificates.reissue(cluster.admin / "control.pem", cluster.admin / "ca/node-ca", -DAY, DAY)
        self.assertEqual(cluster.json("cluster", "renew")["machines"][0]["note"], "")
        self.assertEqual([round(certificates.seconds_left(files / name) / DAY) for name in ("node.pem", "api.pem")],
                         [20, 20])

        cluster["a"].stop()
        (cluster["a"].data / "newest-api.pem").unlink()
        certificates.reissue(files / "api.pem", cluster.admin / "ca/api-ca", -DAY, DAY)
        cluster["a"].start()
        cluster.wait_healthy()
        self.assertIn("tls.cert has expired", cluster.run("cluster", "status").out)
        self.assertIn("has expired", cluster.run("status", "--timeout", "2s").err)
        check = json.loads(cluster.run("doctor", "-o", "json").out)["checks"][-1]
        self.assertEqual(check["found"], "the server's certificate is refused: certificate has expired")


class Restore(machines.TestCase):
    def test_a_scheduled_backup_is_restored_and_every_machine_then_takes_another(self):
        cluster, facts = self.aged_cluster()

        def backups(host):
            return sorted(path for path in host.folder.glob("backups/*.hfb") if not path.stem.endswith("-change"))

        hosts = cluster.by_role()
        for host in hosts:
            (host.data / "backed-up").unlink()  # This stands for the end of a day.
        harness.wait_until(lambda: all(len(backups(host)) == 2 for host in hosts), cluster.logged)
        token = cluster.token("after-the-backup")
        cluster.cut_power()
        floor = int(hosts[0].json("restore", str(backups(hosts[0])[-1]), str(hosts[0].data))["token_floor"])
        self.assertGreater(floor, token)
        for host in hosts:
            host.start()
        harness.wait_until(lambda: all(len(backups(host)) == 3 for host in hosts), cluster.logged, machines.DEADLINE)
        facts.check(cluster, recovered=True)
        for host in hosts:
            later = harness.run("restore", str(backups(host)[-1]), self.path(host.name), "--dry-run", "-o", "json").json
            self.assertGreaterEqual(int(later["contents"]["last_token"]), floor)


if __name__ == "__main__":
    machines.main()
