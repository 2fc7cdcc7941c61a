"""Regions of three machines with a witness, a running cluster that becomes a region, and the folders of both."""

import os
import pathlib
import shutil
import subprocess

from lib import ageing, harness, machines, sites

LAYOUT = {"eu": "abch", "us": "def", "witness": "g"}
REGIONS = ("--round-trip", "150ms", "--region", "us=" + sites.hosts_of("def"), "--witness", "g.example")
FAILED, USAGE, NOT_DONE = 1, 64, 75


class Folders(sites.TestCase):
    def test_mistakes_are_named_and_write_nothing(self):
        two = ("--region", "eu=a.example", "--region", "us=b.example")
        three = (*two, "--witness", "c.example")
        for words, message in (((*two, "--round-trip", "80ms"), "has half of the voters"),
                               (three, "the longest round trip"),
                               ((*three, "--round-trip", "2s"), "1ms to 300ms"),
                               ((*three, "--round-trip", "80ms", "--region", "ap"), "has no machines"),
                               ((*three, "--round-trip", "80ms", "--region", "eu=d.example"), "given twice"),
                               ((*three, "--round-trip", "80ms", "--region", "ap=d.example,a.example"), "two regions"),
                               ((*three, "--round-trip", "80ms", "--region", "global=d.example"), "another name"),
                               ((*three, "--round-trip", "80ms", "--region", "../x=d.example"), "--region"),
                               (("--nodes", "a.example", "--witness", "b.example"), "need --region")):
            with self.subTest(message):
                answer = harness.run("cluster", "init", self.path("folders"), *words)
                self.assertEqual((answer.code, message in answer.err), (USAGE, True), answer)
                self.assertFalse(os.path.exists(self.path("folders")))

    def test_init_can_be_repeated_and_keeps_edits(self):
        world = self.deployment(LAYOUT)
        world.init(*REGIONS, "--region", "eu=" + sites.hosts_of("abc"))
        config = world.admin.parent / "a.example/global/holdfast.toml"
        config.write_text('log_level = "debug"\n' + config.read_text())
        key = (world.admin.parent / "b.example/credentials/global.key").read_text()
        world.init("--app", "shop=default", "--round-trip", "200ms")
        for text in ('log_level = "debug"', 'name = "shop"', 'election_timeout = "2s"'):
            self.assertIn(text, config.read_text())
        self.assertIn('validity = "8s"', (world.admin.parent / "f.example/holdfast.toml").read_text())
        self.assertEqual((world.admin.parent / "b.example/credentials/global.key").read_text(), key)
        self.assertEqual(len({(world.profile(name, "shop") / "token").read_text() for name in ("eu", "us", "global")}), 1)
        for name in ("eu", "global"):
            subprocess.run(["promtool", "check", "config", world.profile(name, "prometheus") / "prometheus.yml"],
                           check=True, capture_output=True)

    def install(self, world, host, folder, code=0):
        """Runs the command with a private /etc and /var, and with a systemctl that does nothing."""
        root = pathlib.Path(self.path(f"root-{host}"))
        if not root.exists():
            for name in ("etc/systemd/system", "var/lib", "var/log"):
                (root / name).mkdir(parents=True)
            for name in ("hosts", "nsswitch.conf"):
                shutil.copy(f"/etc/{name}", root / "etc")
            (root / "etc/systemd/system/holdfast.service").touch()
            (root / "etc/passwd").write_text("holdfast:x:0:0::/:/bin/false\n")
            (root / "systemctl").symlink_to("/bin/true")
        script = 'mount --bind etc /etc; mount --bind var /var; PATH=$PWD:$PATH exec "$0" cluster install "$1"'
        done = subprocess.run([*world[host].enter, "unshare", "--mount", "sh", "-ec", script,
                               os.path.abspath(harness.BINARY), world.admin.parent / f"{folder}.example"],
                              cwd=root, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done)
        return root / "etc"

    def test_one_command_installs_all_roles(self):
        world = self.deployment(LAYOUT)
        world.init(*REGIONS, "--region", "eu=" + sites.hosts_of("abc"))
        for _ in range(2):
            etc = self.install(world, "a", "a")
        self.assertIn('data_dir = "/var/lib/holdfast/cluster"', (etc / "holdfast/holdfast.toml").read_text())
        self.assertIn('data_dir = "/var/lib/holdfast/global"', (etc / "holdfast/global/holdfast.toml").read_text())
        self.assertIn("global/credentials", (etc / "systemd/system/holdfast.service.d/global.conf").read_text())
        self.install(world, "a", "f", code=USAGE)
        self.assertFalse((self.install(world, "c", "c") / "holdfast/global").exists())
        self.assertIn("g.example:7450", (self.install(world, "g", "g") / "holdfast/holdfast.toml").read_text())


class Running(sites.TestCase):
    def test_two_regions_of_three_and_a_machine_with_two_roles_is_replaced(self):
        world = self.deployment(LAYOUT)
        world.init(*REGIONS, "--region", "eu=" + sites.hosts_of("abc"))
        world.deploy("abcdefg")
        self.assertTrue(world.json("cluster", "found")["healthy"])
        self.assertEqual(world.voters(), list("abdeg"))
        world.json_in("eu", "namespace", "create", "eu.orders", *sites.FENCED)
        world.json_in("us", "acquire", "kept", "-n", "eu.orders", "--ttl", "9m")

        world["a"].wipe()
        call = self.in_background(world, "cluster", "replace", "a.example", "--with", "h.example")
        self.assertIn("h.example", call.process.stderr.readline())
        world.deploy("h")
        self.assertEqual(call.wait(sites.DEADLINE).code, 0, world.logged())
        world.wait_healthy()
        self.assertEqual(world.voters(), list("bdegh"))
        world.json_in("us", "acquire", "kept", "-n", "eu.orders", "--owner", "other", code=NOT_DONE)

    def test_a_running_cluster_becomes_the_first_region(self):
        world = self.deployment({**LAYOUT, "us": "d"}, round_trip=0.02)
        world.init("--no-permit", "--nodes", sites.hosts_of("abc"))
        world.deploy("abc")
        world.json("cluster", "found")
        world.json("identity", "add", "shop")
        world.json("identity", "add", "former")
        world.json("identity", "remove", "former")
        access = ageing.Access([f"{name}.example:7420" for name in "abc"], world.logged, ca=str(world.admin / "ca.pem"),
                               token=(world.admin / "token").read_text().strip(),
                               etcdctl_flags=world["a"].etcdctl_flags())
        facts, holder = ageing.age(access), self.hold(world)

        for _ in range(2):
            world.init("--round-trip", "50ms", "--region", "us=d.example", "--region", "eu", "--witness", "g.example")
        world.deploy("dg")
        found = self.in_background(world, "cluster", "found")
        for name in "abc":
            world[name].stop()
            world.deploy(name)
            world.wait_status(lambda status: all(row["node"] == "ready" for row in status["machines"]), "ready nodes")
            world.token("granted-meanwhile")
        answer = found.wait(sites.DEADLINE)
        self.assertEqual(answer.code, 0, f"{answer}\n{world.logged()}")
        world.wait_healthy()
        holder.finish()
        facts.check(access)
        world.json("namespace", "create", "eu.orders", *sites.FENCED)
        self.assertEqual(world.json_in("us", "acquire", "x", "-n", "eu.orders", identity="shop")["region"], "eu")
        world.json("acquire", "y", "--profile", str(world.admin / "clients/shop"))
        self.assertIn("former", str(world.json_in("us", "identity", "list", "--removed")))

    def test_a_region_that_cannot_reach_its_tier_is_not_healthy(self):
        cluster = self.cluster("--region", "eu", "--global", "f.example:2379", names="a", start=False)
        cluster.deploy("a")
        cluster.wait_status(lambda status: "grants no lock" in str(status["problems"]), "the problem")
        self.assertEqual(cluster["a"].run("cluster", "status").code, FAILED)
        self.assertFalse(cluster.json("cluster", "found", "--timeout", "1s")["healthy"])


if __name__ == "__main__":
    machines.main()
