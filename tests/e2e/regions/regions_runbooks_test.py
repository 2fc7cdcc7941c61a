"""The runbooks of docs/operating/regions.md, on aged clusters. etcdctl only ages them and checks the results."""

import contextlib
import pathlib
import shutil
import subprocess
import time

from lib import ageing, harness, machines, sites
from lib.first_tokens import assert_from_clock

LAYOUT = {"eu": "a", "us": "b", "witness": "cd", "ap": "e"}
USAGE, NOT_DONE, NOT_PERMITTED = 64, 75, 77


class Case(sites.TestCase):
    def setUp(self):
        super().setUp()
        world = self.world = self.deployment(LAYOUT, round_trip=0.02)
        world.set_up(["eu", "us"], witness="c", round_trip="50ms")
        self.facts = {name: ageing.age(world.access_to(name)) for name in ("us", "global")}
        world.json_in("us", "identity", "sync", "--from", "us")
        world.json("identity", "add", "shop")
        for region in ("eu", "us"):
            world.json_in(region, "namespace", "create", f"{region}.orders", *sites.FENCED)
        world.agent("b", world.profile("us", "shop"))
        self.assert_leases()

    def assert_leases(self):
        """Uses a new pool, because an old lease would go on without the global cluster."""
        pool = f"pool-{time.monotonic_ns()}"
        self.world.json_in("us", "quota", "create", pool, "--rate", "100/s", "--burst", "200", "--regions", "us")
        with contextlib.closing(self.world.client("b", "takes", 7440, pool, 10)) as takes:
            takes.wait_record(0, "a lease", admitted=True)

    def acquire(self, region, name, namespace, code=0):
        return self.world.json_in(region, "acquire", name, "-n", namespace, "--ttl", "9m", "--timeout", "60s",
                                  "--owner", str(time.monotonic()), identity="shop", code=code)

    def install_when_asked(self, letter, *words, code=0):
        """Runs a command that waits for a new machine, and returns the status that it prints."""
        call = self.in_background(self.world, *words, "-o", "json")
        notices = []
        for line in call.process.stderr:
            notices.append(line)
            if '"folder"' in line:
                break
        else:
            self.fail(f"it has asked for no machine: {notices}\n{call.wait()}\n{self.world.logged()}")
        self.assertIn(f"{letter}.example", notices[-1])
        self.world.deploy(letter)
        answer = call.wait(sites.DEADLINE)
        self.assertEqual(answer.code, code, f"{answer}\n{self.world.logged()}")
        return answer.json

    def assert_serves(self):
        self.world.wait_healthy()
        self.assert_leases()
        self.facts["us"].check(self.world.access_to("us"))


class LostSite(Case):
    def test_witness_and_then_region(self):
        world = self.world
        self.acquire("us", "kept", "us.orders")
        before = int(self.acquire("eu", "lost", "eu.orders")["fencing_token"])
        old_copy = pathlib.Path(shutil.copytree(world.admin.parent, self.path("old-copy")), "admin")

        world["c"].wipe()
        self.install_when_asked("d", "cluster", "replace", "c.example", "--with", "d.example")
        world.wait_healthy()
        self.assertEqual(world.voters(), ["a", "b", "d"])
        self.assertEqual((world.profile("us", "shop") / "global-endpoints").read_text(),
                         "b.example:7450,a.example:7450,d.example:7450\n")

        # The next steps work only if the regions have followed the change, and remember it after a restart.
        world["a"].wipe()
        world["b"].stop()
        world["b"].start()
        harness.wait_until(lambda: world.run("acquire", "probe", "-n", "eu.orders", "--profile",
                                             str(world.profile("us"))).code == 0, "a promotion", sites.DEADLINE)
        self.assertGreater(int(self.acquire("us", "lost", "eu.orders")["fencing_token"]), before)
        self.assertEqual(world.json("region", "remove", "eu")["outcome"], "DONE")
        self.assertEqual(world.voters(), ["b", "d"])
        self.assertEqual((world.admin / "endpoints").read_text(), "b.example:7420\n")
        self.assertFalse((world.admin.parent / "a.example").exists())

        # The new region would accept a token that the running machines no longer have.
        files = [path for host in "bd" for path in world[host].folder.glob("**/prometheus.token")]
        listed = files[0].read_text()
        for path in files:
            path.write_text(listed + "a-token-that-was-added-later\n")
        (world.admin / "clients/prometheus/token").write_text("a-token-that-the-machines-lack\n")
        self.assertIn("prometheus.token", self.install_when_asked("e", "region", "add", "ap=e.example",
                                                                  code=USAGE)["error"]["message"])
        world["e"].stop()
        (world.admin.parent / "e.example/credentials/prometheus.token").write_text(files[0].read_text())
        (world.admin / "clients/prometheus/token").write_text("a-token-that-was-added-later\n")
        status = self.install_when_asked("e", "region", "add", "ap=e.example")
        self.assertEqual([(row["region"], row["voters"]) for row in status["regions"]], [("ap", 1), ("us", 1)])
        self.assertEqual(world.voters(), ["b", "d", "e"])
        assert_from_clock(self, self.acquire("ap", "first", "default")["fencing_token"])
        harness.wait_until(lambda: list(world["e"].folder.glob("backups/*.hfb")), "a backup of the new region")
        self.acquire("ap", "kept", "us.orders", code=NOT_DONE)
        self.assert_serves()
        self.facts["global"].check(world.access_to("global"))

        # A copy of the folder that knows neither the witness nor the regions of today reaches them all.
        world.json("identity", "remove", "shop", "--profile", str(old_copy))
        self.acquire("ap", "second", "default", code=NOT_PERMITTED)
        self.assertEqual(sorted(path.name for path in (old_copy / "regions").iterdir()), ["ap", "global", "us"])
        world.json("cluster", "status", "--profile", str(old_copy))


class LostTier(Case):
    def tier_domains(self, host):
        files = self.world[host].folder / "global/credentials"
        return subprocess.run(["etcdctl", f"--endpoints=https://{host}.example:7462", f"--cacert={files}/node-ca.pem",
                               f"--cert={files}/node.pem", f"--key={files}/node.key", "get", "--prefix", "--keys-only",
                               "/holdfast-global/domain/"], capture_output=True, text=True, check=True).stdout.split()

    def on_voter(self, host, *words):
        folder = self.world[host].folder / "global"
        done = subprocess.run([*self.world[host].enter, harness.BINARY, *words, str(folder / "data"), "--config",
                               str(folder / "holdfast.toml")], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done)

    def wait_for_lost_state(self):
        self.world.wait_status(lambda status: any("has lost state" in row["problem"] for row in status["problems"]),
                               "the regions notice the empty tier")

    def test_restored_and_then_recovered_without_a_region(self):
        world = self.world
        token = int(self.acquire("us", "kept", "us.orders")["fencing_token"])
        self.assertEqual(len(self.tier_domains("b")), 2)
        backup = self.path("global.hfb")
        world.json_in("global", "backup", "--to", backup)
        world.json("identity", "add", "later")

        for host in "abc":
            world[host].stop()
            for name in ("data", "backups"):  # A newer backup would contribute its identities.
                shutil.rmtree(world[host].folder / "global" / name, ignore_errors=True)
        self.on_voter("b", "restore", backup)
        for host in "abc":
            world[host].start()
        self.wait_for_lost_state()
        self.assertEqual(self.tier_domains("b"), [])
        world.json("region", "recover")
        self.acquire("eu", "kept", "us.orders", code=NOT_DONE)
        world.wait_status(lambda status: "identity later differs" in str(status["problems"]), "the old identities")
        refusal = world.json("identity", "sync", "--from", "global", code=USAGE)
        self.assertIn("global is behind", refusal["error"]["message"])
        self.assertIn("global: add or update the identity later", world.run("identity", "sync", "--from", "us").err)
        self.assert_serves()
        self.facts["global"].check(world.access_to("global"), recovered=True)

        for host in "ac":
            world[host].wipe()
        world.wait_status(lambda status: not status["quorum"], "no quorum")
        self.on_voter("b", "recover")
        world.wait_status(lambda status: status["quorum"], "a quorum")
        world.json_in("global", "cluster", "remove", "a.example,c.example")
        self.wait_for_lost_state()
        self.assertEqual(self.tier_domains("b"), [])
        world.json_in("us", "region", "recover", "--without", "eu")
        self.assertGreater(int(self.acquire("us", "kept", "us.orders")["fencing_token"]), token)
        self.assert_leases()


class Certificates(Case):
    def test_renew_and_then_a_new_workstation_replaces_all_cas(self):
        world = self.world
        self.acquire("us", "kept", "us.orders")
        self.assertEqual(len(world.json("cluster", "renew")["machines"]), 5)
        old = {name: (world["b"].folder / "credentials" / name).read_text()
               for name in ("node.key", "node-ca.pem", "global.key", "global-ca.pem")}
        world.json("cluster", "replace-ca", "a.example,b.example", code=USAGE)
        lost = world.admin.parent.rename(self.path("lost"))
        for host in "ab":
            world[host].json("cluster", "invite", self.path(host + ".json"))
        answer = harness.run("cluster", "adopt", sites.hosts_of("abc"), "--dir", str(world.admin.parent),
                             "--invitation", self.path("a.json"), "--invitation", self.path("b.json"),
                             timeout=2 * sites.DEADLINE)
        self.assertEqual(answer.code, NOT_DONE, f"{answer}\n{world.logged()}")
        # The applications keep their profiles, and get the new CA.
        shutil.copytree(lost / "admin/clients", world.admin / "clients")
        for path in world.admin.glob("clients/**/ca.pem"):
            shutil.copy(world.admin / "ca.pem", path)
        world.json("cluster", "replace-ca", sites.hosts_of("abc"), "--clients-ready")
        for name, text in old.items():
            self.assertNotIn(text, (world["b"].folder / "credentials" / name).read_text(), name)
            self.assertEqual((world["b"].folder / "credentials" / name).read_text(),
                             (world.admin.parent / "b.example/credentials" / name).read_text())
        self.acquire("eu", "kept", "us.orders", code=NOT_DONE)
        self.assert_serves()


if __name__ == "__main__":
    machines.main()
