"""Regions of three machines with a witness, a running cluster that becomes a region, and the folders of both."""

import functools
import hashlib
import os
import pathlib
import shlex
import shutil
import subprocess

from lib import ageing, harness, machines, sites

LAYOUT = {"eu": "abch", "us": "def", "witness": "g"}
REGIONS = ("--round-trip", "150ms", "--region", "us=" + sites.hosts_of("def"), "--witness", "g.example")
FAILED, USAGE, NOT_DONE, NOT_PERMITTED = 1, 64, 75, 77


def are_nodes_ready(name, status):
    return all(row["node"] == "ready" for row in status["machines"] if row["name"] == name)


class Case(sites.TestCase):
    def private_system(self, world, host):
        """Returns a command that runs another with the host's own /etc and /var, and a systemctl that does nothing."""
        root = pathlib.Path(self.path(f"root-{host}"))
        if not root.exists():
            for name in ("etc/systemd/system", "var/lib", "var/log"):
                (root / name).mkdir(parents=True)
            for name in ("hosts", "ld.so.cache", "nsswitch.conf"):
                shutil.copy(f"/etc/{name}", root / "etc")
            (root / "etc/systemd/system/holdfast.service").touch()
            (root / "etc/passwd").write_text("holdfast:x:0:0::/:/bin/false\n")
            (root / "systemctl").symlink_to("/bin/true")
        script = 'mount --bind "$0/etc" /etc; mount --bind "$0/var" /var; PATH=$0:$PATH exec "$@"'
        return [*world[host].enter, "unshare", "--mount", "sh", "-ec", script, str(root),
                os.path.abspath(harness.BINARY)]

    def install(self, world, host, folder, code=0):
        done = subprocess.run([*self.private_system(world, host), "cluster", "install",
                               world.admin.parent / f"{folder}.example"], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done)
        return pathlib.Path(self.path(f"root-{host}/etc"))

    def install_and_start(self, world, host):
        self.install(world, host, host)
        world[host].launch([*self.private_system(world, host), "server", "--config", "/etc/holdfast/holdfast.toml"],
                           "the supervisor has started")


class Folders(Case):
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
        self.assertIn('validity = "10s"', (world.admin.parent / "f.example/holdfast.toml").read_text())
        self.assertEqual((world.admin.parent / "b.example/credentials/global.key").read_text(), key)
        tokens = {(world.profile(name, "shop") / "token").read_text() for name in ("eu", "us", "global")}
        self.assertEqual(len(tokens), 1)
        for name in ("eu", "global"):
            subprocess.run(["promtool", "check", "config", world.profile(name, "prometheus") / "prometheus.yml"],
                           check=True, capture_output=True)

    def test_no_folder_changes_its_region_or_its_tier(self):
        world = self.deployment(LAYOUT)
        world.init("--nodes", "a.example,b.example")
        config = world.admin.parent / "a.example/holdfast.toml"
        plain = config.read_text()
        config.write_text(plain + '[global]\nregion = "eu"\netcd = "h.example:2379"\n')
        init = ("cluster", "init", str(world.admin.parent))
        self.assertIn("another tier", harness.run(*init, *REGIONS, "--region", "eu").err)
        self.assertFalse((world.admin / "regions").exists())

        config.write_text(plain)
        world.init(*REGIONS, "--region", "eu")
        init += ("--region", "eu=a.example")
        self.assertIn("b.example was written for another region", harness.run(*init, "--region", "ap=b.example").err)
        self.assertEqual(harness.run(*init, "--witness", "b.example").code, USAGE)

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


class Running(Case):
    def test_the_manuals_set_up_and_then_a_machine_with_two_roles_is_replaced(self):
        world = self.deployment(LAYOUT)
        world.admin = world.folder / "holdfast-cluster/admin"
        page = pathlib.Path(harness.REPOSITORY, "docs/operating/regions.md").read_text()
        block = page.partition("```sh\n")[2].partition("```")[0].replace("\\\n", "")
        init, install, found = (shlex.split(line) for line in block.splitlines() if not line.startswith("#"))
        self.assertEqual(install, ["sudo", "holdfast", "cluster", "install", "a.example"])

        def run(words):
            done = subprocess.run([os.path.abspath(harness.BINARY), *words[1:]], cwd=world.folder, capture_output=True,
                                  text=True, timeout=sites.DEADLINE, check=False)
            self.assertEqual(done.returncode, 0, f"{done}\n{world.logged()}")

        run(init)
        for host in "abcdefg":
            self.install_and_start(world, host)
        run(found)
        world.wait_healthy()
        self.assertEqual(world.voters(), list("abdeg"))
        world.json("namespace", "create", "eu.orders", *sites.FENCED)
        world.json_in("virginia", "acquire", "kept", "-n", "eu.orders", "--ttl", "9m")
        world.json("quota", "create", "api", "--rate", "500/s", "--burst", "6000", "--regions", "frankfurt,virginia")
        world.agent("f", world.profile("virginia"))
        world.client("f", "takes", 7440, "api", 10).wait_record(0, "a lease", admitted=True)

        world["a"].power_off()
        call = self.in_background(world, "cluster", "replace", "a.example", "--with", "h.example")
        self.assertIn("h.example", call.process.stderr.readline())
        self.install_and_start(world, "h")
        self.assertEqual(call.wait(sites.DEADLINE).code, 0, world.logged())
        world.wait_healthy()
        self.assertEqual(world.voters(), list("bdegh"))
        world.json_in("virginia", "acquire", "kept", "-n", "eu.orders", "--owner", "other", code=NOT_DONE)

    def test_a_running_cluster_becomes_the_first_region(self):
        world = self.deployment({**LAYOUT, "us": "d"}, round_trip=0.02)
        world.init("--nodes", sites.hosts_of("abc"))
        world.deploy("abc")
        world.json("cluster", "found")
        world.json("identity", "add", "shop")
        world.json("identity", "add", "former")
        world.json("identity", "remove", "former")
        access = ageing.Access([f"{name}.example:7420" for name in "abc"], world.logged, ca=str(world.admin / "ca.pem"),
                               token=(world.admin / "token").read_text().strip(),
                               etcdctl_flags=world["a"].etcdctl_flags())
        facts, holder = ageing.age(access), self.hold(world)
        old_copy = pathlib.Path(shutil.copytree(world.admin.parent, self.path("old-copy")), "admin")

        for _ in range(2):
            world.init("--round-trip", "50ms", "--region", "us=d.example", "--region", "eu", "--witness", "g.example")
        world.deploy("dg")
        found = self.in_background(world, "cluster", "found")
        for host in (world[name] for name in "abc"):
            host.stop()
            world.deploy(host.name[0])
            world.wait_status(functools.partial(are_nodes_ready, host.name), "its nodes are ready")
            world.token("granted-meanwhile")
        answer = found.wait(sites.DEADLINE)
        self.assertEqual(answer.code, 0, f"{answer}\n{world.logged()}")
        world.wait_healthy()
        holder.finish()
        facts.check(access)
        world.json("namespace", "create", "eu.orders", *sites.FENCED)
        world.json_in("us", "acquire", "x", "-n", "eu.orders", identity="shop")
        world.json("acquire", "y", "--profile", str(world.admin / "clients/shop"))
        self.assertIn("former", str(world.json_in("us", "identity", "list", "--removed")))

        # The new clusters have learned that this token was revoked.
        self.assertIn("was revoked", world.json("identity", "add", "former", code=USAGE)["error"]["message"])
        self.assertIn(hashlib.sha256((world.admin / "clients/former/token").read_bytes().strip()).hexdigest(),
                      world.list_revoked("us"))

        # A copy of the folder from before the regions cannot change machines, but reaches all regions' identities.
        self.assertIn("from before the cluster became", world.run("cluster", "renew", "--profile", str(old_copy)).err)
        world.json("identity", "remove", "shop", "--profile", str(old_copy))
        world.json_in("us", "acquire", "z", identity="shop", code=NOT_PERMITTED)
        world.wait_healthy()

    def test_a_region_that_cannot_reach_its_tier_is_not_healthy(self):
        cluster = self.cluster("--region", "eu", "--global", "http://f.example:2379", names="a", start=False)
        cluster.deploy("a")
        self.in_background(cluster, "cluster", "found")
        cluster.wait_status(lambda status: "grants no lock" in str(status["problems"]), "the problem")
        self.assertEqual(cluster["a"].run("cluster", "status").code, FAILED)
        self.assertFalse(cluster.json("cluster", "found", "--timeout", "1s")["healthy"])


if __name__ == "__main__":
    machines.main()
