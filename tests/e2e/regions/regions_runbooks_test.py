"""The runbooks of docs/operating/regions.md, on aged clusters. etcdctl only ages them and checks the results."""

import shutil
import subprocess
import time

from lib import ageing, harness, machines, sites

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
        world.json("quota", "create", "api", "--rate", "100/s", "--burst", "200", "--regions", "eu,us,ap")
        world.agent("b", world.profile("us", "shop"))
        self.takes = world.client("b", "takes", 7440, "api", 10)
        self.takes.wait_record(0, "a lease", admitted=True)

    def acquire(self, region, name, namespace, code=0):
        return self.world.json_in(region, "acquire", name, "-n", namespace, "--ttl", "9m", "--timeout", "60s",
                                  "--owner", str(time.monotonic()), identity="shop", code=code)

    def install_when_asked(self, letter, *words):
        """Runs a command that waits for a new machine, and returns the status that it prints."""
        call = self.in_background(self.world, *words, "-o", "json")
        self.assertIn(f"{letter}.example", call.process.stderr.readline())
        self.world.deploy(letter)
        answer = call.wait(sites.DEADLINE)
        self.assertEqual(answer.code, 0, f"{answer}\n{self.world.logged()}")
        return answer.json

    def assert_serves(self):
        self.world.wait_healthy()
        self.takes.wait_record(time.monotonic(), "a lease", admitted=True)
        self.facts["us"].check(self.world.access_to("us"))


class LostSite(Case):
    def test_witness_and_then_region(self):
        world = self.world
        self.acquire("us", "kept", "us.orders")
        before = int(self.acquire("eu", "lost", "eu.orders")["fencing_token"])

        world["c"].wipe()
        self.assertTrue(self.install_when_asked("d", "cluster", "replace", "c.example", "--with", "d.example")["healthy"])
        self.assertEqual(world.voters(), ["a", "b", "d"])
        self.assertEqual((world.profile("us", "shop") / "global-endpoints").read_text(),
                         "b.example:7450,a.example:7450,d.example:7450\n")

        # The next steps work only if the regions have followed the change, and remember it after a restart.
        world["a"].wipe()
        world["b"].power_off()
        world["b"].start()
        harness.wait_until(lambda: world.run("acquire", "probe", "-n", "eu.orders", "--profile",
                                             str(world.profile("us"))).code == 0, "a promotion", sites.DEADLINE)
        self.assertGreater(int(self.acquire("us", "lost", "eu.orders")["fencing_token"]), before)
        self.assertEqual(world.json("region", "remove", "eu")["outcome"], "DONE")
        self.assertEqual(world.voters(), ["b", "d"])
        self.assertEqual((world.admin / "endpoints").read_text(), "b.example:7420\n")
        self.assertTrue(self.install_when_asked("e", "region", "add", "ap=e.example")["healthy"])
        self.assertEqual(world.voters(), ["b", "d", "e"])
        self.acquire("ap", "kept", "us.orders", code=NOT_DONE)
        self.assert_serves()
        self.facts["global"].check(world.access_to("global"))


class LostTier(Case):
    def tier_domains(self, host):
        files = self.world[host].folder / "global/credentials"
        return subprocess.run(["etcdctl", f"--endpoints=https://{host}.example:7462", f"--cacert={files}/node-ca.pem",
                               f"--cert={files}/node.pem", f"--key={files}/node.key", "get", "--prefix", "--keys-only",
                               "/holdfast-global/domain/"], capture_output=True, text=True, check=True).stdout.split()

    def on_voter(self, host, *words):
        folder = self.world[host].folder / "global"
        done = subprocess.run([*self.world[host].enter, harness.BINARY, *words, str(folder / "data"), "--config",
                               str(folder / "holdfast.toml"), "--token-floor", "1000000", "--block", "21s"],
                              capture_output=True, text=True, check=False)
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
            world[host].power_off()
            shutil.rmtree(world[host].folder / "global/data")
        self.on_voter("b", "restore", backup)
        for host in "abc":
            world[host].start()
        self.wait_for_lost_state()
        self.assertEqual(self.tier_domains("b"), [])
        world.json("region", "recover")
        self.acquire("eu", "kept", "us.orders", code=NOT_DONE)
        world.wait_status(lambda status: "identity later differs" in str(status["problems"]), "the old identities")
        world.json("identity", "sync", "--from", "us")
        self.assert_serves()
        self.facts["global"].check(world.access_to("global"), recovered=True)

        for host in "ac":
            world[host].wipe()
        world.wait_status(lambda status: not status["quorum"], "no quorum")
        self.on_voter("b", "recover")
        world.json_in("global", "cluster", "remove", "a.example,c.example")
        self.wait_for_lost_state()
        self.assertEqual(self.tier_domains("b"), [])
        world.json_in("us", "region", "recover", "--without", "eu")
        self.assertGreater(int(self.acquire("us", "kept", "us.orders")["fencing_token"]), token)
        self.takes.wait_record(time.monotonic(), "a lease", admitted=True)


class Certificates(Case):
    def test_renew_and_replace_all_cas(self):
        world = self.world
        self.acquire("us", "kept", "us.orders")
        self.assertEqual(len(world.json("cluster", "renew")["machines"]), 5)
        old = {name: (world["b"].folder / "credentials" / name).read_text()
               for name in ("node.key", "node-ca.pem", "global.key", "global-ca.pem")}
        world.json("cluster", "replace-ca", "a.example,b.example", code=USAGE)
        world.json("cluster", "replace-ca", sites.hosts_of("abc"), code=NOT_DONE)
        world.json("cluster", "replace-ca", sites.hosts_of("abc"), "--clients-ready")
        for name, text in old.items():
            self.assertNotIn(text, (world["b"].folder / "credentials" / name).read_text(), name)
            self.assertEqual((world["b"].folder / "credentials" / name).read_text(),
                             (world.admin.parent / "b.example/credentials" / name).read_text())
        self.acquire("eu", "kept", "us.orders", code=NOT_DONE)
        self.assert_serves()



if __name__ == "__main__":
    machines.main()
