"""How machines that run their own etcd start: founding, mistakes in the set-up, and the supervisor's processes."""

import os
import pathlib
import re
import shutil
import signal
import socket
import stat
import struct
import subprocess

from lib import agents, harness, machines
from lib.first_tokens import assert_from_clock

USAGE, UNAVAILABLE, NOT_PERMITTED = 64, 69, 77


class Init(machines.TestCase):
    def init(self, *words):
        return harness.run("cluster", "init", self.path("out"), *words, "-o", "json")

    def files(self):
        root = pathlib.Path(self.path("out"))
        return {str(path.relative_to(root)): path for path in root.rglob("*") if path.is_file()}

    def test_refuses_mistakes_before_it_writes_anything(self):
        three = ("--nodes", "a.example,b.example,c.example")
        for words, message in (
                (("--nodes", "a.example,b.exmaple,c.example"), "the host name b.exmaple cannot be resolved"),
                (("--nodes", "a.example,192.0.2.11"), "are both the address 192.0.2.11"),
                (("--nodes", "a.example,A.Example"), "repeats the name a.example"),
                (("--nodes", "a.example,localhost"), "the other machines cannot reach localhost"),
                (("--nodes", "https://a.example"), "without a scheme"),
                (("--nodes", "admin=a.example"), "cannot be named admin"),
                ((), "--nodes lists 0 machines"),
                ((*three, "--app", "billing"), "names no namespace"),
                ((*three, "--app", "../x=payments"), "cannot be the name of an identity"),
                ((*three, "--app", "admin=payments"), "admin cannot have the role"),
                ((*three, "--zone", "d.example=rack"), "there is no machine named d.example"),
                ((*three, "--alias", "locks.example:7420"), "cannot be a name in a certificate"),
                ((*three, "--days", "0"), "cannot be valid for 0 days")):
            with self.subTest(words):
                self.assert_error(self.init(*words), USAGE, contains=message)
                self.assertFalse(os.path.exists(self.path("out")))

    def test_keeps_secrets_private_and_unchanged_when_it_runs_again(self):
        self.assertEqual(self.init("--nodes", " A.example, b.example ,c.example.,").code, 0)
        secrets = {name: path.read_text() for name, path in self.files().items() if re.search("(key|token)$", name)}
        self.assertEqual({stat.S_IMODE(path.stat().st_mode) for path in self.files().values()}, {0o600})
        self.assertEqual([name for name in secrets if "ca.key" in name and not name.startswith("admin/")], [])

        self.assertEqual(self.init("--nodes", "b.example,a.example,c.example", "--app", "billing=payments").code, 0)
        self.assertEqual({name: self.files()[name].read_text() for name in secrets}, secrets)
        self.assertIn('namespaces = ["payments"]', self.files()["c.example/holdfast.toml"].read_text())

    def test_writes_no_permit_and_names_the_command_that_founds(self):
        for words in (("--nodes", "a.example"), ("--nodes", "a.example", "--no-permit"),
                      ("--round-trip=150ms", "--region=eu=a.example", "--region=us=b.example", "--witness=c.example")):
            with self.subTest(words):
                self.assertIn("holdfast cluster found --profile", self.init(*words).json["next"])
                self.assertEqual([name for name in self.files() if "permit" in name], [])
                shutil.rmtree(self.path("out"))
        self.assertRegex(harness.run("cluster", "init", "--help").out, "--no-permit +Has no effect")


class Mistakes(machines.TestCase):
    def setUp(self):
        super().setUp()
        self.machines = self.cluster(start=False)

    def refused(self, host, code, message, *words):
        answer = host.run("server", *words)
        self.assertEqual(answer.code, code, answer)
        self.assertIn(message, answer.err)

    def test_folder_on_the_wrong_machine(self):
        self.machines["b"].copy_folder("a.example")
        self.refused(self.machines["b"], USAGE, "this folder is for a.example, but this machine is b.example")

    def test_port_in_use(self):
        host = self.machines["a"]
        host.copy_folder()
        other = harness.Daemon(self.path("other.log"))
        other.launch([*host.enter, harness.BINARY, "server", "--data-dir", self.path("other"), "--listen",
                      "127.0.0.1:7433"], "holdfast is ready")
        self.addCleanup(other.kill)
        self.refused(host, UNAVAILABLE, "the port for etcd's peers: cannot listen on 0.0.0.0:7433")

    def test_address_for_the_metrics_of_etcd(self):
        host = self.machines["a"]
        host.copy_folder()
        for address, message in (("a.example:19999", "etcd binds only to an IP address"), ("127.0.0.1", "needs a port"),
                                 (":7432", "already listens on 0.0.0.0:7432")):
            self.refused(host, USAGE, message, "--check-config", "--set", f"cluster.etcd_metrics_listen={address}")
        host.start("--set", "cluster.etcd_metrics_listen=:19999")
        self.machines.deploy("bc")
        self.machines.found()

    def test_clock_that_is_off(self):
        host = self.machines["a"]
        host.copy_folder()
        source = os.path.join(harness.REPOSITORY, "tests/e2e/locks/wall_clock_shim.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self.path("shim.so"), source, "-ldl"], check=True)
        shift = pathlib.Path(self.path("shift"))
        shifted = ("env", f"LD_PRELOAD={self.path('shim.so')}", f"WALL_CLOCK_SHIFT_FILE={shift}")
        for days, code, advice in ((-2, UNAVAILABLE, "correct this clock"), (4000, USAGE, "it has expired")):
            shift.write_bytes(struct.pack("q", days * 86400))
            answer = host.run("server", prefix=shifted)
            self.assertEqual(answer.code, code, answer)
            self.assertRegex(answer.err, f"but the clock of this machine says .*{advice}")

        shift.write_bytes(struct.pack("q", 300))
        host.launch([*host.enter, *shifted, harness.BINARY, "server", "--config", host.config], None)
        self.machines.wait_status(lambda status: any("the clock of a.example is about 300 s ahead" in row["problem"]
                                                     for row in status["problems"]), "a note about the clock")

    def test_an_outage_of_dns_is_not_a_mistake(self):
        host = self.machines["a"]
        host.copy_folder()
        shim, key = self.path("shim.so"), pathlib.Path(self.path("gossip.key"))
        source = os.path.join(harness.REPOSITORY, "tests/e2e/cluster/failing_resolver_shim.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", shim, source, "-ldl"], check=True)
        key.write_text("k" * 43 + "=\n")
        for name, code in (("outage.invalid", UNAVAILABLE), ("mistyped.invalid", USAGE)):
            for words in (("server", "--config", host.config, "--set", f"node.listen={name}:7431"),
                          ("agent", "--data-dir", self.path("agent"), "--gossip", "127.0.0.1:7450",
                           "--gossip-key-file", str(key), "--gossip-address", name)):
                done = subprocess.run([*host.enter, "env", f"LD_PRELOAD={shim}", harness.BINARY, *words], text=True,
                                      capture_output=True, env=harness.clean_environment(), timeout=harness.DEADLINE,
                                      check=False)
                self.assertEqual(done.returncode, code, done.stderr)
                self.assertIn(f"{name} cannot be resolved", done.stderr)

    def test_etcd_program_that_is_being_replaced(self):
        host = self.machines["a"]
        host.copy_folder()
        program = shutil.copy("/bin/true", self.path("etcd"))
        with open(program, "ab"):
            self.refused(host, UNAVAILABLE, "Text file busy", "--set", f"cluster.etcd_program={program}")

    def test_mistyped_host_name_in_the_configuration(self):
        host = self.machines["a"]
        host.copy_folder()
        host.start("--set", "cluster.nodes=a.example,b.exmaple,c.example")
        host.wait_logged("the host name of b.exmaple:7431 cannot be resolved")

    def test_etcd_of_another_minor_version(self):
        host = self.machines["a"]
        host.copy_folder()
        for version in ("3.6.12", "3.5.19", "3.4.45"):
            program = pathlib.Path(self.path(f"etcd-{version}"))
            program.write_text(f"#!/bin/sh\necho 'etcd Version: {version}'\n")
            program.chmod(0o755)
            self.refused(host, USAGE, f"is etcd {version}, but this release needs 3.5.x",
                         "--set", f"cluster.etcd_program={program}")


class Founding(machines.TestCase):
    def test_only_the_command_founds_a_cluster(self):
        cluster = self.cluster(start=False)
        cluster.deploy("ab")
        cluster["a"].wait_logged("none is founded because c.example has not responded")
        cluster.deploy("c")
        cluster["a"].wait_logged("if this cluster has never run, run `holdfast cluster found`")
        self.assertFalse((cluster["a"].folder / "data/etcd").exists())
        cluster.found()
        assert_from_clock(self, cluster.token("first"))

        # A copy of a folder on another machine must not take the place of the real one.
        before = cluster.wait_healthy()
        cluster["d"].copy_folder("b.example")
        cluster["d"].start()
        cluster["d"].wait_logged("is another machine, which already runs as b.example")
        self.assertEqual(cluster.wait_healthy()["b.example"]["member_id"], before["b.example"]["member_id"])
        cluster["d"].power_off()

        for name in "abc":
            cluster[name].wipe()
        cluster.deploy("abc")
        cluster.wait_status(lambda status: sum("needs a permit" in row["problem"] for row in status["problems"]) == 3,
                            "all machines wait")
        status = cluster.json("cluster", "status", code=1)
        self.assertEqual([row["member"] for row in status["machines"]], ["waiting"] * 3)
        # These machines cannot be told from those of a new cluster that starts slowly.
        self.assertIn("its state must come from a backup", status["problems"][0]["problem"])
        self.assertNotIn("holdfast recover", status["problems"][0]["problem"])

        (cluster.admin / "founded").unlink()
        self.assertEqual(cluster.json("cluster", "found"), {"founded": True, "exists": True, "healthy": True})
        self.assertEqual(cluster.json("cluster", "found"), {"founded": False, "exists": True, "healthy": True})
        assert_from_clock(self, cluster.token("again"))

    def test_a_stored_folder_with_a_permit_of_release_0_4_0_founds_nothing(self):
        cluster = self.cluster(names="a", start=False)
        machines.add_permit(cluster.admin.parent / "a.example")
        cluster.deploy("a")
        cluster["a"].wait_logged("a.example needs a permit for that")
        self.assertTrue(cluster.json("cluster", "found")["founded"])
        assert_from_clock(self, cluster.token("first"))


class Running(machines.TestCase):
    def test_access(self):
        cluster = self.cluster(options=("--app", "billing=payments", "--alias", "locks.example"))
        cluster.json("namespace", "create", "payments")
        billing = ("--profile", str(cluster.admin / "clients/billing"))
        self.assertEqual(harness.run("acquire", "invoices/7", "-n", "payments", *billing).code, 0)
        self.assertEqual(harness.run("acquire", "invoices/7", *billing).code, NOT_PERMITTED)
        self.assertEqual(harness.run("cluster", "status", *billing).code, USAGE)
        harness.wait_until(lambda: cluster.run("doctor").code == 0, lambda: f"no alarm: {cluster.run('doctor')}")

        # A flag wins over the profile, and the profile as a flag wins over variables.
        variables = {"HOLDFAST_ENDPOINTS": "127.0.0.1:1", "HOLDFAST_TOKEN_FILE": str(cluster.admin / "token")}
        self.assertEqual(harness.run("acquire", "x", *billing, env=variables).code, NOT_PERMITTED)
        self.assertEqual(cluster.run("status", "--endpoints", "127.0.0.1:1", "--timeout", "1s").code, UNAVAILABLE)
        self.assertEqual(harness.run("status", env={"HOLDFAST_PROFILE": str(cluster.admin)}).code, 0)

        agent = agents.Agent(self.path("agent.sock"), "a.example:7420,b.example:7420,c.example:7420", "--ca",
                             str(cluster.admin / "ca.pem"), "--token-file", str(cluster.admin / "token"))
        self.addCleanup(agent.kill)
        self.assertEqual(agent.json("acquire", "through-agent")["outcome"], "GRANTED")

        # Not even the administrator's certificate, which is from the nodes' CA, opens etcd's two ports.
        node = cluster["a"].folder / "credentials/node"
        for stem in (node, cluster.admin / "control", node.with_name("api"), ""):
            files = ["--cert", f"{stem}.pem", "--key", f"{stem}.key"] if stem else []
            ca = ["--cacert", str(cluster.admin / "ca/node-ca.pem")]
            for words in (["etcdctl", "--endpoints=https://a.example:7432", "--command-timeout=1s", "get", "x"],
                          ["curl", "--http1.1", "--fail", "--noproxy", "*", "https://a.example:7433/members"]):
                with self.subTest(stem=stem, program=words[0]):
                    done = subprocess.run([*words, *ca, *files], capture_output=True, check=False)
                    self.assertEqual(done.returncode == 0, stem == node, done)

    def test_each_process_can_end_without_the_other(self):
        cluster = self.cluster()
        lease = cluster.json("acquire", "held", "--ttl", "5m")["lease_id"]
        host = cluster[cluster.leader()]
        for victim, other, end in (("node", "etcd", lambda pid: os.kill(pid, signal.SIGKILL)),
                                   ("node", "etcd", lambda _: host.process.send_signal(signal.SIGUSR1)),
                                   ("etcd", "node", lambda pid: os.kill(pid, signal.SIGKILL))):
            before = host.children()
            end(before[victim])
            harness.wait_until(lambda: host.children().get(victim, before[victim]) != before[victim], f"a new {victim}")
            cluster.wait_healthy()
            self.assertEqual(host.children()[other], before[other])

        second = host.run("server")
        self.assertEqual((second.code, "is in use by another process" in second.err), (UNAVAILABLE, True), second)

        # After kill -9, the next start finds no orphan in its way, even if it comes at once.
        member = cluster.wait_healthy()[host.name]["member_id"]
        host.kill()
        host.start()
        self.assertEqual(cluster.wait_healthy()[host.name]["member_id"], member)

        # A directory that cannot be read for a moment has not lost its data.
        logs = host.folder / "data/etcd/member/wal"
        harness.pause(host.process)
        logs.rename(logs.with_name("moved"))
        logs.symlink_to("wal")
        host.process.send_signal(signal.SIGCONT)
        host.wait_logged("Too many levels of symbolic links")
        harness.pause(host.process)
        logs.unlink()
        logs.with_name("moved").rename(logs)
        host.process.send_signal(signal.SIGCONT)
        self.assertEqual(cluster.wait_healthy()[host.name]["member_id"], member)

        # A member whose data alone is gone does not come back with its old ID.
        shutil.rmtree(host.folder / "data/etcd", ignore_errors=True)
        host.wait_logged("so its ID is given up")
        cluster.wait_status(lambda status: status["healthy"] and member not in str(status), "a new member")

        children = host.children()
        self.assertEqual(host.stop(), 0)
        self.assertEqual([pid for pid in children.values() if os.path.exists(f"/proc/{pid}")], [])
        self.assertEqual(cluster.json("renew", "held", "--lease-id", lease)["outcome"], "RENEWED")


class Regions(machines.TestCase):
    def test_two_regions_with_their_own_etcd_share_a_ca(self):
        tier = harness.Daemon(self.path("tier.log"))
        url = f"http://{machines.WORKSTATION}:2379"
        tier.launch(["etcd", "--data-dir", self.path("tier"), "--listen-client-urls", url,
                     "--advertise-client-urls", url], "ready to serve client requests")
        self.addCleanup(tier.kill)
        regions = {}
        for region, name in (("eu", "a"), ("us", "b")):
            if regions:
                shutil.copytree(regions["eu"].admin / "ca", self.path("us/workstation/admin/ca"))
            regions[region] = machines.Cluster(self.path(region), "--region", region, "--global", url, names=name)
            self.addCleanup(regions[region].close)
            regions[region].deploy(name)
            regions[region].found()
        harness.wait_until(lambda: regions["eu"].run("namespace", "create", "eu.orders").code == 0,
                           regions["eu"].logged)
        harness.wait_until(lambda: regions["us"].run("acquire", "x", "-n", "eu.orders", "--ttl", "1m").code == 0,
                           regions["us"].logged)
        self.assertEqual(regions["eu"].json("acquire", "x", "-n", "eu.orders", code=75)["outcome"], "HELD")


class Up(harness.TestCase):
    def test_prints_what_to_export_and_leaves_nothing_behind(self):
        trial = harness.Background(["cluster", "up"], env={"TMPDIR": self.folder})
        self.addCleanup(trial.close)
        trial.wait_line(lambda line: "HOLDFAST_TOKEN_FILE" in line, "the variables", machines.DEADLINE)
        script = "\n".join([*trial.lines, '"$0" lock trial -- sh -c \'echo $HOLDFAST_FENCING_TOKEN\'',
                            '"$0" cluster status'])
        done = subprocess.run(["sh", "-ec", script, harness.BINARY], capture_output=True, text=True, check=False)
        self.assertEqual((done.returncode, done.stdout.split()[:3]), (0, ["1", "healthy", "yes"]), done)

        second = harness.run("cluster", "up", env={"TMPDIR": self.folder})
        self.assertEqual((second.code, "n1: the port for clients" in second.err), (UNAVAILABLE, True), second)
        trial.send(signal.SIGINT)
        self.assertEqual(trial.wait().code, 0)
        self.assertEqual(os.listdir(self.folder), [])
        with self.assertRaises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.1", 7432))

    def start(self, *words):
        trial = harness.Background(["cluster", "up", self.path("trial"), *words])
        self.addCleanup(trial.close)
        return trial

    def next_token(self, *words):
        """Runs the trial for one lock."""
        trial = self.start(*words)
        trial.wait_line(lambda line: "HOLDFAST_TOKEN_FILE" in line, "the variables", machines.DEADLINE)
        done = harness.run("lock", "x", "--profile", self.path("trial/admin"), "--", "sh", "-c",
                           "echo $HOLDFAST_FENCING_TOKEN")
        trial.send(signal.SIGINT)
        self.assertEqual((done.code, trial.wait().code), (0, 0), done)
        return int(done.out)

    def assert_is_founded_once(self, *words):
        with socket.create_server(("127.0.0.1", 7420)):
            self.assertEqual(self.start(*words).wait().code, UNAVAILABLE)
        first = self.next_token(*words)
        self.assertEqual(first, 1)
        self.assertGreater(self.next_token(*words), first)

        # This leaves what a copy from before the first start would have.
        folder = pathlib.Path(self.path("trial"))
        for path in [*folder.glob("n*/**/data"), *folder.glob("n*/**/backups")]:
            shutil.rmtree(path)
        for path in [*folder.glob("admin/**/founded"), *folder.glob("n*/holdfast.log")]:
            path.unlink()
        trial, log = self.start(*words), folder / "n1/holdfast.log"
        harness.wait_until(lambda: log.exists() and "n1 needs a permit" in log.read_text(), "n1 waits")
        self.assertIn("waiting, because", trial.process.stderr.readline())
        trial.send(signal.SIGINT)
        self.assertEqual((trial.wait().out, list(folder.glob("n*/**/data/etcd"))), ("", []))

    def test_founds_a_cluster_only_once(self):
        self.assert_is_founded_once()

    def test_founds_regions_only_once(self):
        self.assert_is_founded_once("--regions", "eu,us")


if __name__ == "__main__":
    machines.main()
