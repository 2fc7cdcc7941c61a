"""Tests what deploy/secure_cluster.py rejects, and what it keeps when it runs again.

run_page.py starts a cluster from the script's files, with docs/operating/external-etcd.md."""

import pathlib
import subprocess
import sys

from lib import harness

SCRIPT = pathlib.Path(harness.REPOSITORY, "deploy", "secure_cluster.py")
# The script only writes these addresses into files.
MACHINES = ("--etcd", "e1=192.0.2.11", "--node", "n1=192.0.2.21")
TIER = ("--voter", "a/a1=192.0.2.11", "--voter", "b/b1=192.0.2.12", "--voter", "c/c1=192.0.2.13", "--region", "b",
        "--round-trip", "20ms")


class SecureCluster(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.root = pathlib.Path(self.path("cluster"))

    def script(self, command, *words, env=None):
        program = [SCRIPT.with_name("secure_tier.py")] if command == "create-tier" else [SCRIPT, command]
        return subprocess.run([sys.executable, *program, self.root, *words], capture_output=True, text=True,
                              env=env, timeout=4 * harness.DEADLINE, check=False)

    def create(self, *words, command="create"):
        done = self.script(command, *words)
        self.assertEqual(0, done.returncode, done.stderr)
        return done.stdout

    def assert_rejects(self, code, cause, *words, **options):
        done = self.script(*words, **options)
        self.assertEqual(code, done.returncode, done.stderr)
        self.assertIn(cause, done.stderr)

    def files(self):
        return {str(path.relative_to(self.root)): path.read_text() for path in self.root.rglob("*") if path.is_file()}

    def test_the_settings_of_etcd_have_the_names_of_its_version(self):
        old, new = "ETCD_EXPERIMENTAL_COMPACTION_BATCH_LIMIT=50", "ETCD_COMPACTION_BATCH_LIMIT=50"
        for version, expected in (("", old), ("3.4", old), ("3.6", new), ("3.7", new)):
            self.create(*MACHINES, *(("--etcd-version", version) if version else ()))
            lines = self.files()["etcd/e1/etcd.env"].splitlines()
            self.assertEqual([expected], [line for line in lines if "BATCH" in line or "EXPERIMENTAL" in line])

    def test_wrong_options_create_nothing(self):
        for words, cause in {
            "--node n2": "'n2' has no address",
            "--node ../n2=192.0.2.22": "'../n2' is not a lowercase host name",
            f"--node {'n' * 56}=192.0.2.22": "up to 55 characters",
            "--node n2=192.0.2.22:7420": "'192.0.2.22:7420' is not an IP address",
            "--node n2=0.0.0.0": "'0.0.0.0' is not an address at which others can reach",
            "--node n2=192.0.2.22,192.0.2.300": "'192.0.2.300' is neither",
            "--node n1=192.0.2.22": "the name n1 is given twice",
            "--node n2=192.0.2.21": "the address 192.0.2.21 is given twice",
            "--node n2=127.0.0.1": "add --local",
            "--local": "192.0.2.11 is not a loopback address",
            "--etcd e2=192.0.2.12": "give an odd number",
            "--zone n2=a": "there is no --node named n2",
            "--app billing": "'billing' has no namespace",
            "--app billing=Payments": "'Payments' is not a namespace name",
            "--app admin=payments": "the identity admin is given twice",
            "--admin anonymous": "reserved",
            "--days 0": "from 1 to 3650",
            "--etcd-version 3.6.15": "choose from",
        }.items():
            with self.subTest(words):
                self.assert_rejects(64, cause, "create", *MACHINES, *words.split())
                self.assertFalse(self.root.exists())

    def test_an_unsuitable_directory_or_machine(self):
        self.assert_rejects(69, "openssl is not on the PATH", "create", *MACHINES, env={"PATH": self.folder})
        self.root.mkdir()
        self.root.chmod(0o755)
        self.assert_rejects(64, "other users have access", "create", *MACHINES)
        self.assert_rejects(64, "has no cluster.json", "etcd-users")
        (self.root / "notes").touch()
        self.assert_rejects(64, "is not empty", "create", *MACHINES)
        self.assertEqual({"notes": ""}, self.files())

    def test_secrets_are_private_and_never_replaced(self):
        output = self.create(*MACHINES)
        before = self.files()
        self.assertNotIn(before["clients/admin/token"].strip(), output)
        self.assertEqual([], [path for path in [self.root, *self.root.rglob("*")] if path.stat().st_mode & 0o077])
        self.assertIn("issued: 0", self.create(*MACHINES))
        self.assertEqual(before, self.files())

        for name in ("nodes/n1/api.pem", "clients/admin/token"):
            (self.root / name).unlink()
        self.create(*MACHINES)
        after = self.files()
        self.assertEqual({"nodes/n1/api.pem", "clients/admin/token", "nodes/n1/admin.token"},
                         {name for name in before if before[name] != after[name]})
        self.assertEqual(before["clients/admin/token"] + after["clients/admin/token"], after["nodes/n1/admin.token"])

    def test_existing_files_that_do_not_fit(self):
        self.create(*MACHINES)
        self.assert_rejects(65, "api.pem is not valid for 192.0.2.99", "create", *MACHINES[:3], "n1=192.0.2.99")
        (self.root / "ca/api-ca.key").unlink()
        self.create(*MACHINES)  # A CA's key may be offline while there is nothing to issue.
        self.assert_rejects(65, "api-ca.key is missing", "create", *MACHINES, "--node", "n2=192.0.2.22")
        (self.root / "clients/admin/token").write_text("short\n")
        self.assert_rejects(65, "must hold one token", "create", *MACHINES)
        (self.root / "etcd/e1/peer.key").unlink()
        self.assert_rejects(65, "has no key peer.key", "create", *MACHINES)
        (self.root / "ca/api-ca.pem").unlink()
        self.assert_rejects(65, "this CA is in use", "create", *MACHINES)

    def test_the_production_configuration_fits_the_unit(self):
        self.create("--etcd", "e1=2001:db8::11", "--node", "n1.example=192.0.2.21,locks.example", "--app", "a=b,eu.c")
        folder = self.root / "nodes/n1.example"
        text = (folder / "holdfast.toml").read_text()
        unit = SCRIPT.with_name("holdfast.service").read_text().splitlines()
        for setting, directory in (("StateDirectory", "/var/lib/holdfast/"), ("LogsDirectory", "/var/log/holdfast/")):
            self.assertIn(f"{setting}=holdfast", unit)
            self.assertIn(directory, text)
            text = text.replace(directory, f"{self.folder}/")
        config = self.root / "moved.toml"
        config.write_text(text.replace("/etc/holdfast/", f"{folder}/"))
        checked = harness.run("server", "--config", str(config), "--check-config")
        self.assertEqual(0, checked.code, checked)
        printed = harness.run("server", "--config", str(config), "--print-config").out
        self.assertIn(f'dir = "{self.folder}/backups"', printed)
        self.assertIn('first_token = "auto"', printed)

    def test_a_tier_derives_its_timeouts_from_the_round_trip(self):
        for round_trip, heartbeat, validity in (("20ms", 50, 6), ("150ms", 150, 8), ("210ms", 210, 11)):
            self.root = pathlib.Path(self.path(round_trip))
            output = self.create(*TIER, "--round-trip", round_trip, command="create-tier")
            settings, table = (self.files()[name] for name in ("etcd/a1/etcd.env", "regions/b/global.toml"))
            self.assertIn(f"ETCD_HEARTBEAT_INTERVAL={heartbeat}\nETCD_ELECTION_TIMEOUT={10 * heartbeat}\n", settings)
            self.assertIn(f'validity = "{validity}s"', table)
            self.assertIn('etcd = "192.0.2.12:2379,192.0.2.11:2379,192.0.2.13:2379"', table)
            self.assertIn(table, output)

    def test_a_tier_keeps_its_validity_and_its_directory(self):
        self.create(*TIER, "--validity", "10s", command="create-tier")
        before = self.files()
        self.assertIn("issued: 1\n", self.create(*TIER, "--region", "d", command="create-tier"))
        self.assertIn('validity = "10s"', self.files()["regions/d/global.toml"])
        self.assertEqual(["cluster.json"], [name for name, text in before.items() if self.files()[name] != text])
        self.assert_rejects(64, "at least 12s, not 10s", "create-tier", *TIER, "--round-trip", "300ms")
        self.assert_rejects(64, "has the files of a global tier", "create", *MACHINES)
        self.root = pathlib.Path(self.path("other"))
        self.create(*MACHINES)
        self.assert_rejects(64, "has the files of a cluster", "create-tier", *TIER)

    def test_wrong_options_create_no_tier(self):
        for words, cause in {
            "--voter a/a2=192.0.2.14": "the site a has 2 of 4 voters",
            "--voter a/a2=192.0.2.14 --voter a/a3=192.0.2.15": "the site a has 3 of 5 voters",
            "--voter d/d1=192.0.2.14": "give an odd number",
            "--voter d1=192.0.2.14": "has no site",
            "--voter d/a1=192.0.2.14": "the name a1 is given twice",
            "--region b": "the name b is given twice",
            "--region ../b": "'../b' is not a name",
            "--round-trip 150": "from 1ms to 5000ms",
            "--validity 601s": "from 2s to 600s",
            "--round-trip 150ms --validity 5s": "at least 6s, not 5s",
        }.items():
            with self.subTest(words):
                self.assert_rejects(64, cause, "create-tier", *TIER, *words.split())
                self.assertFalse(self.root.exists())


if __name__ == "__main__":
    harness.main()
