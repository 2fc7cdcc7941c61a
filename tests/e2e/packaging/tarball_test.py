"""The portable tarball and its install script, in a root file system that has no shared library at all."""

import functools
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import threading
import time

from lib import containers, harness, release
from lib.first_tokens import assert_from_clock
from lib.release import CHECKOUT, ETCD, MACHINE, PROGRAMS, VERSION, only, output_of
from manual import run_page

RELEASE = INSTALLED = ROOT = pathlib.Path()
# The pages leave these blocks to this test, because the test of a page has no release.
LEFT_TO_THIS_TEST = "<!-- not run: tests/e2e/packaging/tarball_test.py runs it -->\n"


def setUpModule():
    global RELEASE, INSTALLED, ROOT
    RELEASE = release.files("tarball")
    folder = release.module_folder()
    INSTALLED, ROOT = folder / "prefix", folder / "root"
    output_of("sh", RELEASE / "install.sh", "--prefix", INSTALLED)
    # Two static programs stand in for the shell and the basic tools of some distribution.
    for name in ("bin", "etc"):
        (ROOT / name).mkdir(parents=True)
    shutil.copy("/bin/busybox", ROOT / "bin")
    shutil.copy("/bin/bash-static", ROOT / "bin/bash")
    for applet in set(output_of("/bin/busybox", "--list").split()) - {"busybox"}:
        (ROOT / "bin" / applet).symlink_to("busybox")


class MinimalSystem(harness.TestCase):
    def writable(self, name):
        folder = pathlib.Path(self.path(name))
        folder.mkdir()
        folder.chmod(0o777)
        return folder, "rw"

    def follow(self, page):
        """Runs a page as a user who is not root, in a folder with the files of the release."""
        self.assertIn(LEFT_TO_THIS_TEST, page)
        steps, script = run_page.make_script(page.replace(LEFT_TO_THIS_TEST, ""))
        home = self.writable("home")
        for path in RELEASE.iterdir():
            (home[0] / path.name).symlink_to("/release/" + path.name)
        container = containers.Container(
            self, ROOT, ["bash", "-c", "cd; " + script], user="1000:1000", env=["PATH=/bin", "HOME=/home/a user"],
            mounts={"/release": (RELEASE, "ro"), "/home/a user": home, "/tmp": self.writable("tmp")})
        code = container.finish(run_page.PAGE_DEADLINE)
        run_page.compare(steps, container.logged(), code)

    def test_the_install_page_and_the_first_tutorial(self):
        install = (CHECKOUT / "docs/start/install.md").read_text("utf-8").partition("\n## Other ways")[0]
        self.follow(install + (CHECKOUT / "docs/start/first-lock.md").read_text("utf-8"))

    def test_etcd_runs_and_is_the_recorded_one(self):
        home = INSTALLED / f"lib/holdfast-{VERSION}"
        container = containers.Container(self, ROOT, [f"/opt/holdfast/libexec/{ETCD}", "--version"], env=[],
                                         mounts={"/opt/holdfast": (home, "ro")})
        self.assertEqual(container.finish(), 0, container.logged())
        release.check_bundled_etcd(self, home, container.logged(), only(RELEASE, f"*-{MACHINE}.cdx.json"))

    def three_hosts(self):
        """Returns their names, their home folders, and a function that prepares a command on one of them."""
        names = {"a.test": "10.77.0.2", "b.test": "10.77.0.3", "c.test": "10.77.0.4"}
        network = containers.Network(self, names)
        hosts = {name: network.add_host(address) for name, address in names.items()}
        homes = {name: self.writable(name) for name in names}

        def on(name, command):
            return containers.Container(
                self, ROOT, ["sh", "-c", "cd; exec " + command], user="1000:1000", host=hosts[name], hostname=name,
                env=["PATH=/home/user/.local/bin:/bin", "HOME=/home/user"],
                mounts={"/release": (RELEASE, "ro"), "/home/user": homes[name]})

        return names, homes, on

    def test_three_regions_take_three_commands(self):
        names, homes, on = self.three_hosts()
        for installer in [on(name, "sh /release/install.sh").start() for name in names]:
            self.assertEqual(installer.process.wait(harness.DEADLINE), 0, installer.logged())
        init = on("a.test", "holdfast cluster init --round-trip 150ms --region eu=a.test --region us=b.test "
                            "--region ap=c.test")
        self.assertEqual(init.finish(), 0, init.logged())
        for name in names:
            output_of("cp", "-a", homes["a.test"][0] / "holdfast-cluster" / name, homes[name][0])
        servers = [on(name, f"holdfast server --config {name}/holdfast.toml").start() for name in names]
        admin = "/home/user/holdfast-cluster/admin"
        found = on("a.test", f"holdfast cluster found --profile {admin}").start()
        self.assertEqual(found.process.wait(4 * harness.DEADLINE), 0, found.logged())

        for command in ("namespace create eu.orders", "quota create api --rate 500/s --burst 6000 --regions eu,us,ap"):
            servers[0].output("holdfast", *command.split(), "--profile", admin)
        servers[0].output("holdfast", "lock", "db", "-n", "eu.orders", "--profile", admin + "/regions/us", "--", "true")
        on("a.test", f"holdfast agent --profile {admin}/regions/ap --grpc 127.0.0.1:7441").start("agent is ready")
        take = "holdfast quota take api --agent --endpoints 127.0.0.1:7441".split()
        harness.wait_until(lambda: servers[0].execute(*take).code == 0, "a request is admitted")

    def test_a_secure_cluster_on_three_hosts_takes_three_commands(self):
        """The administrator works on the first host. The time includes installing the tarball on each host."""
        names, homes, on = self.three_hosts()
        began = time.monotonic()
        for installer in [on(name, "sh /release/install.sh").start() for name in names]:
            self.assertEqual(installer.process.wait(harness.DEADLINE), 0, installer.logged())
        installed = time.monotonic()

        init = on("a.test", "holdfast cluster init --nodes a.test,b.test,c.test")
        self.assertEqual(init.finish(), 0, init.logged())
        for name in names:
            output_of("cp", "-a", homes["a.test"][0] / "holdfast-cluster" / name, homes[name][0])
        servers = [on(name, f"holdfast server --config {name}/holdfast.toml").start() for name in names]
        found = on("a.test", "holdfast cluster found --profile holdfast-cluster/admin")
        self.assertEqual(found.finish(), 0, "\n".join(one.logged() for one in (found, *servers)))
        lock = on("a.test", "holdfast lock db --profile holdfast-cluster/admin -- sh -c 'echo token $HOLDFAST_FENCE'")
        self.assertEqual(lock.finish(), 0, "\n".join(one.logged() for one in (lock, *servers)))
        ended = time.monotonic()
        print(f"from the tarball on three hosts to a first lock: {ended - began:.1f} s, "
              f"of which installing took {installed - began:.1f} s")
        self.assertRegex(lock.logged(), r"token \d+@db")
        self.assertLess(ended - began, 60)

        admin = "/home/user/holdfast-cluster/admin"
        harness.wait_until(lambda: servers[0].execute("holdfast", "cluster", "status", "--profile", admin).code == 0,
                           "all machines are healthy voters")
        acquire = ("holdfast", "acquire", "db", "--endpoints", "b.test:7420", "--timeout", "1s")
        self.assertEqual(servers[0].execute(*acquire).code, 69, "a client without TLS")
        self.assertEqual(servers[0].execute(*acquire, "--ca", admin + "/ca.pem").code, 77, "one without a token")
        for server in servers:
            self.assertEqual(server.stop(), 0, server.logged())

    def test_cluster_install_sets_up_the_user_and_the_unit(self):
        """Scripts stand in for systemctl and useradd. The service can write only where its unit allows that."""
        folders = {path: self.writable(path.replace("/", "_"))[0] for path in ("/etc", "/var", "/usr", "/srv")}
        etc, var, usr, home = folders.values()
        for folder in (etc / "systemd/system", var / "lib", var / "log", usr / "bin"):
            folder.mkdir(parents=True)
        for name, script in (("systemctl", 'echo "$*" >>/srv/calls'),
                             ("useradd", "echo holdfast:x:900:900::/:/bin/false >>/etc/passwd")):
            (usr / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
            (usr / "bin" / name).chmod(0o755)
        env = ["PATH=/usr/local/bin:/usr/bin:/bin"]
        installer = containers.Container(
            self, ROOT, ["sh", "-ec", "cd /srv; sh /release/install.sh; holdfast cluster init --nodes a=127.0.0.1; "
                         "holdfast cluster install holdfast-cluster/a; chown -R holdfast holdfast-cluster/admin"],
            user="0:0", env=env, capabilities=("CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER"),
            mounts={"/release": (RELEASE, "ro"), **{path: (folder, "rw") for path, folder in folders.items()}})
        self.assertEqual(installer.finish(), 0, installer.logged())
        self.assertLessEqual({"enable holdfast.service", "start holdfast.service"},
                             set((home / "calls").read_text().splitlines()))

        unit = dict(re.findall(r"^(\w+)=(.*)", (etc / "systemd/system/holdfast.service").read_text(), re.M))
        writable = (unit["ReadWritePaths"].removeprefix("-"), "/var/lib/" + unit["StateDirectory"],
                    "/var/log/" + unit["LogsDirectory"])
        mounts = {"/etc": (etc, "ro"), "/usr": (usr, "ro"), "/admin": (home / "holdfast-cluster/admin", "ro")}
        mounts |= {path: (folders[path[:4]] / path[5:], "rw") for path in writable}
        service = containers.Container(self, ROOT, unit["ExecStart"].split(), user="900:900", env=env, mounts=mounts)
        service.start("the supervisor has started").output("holdfast", "cluster", "found", "--profile", "/admin")
        assert_from_clock(self, service.output("holdfast", "lock", "db", "--profile", "/admin", "--", "sh", "-c",
                                               "echo $HOLDFAST_FENCING_TOKEN"))
        self.assertEqual(service.stop(), 0, service.logged())

    def test_all_programs_with_tls_and_dns(self):
        """The root certificate is where Red Hat's systems have theirs, which Debian's libraries do not know."""
        names = {"locks.test": "10.77.0.2", "orders.test": "10.77.0.3", "items.test": "10.77.0.4"}
        network = containers.Network(self, names)
        secrets = containers.make_certificates(pathlib.Path(self.path("secrets")), names)
        (secrets / "token").write_text("a-token-of-an-administrator")
        (secrets / "secure.toml").write_text(
            '[tls]\ncert = "/secrets/tls.crt"\nkey = "/secrets/tls.key"\n'
            '[[identity]]\nname = "admin"\nrole = "admin"\ntoken_file = "/secrets/token"\n')
        (secrets / "stock.csv").write_bytes("sku;quantity;currency;note\nrope;3;EUR;für 5 €\n".encode("windows-1252"))

        def start(address, ready, command):
            mounts = {"/opt/holdfast": (INSTALLED / f"lib/holdfast-{VERSION}", "ro"), "/secrets": (secrets, "ro"),
                      "/tmp": self.writable(address),
                      "/etc/pki/tls/certs/ca-bundle.crt": (secrets / "ca.crt", "ro")}
            env = ["PATH=/opt/holdfast/bin:/bin", "HOLDFAST_TOKEN_FILE=/secrets/token", "AWS_REGION=eu-west-1",
                   "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret"]
            return containers.Container(self, ROOT, ["sh", "-c", command], env=env, mounts=mounts,
                                        host=network.add_host(address)).start(ready)

        start(names["locks.test"], "holdfast is ready",
              "exec holdfast server --config /secrets/secure.toml --data-dir /tmp/data --listen 0.0.0.0:7420")
        items = start(names["items.test"], "listening",
                      "exec holdfast-dynamodb --data-dir /tmp/data --listen 0.0.0.0:8000 --access-key id:secret")
        store = "--store dynamodb --endpoint http://items.test:8000"
        start(names["orders.test"], "listening on", f"holdfast-orders setup {store} && "
              f"exec holdfast-orders serve {store} --config /secrets/secure.toml --listen 0.0.0.0:7450")

        locks = ("--endpoints", "locks.test:7420", "--tls")
        self.assertEqual(items.output("holdfast", "lock", "a", *locks, "--", "sh", "-c", "echo $HOLDFAST_FENCE"),
                         "1@a\n")
        self.assertTrue(json.loads(items.output("holdfast", "doctor", *locks, "-o", "json"))["sound"])
        # The benchmark's gRPC modes support neither TLS nor tokens, so they get a server of their own.
        items.output("sh", "-ec", "unset HOLDFAST_TOKEN_FILE; holdfast server --data-dir /tmp/locks & "
                     "trap 'kill $!' EXIT; holdfast status; holdfast bench locks --warm-up 10ms --duration 100ms")
        for endpoint in ("10.77.0.2:7420", "unknown.test:7420"):  # The certificate has no IP address.
            self.assertEqual(items.execute("holdfast", "status", "--endpoints", endpoint, "--tls", "--timeout",
                                           "1s").code, 69, endpoint)
        orders = ("--server", "https://orders.test:7450")
        items.output("holdfast-orders", "import", "/secrets/stock.csv", "--encoding", "windows-1252", *orders)
        self.assertIn("für 5 €", items.output("holdfast-orders", "export", *orders))


class Launcher(harness.TestCase):
    def test_every_program_has_the_version_and_the_commit(self):
        expected = output_of(harness.BINARY, "--version").partition(" ")[2]
        self.assertRegex(expected, rf"^{re.escape(VERSION)} \(commit [\w-]+\)\n$")
        for program in PROGRAMS:
            self.assertEqual(output_of(INSTALLED / "bin" / program, "--version").partition(" ")[2], expected)

    def test_no_program_searches_for_libraries_outside_the_tarball(self):
        home = (INSTALLED / f"lib/holdfast-{VERSION}").resolve()
        for program in PROGRAMS:
            log = output_of(INSTALLED / "bin" / program, "--version", env={"LD_DEBUG": "libs"})
            tried = {pathlib.Path(path).resolve() for path in re.findall(r"trying file=(.*)", log)}
            self.assertIn(home / "lib/holdfast/libc.so.6", tried)
            self.assertEqual([path for path in tried if home not in path.parents], [])

    def test_a_server_has_its_name_and_loads_no_library_of_the_system(self):
        server = harness.Daemon(self.path("log"))
        server.launch([INSTALLED / "bin/holdfast", "server", "--data-dir", self.path("data"), "--listen",
                       f"127.0.0.1:{harness.free_port()}"], "holdfast is ready",
                      {"LD_LIBRARY_PATH": "/usr/lib/" + output_of("gcc", "-print-multiarch").strip()})
        self.addCleanup(server.kill)
        process = pathlib.Path("/proc", str(server.process.pid))
        self.assertEqual((process / "comm").read_text(), "holdfast\n")
        libraries = set(re.findall(r" (/\S+\.so[.\d]*)$", (process / "maps").read_text(), re.M))
        self.assertGreater(len(libraries), 20)
        self.assertEqual([path for path in libraries if not path.startswith(str(INSTALLED))], [])
        self.assertEqual(server.stop(), 0)

    def test_the_command_of_a_lock_gets_only_the_variables_of_the_lock(self):
        server = self.server()
        printed = output_of(INSTALLED / "bin/holdfast", "lock", "a", "--endpoints", server.address, "--",
                            "/usr/bin/env", env={"a.b": "c"})
        self.assertEqual([line for line in printed.splitlines() if not line.startswith("HOLDFAST_")], ["a.b=c"])

    def test_a_program_can_start_itself_again(self):
        self.assertIn("assertions hold", output_of(INSTALLED / "bin/holdfast", "demo"))

    def test_a_copy_says_what_it_lacks(self):
        copy = shutil.copy(INSTALLED / "bin/holdfast", self.folder)
        done = subprocess.run([copy, "--version"], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 69)
        self.assertIn("symbolic link instead of a copy", done.stderr)


class Contents(harness.TestCase):
    def test_each_command_is_in_the_man_page(self):
        for program in ("holdfast-bench", "holdfast-dynamodb", "holdfast-orders"):
            page = output_of("zcat", INSTALLED / f"share/man/man1/{program}.1.gz").replace("\\-", "-")
            self.assertEqual(output_of("groff", "-man", "-ww", "-z", input=page), "")
            usage = output_of(INSTALLED / "bin" / program, "--help")
            names = re.findall(r"^  ([a-z-]+) (?=[A-Z]|  )", usage, re.M)
            self.assertGreater(len(names), 2)
            self.assertEqual([name for name in names if not re.search(rf"^\.B\w? .*{name}", page, re.M)], [], program)

    def test_the_shells_find_the_completions(self):
        env = {"PATH": f"{INSTALLED}/bin:/usr/bin", "HOME": self.folder, "XDG_DATA_DIRS": f"{INSTALLED}/share"}
        for line, expected in (("holdfast acq", "acquire"), ("holdfast-orders reconc", "reconcile"),
                               ("holdfast-dynamodb --mem", "--memory")):
            program = line.split()[0]
            self.assertEqual(output_of("fish", "-c", f"complete -C '{line}'", env=env).split(), [expected])
            self.assertIn(f"-C '{program} __complete' {program}", output_of(
                "bash", "-c", f". /usr/share/bash-completion/bash_completion; __load_completion {program}; complete -p",
                env=env))
            # This calls the function that zsh would call for the first Tab, and shows what it offers.
            self.assertEqual(output_of("zsh", "-f", "-c", f"""
                fpath=({INSTALLED}/share/zsh/site-functions $fpath); autoload -Uz compinit; compinit -D -u
                compadd() {{ print -r -- ${{(P)2}} }}; words=({line}); CURRENT=2; $_comps[{program}]""", env=env),
                             expected + "\n")

    def test_it_has_the_guards_and_the_files_for_operators(self):
        guards = output_of("git", "ls-files", "guards", cwd=CHECKOUT).split()
        for name in (*guards, "prometheus/alerts.yml", "prometheus/orders.yml", "grafana/holdfast.json",
                     "grafana/orders.json", "systemd/holdfast.toml", "secure_cluster.py", "secure_tier.py",
                     "../doc/holdfast/docs/README.md"):
            self.assertTrue((INSTALLED / "share/holdfast" / name).is_file(), name)
        units = list((INSTALLED / "share/holdfast/systemd").glob("*.service"))
        self.assertEqual({re.search(r"^ExecStart=(\S+)", unit.read_text(), re.M)[1] for unit in units},
                         set(PROGRAMS) - {"holdfast-bench"})

    def test_the_sbom_and_the_licences_cover_every_library(self):
        sbom = json.loads(only(RELEASE, f"*-{MACHINE}.cdx.json").read_text())
        self.assertEqual((sbom["bomFormat"], sbom["metadata"]["component"]["version"]), ("CycloneDX", VERSION))
        packages = {one["name"]: one for one in sbom["components"] if one["type"] == "library"}
        self.assertLessEqual({"libboost1.81-dev", "libcli11-dev", "nlohmann-json3-dev", "preact", "uplot"},
                             set(packages))
        debian = [name for name, one in packages.items() if "distro=debian-12" in one["purl"]]
        shipped = {os.path.basename(path) for path in output_of("dpkg-query", "--listfiles", *debian).splitlines()}
        bundled = {path.name for path in (INSTALLED / f"lib/holdfast-{VERSION}/lib/holdfast").glob("**/*.so*")}
        self.assertIn("libc.so.6", bundled)
        self.assertEqual(bundled - shipped, {"libstdc++.so.6", "libgcc_s.so.1"})
        self.assertEqual(packages["gcc"]["version"], output_of("g++", "-dumpfullversion").strip())
        licences = INSTALLED / "share/doc/holdfast/licenses"
        for name in (*output_of("dpkg-query", "-W", "-f=${source:Package}\n", *debian).split(), "gcc", "preact",
                     "uplot"):
            self.assertRegex((licences / f"{name}.txt").read_text("utf-8"), "(?i)copyright|licen[cs]e")


class InstallScript(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.prefix = pathlib.Path(self.path("a prefix: $HOME's"))
        self.source = pathlib.Path(self.path("source"))
        self.source.mkdir()
        self.tarball = pathlib.Path(shutil.copy(only(RELEASE, f"*-linux-{MACHINE}.tar.gz"), self.source))
        self.sums = pathlib.Path(shutil.copy(RELEASE / "SHA256SUMS", self.source))

    def install(self, *words):
        done = subprocess.run(["sh", RELEASE / "install.sh", "--prefix", self.prefix, *words], capture_output=True,
                              text=True, check=False, env={"PATH": "/usr/bin:/bin"})
        return harness.Answer(done.returncode, done.stdout, done.stderr)

    def assert_refused(self, answer, code, reason):
        self.assertEqual(answer.code, code, answer)
        self.assertIn(reason, answer.err)
        self.assertEqual([path for path in self.prefix.rglob("*") if path.name != "lib"], [])

    def test_a_damaged_tarball_installs_nothing(self):
        with self.tarball.open("ab") as file:
            file.write(b"\0")  # tar would still accept it.
        self.assert_refused(self.install(self.source), 65, "does not match its checksum")

    def test_a_missing_checksum_installs_nothing(self):
        self.sums.write_text("")
        self.assert_refused(self.install(self.source), 69, "does not list " + self.tarball.name)
        self.sums.unlink()
        self.assert_refused(self.install(self.source), 69, "cannot get SHA256SUMS")
        self.assert_refused(self.install("--force"), 64, "no option --force")

    def test_it_downloads_and_installs_again_while_a_server_runs(self):
        handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=self.source)
        web = self.enterContext(http.server.HTTPServer(("127.0.0.1", harness.free_port()), handler))
        threading.Thread(target=web.serve_forever, daemon=True).start()
        self.addCleanup(web.shutdown)
        url = f"http://127.0.0.1:{web.server_port}/"
        self.assert_refused(self.install(url + "other"), 69, "cannot get SHA256SUMS")
        self.assertIn("not on your PATH", self.install(url).out)

        server, address = harness.Daemon(self.path("log")), f"127.0.0.1:{harness.free_port()}"
        holdfast = self.prefix / "bin/holdfast"
        server.launch([holdfast, "server", "--data-dir", self.path("data"), "--listen", address], "holdfast is ready")
        self.addCleanup(server.kill)
        self.sums.write_text(self.sums.read_text().replace("\n", " \r\n"))  # As a mail or Windows may leave it.
        self.assertEqual(self.install(self.tarball).code, 0)
        self.assertIn("GRANTED", output_of(holdfast, "acquire", "a", "--endpoints", address))
        self.assertEqual(os.listdir(self.prefix / "lib"), [f"holdfast-{VERSION}"])


if __name__ == "__main__":
    harness.main()
