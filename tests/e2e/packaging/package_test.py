"""The Debian packages: made from this build tree, looked at, and (as root) installed, run and purged."""

import glob
import fcntl
import gzip
import os
import pathlib
import pwd
import re
import shlex
import shutil
import signal
import subprocess
import tarfile
import tempfile
import unittest

from lib import containers, harness, kubernetes, release
from lib.first_tokens import assert_from_clock
from lib.release import ETCD, output_of

REPOSITORY = harness.REPOSITORY
UNIT = "lib/systemd/system/holdfast.service"
CONFIGURATION = "/etc/holdfast/holdfast.toml"
STATE = "/var/lib/holdfast"


def settings_of(unit):
    """The settings of a unit file, of all sections. Holdfast's unit sets none of them twice."""
    with open(unit, encoding="utf-8") as file:
        lines = [line.strip() for line in file if "=" in line and not line.startswith("#")]
    return dict(line.split("=", 1) for line in lines)


ARCHITECTURE = release.output_of("dpkg", "--print-architecture").strip()
PACKAGE = None
STORES = ("holdfast-dynamodb", "holdfast-orders")


def setUpModule():
    global PACKAGE
    PACKAGE = str(release.only(release.files("debian", "etcd"), f"holdfast_*_{ARCHITECTURE}.deb"))


def package_of(name):
    package, = glob.glob(os.path.join(os.path.dirname(PACKAGE), f"{name}_*_{ARCHITECTURE}.deb"))
    return package


class Contents(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.tree = self.path("tree")
        output_of("dpkg-deb", "-R", PACKAGE, self.tree)

    def control(self, name):
        with open(os.path.join(self.tree, "DEBIAN", name), encoding="utf-8") as file:
            return file.read()

    def test_files_and_modes(self):
        listing = subprocess.run(["dpkg-deb", "--fsys-tarfile", PACKAGE], stdout=subprocess.PIPE,
                                 check=True).stdout
        with open(self.path("files.tar"), "wb") as file:
            file.write(listing)
        with tarfile.open(self.path("files.tar")) as archive:
            members = {member.name.removeprefix("./"): member for member in archive}
        for name, mode in (("usr/bin/holdfast", 0o755), ("usr/bin/holdfast-bench", 0o755),
                           (CONFIGURATION[1:], 0o644), (UNIT, 0o644), ("lib/systemd/system/holdfast-agent.socket", 0o644),
                           ("etc/logrotate.d/holdfast", 0o644),
                           ("usr/share/man/man1/holdfast.1.gz", 0o644),
                           ("usr/share/bash-completion/completions/holdfast", 0o644),
                           ("usr/share/zsh/vendor-completions/_holdfast", 0o644),
                           ("usr/share/fish/vendor_completions.d/holdfast.fish", 0o644),
                           ("usr/share/holdfast/prometheus/alerts.yml", 0o644),
                           ("usr/share/holdfast/grafana/holdfast.json", 0o644),
                           ("usr/share/holdfast/secure_cluster.py", 0o755),
                           ("usr/share/doc/holdfast/copyright", 0o644)):
            self.assertIn(name, members)
            self.assertEqual((members[name].mode, members[name].uid, members[name].gid), (mode, 0, 0), name)
        for proto in glob.glob("**/*.proto", root_dir=os.path.join(REPOSITORY, "proto"), recursive=True):
            self.assertIn("usr/share/holdfast/proto/" + proto, members)
        places = re.compile(r"(etc|lib|usr)(/|$)")
        self.assertEqual([name for name in members if name and not places.match(name)], [])
        self.assertFalse(any(member.mode & 0o022 for member in members.values()))

    def test_dynamodb_is_a_package_of_its_own(self):
        """Whoever runs locks needs no RocksDB."""
        with open(os.path.join(self.tree, "DEBIAN/control"), encoding="utf-8") as file:
            self.assertNotIn("rocksdb", file.read())
        package = package_of("holdfast-dynamodb")
        self.assertIn("librocksdb7.8", output_of("dpkg-deb", "--field", package, "Depends"))
        listing = output_of("dpkg-deb", "--contents", package)
        for name in ("./usr/bin/holdfast-dynamodb", "./usr/share/man/man1/holdfast-dynamodb.1.gz"):
            self.assertRegex(listing, rf" {re.escape(name)}\n")

    def test_orders_is_a_package_of_its_own(self):
        package = package_of("holdfast-orders")
        self.assertIn("libcurl4", output_of("dpkg-deb", "--field", package, "Depends"))
        listing = output_of("dpkg-deb", "--contents", package)
        for name in ("bin/holdfast-orders", "share/man/man1/holdfast-orders.1.gz",
                     "share/bash-completion/completions/holdfast-orders", "share/holdfast/prometheus/orders.yml",
                     "share/holdfast/grafana/orders.json",
                     "share/doc/holdfast-orders/orders.openapi.yaml"):
            self.assertIn(f" ./usr/{name}\n", listing)

    def test_each_program_loads_the_cpp_runtime_of_its_package(self):
        """Debian's own is too old, although the machine that builds the packages has a newer one."""
        for name in ("holdfast", *STORES):
            tree = pathlib.Path(self.path(name))
            output_of("dpkg-deb", "--extract", package_of(name), tree)
            for program in (tree / "usr/bin").iterdir():
                loaded = re.search(r"libstdc[+][+][.]so[.]6 => (\S+)", output_of("ldd", program))[1]
                self.assertEqual(pathlib.Path(loaded).resolve().parent, (tree / f"usr/lib/{name}/runtime").resolve())

    def test_each_package_has_the_manual(self):
        """The units, the man pages and `--help` name its pages."""
        pages = glob.glob("docs/**/*.*", root_dir=REPOSITORY, recursive=True)
        self.assertIn("docs/README.md", pages)
        for name in ("holdfast", "holdfast-dynamodb", "holdfast-orders"):
            listing = output_of("dpkg-deb", "--contents", package_of(name))
            self.assertEqual([page for page in pages if f" ./usr/share/doc/{name}/{page}\n" not in listing], [])

    def test_lintian_finds_no_error_and_no_warning(self):
        output_of("lintian", "--fail-on", "error,warning", PACKAGE, *map(package_of, (*STORES, "holdfast-etcd")))

    def test_etcd_is_a_package_of_its_own_that_restarts_nothing(self):
        self.assertEqual(output_of("dpkg-deb", "--field", PACKAGE, "Recommends"), "holdfast-etcd\n")
        self.assertNotIn("etcd", output_of("dpkg-deb", "--field", PACKAGE, "Depends"))
        tree = pathlib.Path(self.path("etcd"))
        output_of("dpkg-deb", "-R", package_of("holdfast-etcd"), tree)
        files = {str(path.relative_to(tree)) for path in tree.rglob("*") if path.is_file()}
        self.assertEqual({name for name in files if not name.startswith("usr/share/")},
                         {"DEBIAN/control", "DEBIAN/md5sums", "usr/libexec/" + ETCD})
        self.assertIn("The etcd Authors", (tree / "usr/share/doc/holdfast-etcd/copyright").read_text("utf-8"))
        version = re.search(r"This is etcd (\S+)", output_of("zcat", tree / "usr/share/doc/holdfast-etcd/changelog.gz"))
        program = tree / "usr/libexec" / ETCD
        release.check_etcd(self, program, output_of(program, "--version"), version[1])

    def test_control_file(self):
        control = self.control("control")
        self.assertIn("\nPackage: holdfast\n", "\n" + control)
        version = re.search(r"^Version: (.+)$", control, re.M).group(1)
        depends = re.search(r"^Depends: (.+)$", control, re.M).group(1)
        for package in ("adduser", "libc6", "libgrpc++1.51", "libssl3", "libjemalloc2"):
            self.assertRegex(depends, rf"(^|, ){re.escape(package)}( |,|$)")
        with gzip.open(os.path.join(self.tree, "usr/share/doc/holdfast/changelog.gz"), "rt") as file:
            self.assertTrue(file.readline().startswith(f"holdfast ({version}) "))
        built = output_of(harness.BINARY, "--version")
        self.assertIn(version, built)

    def test_configuration_files(self):
        for package in (PACKAGE, *map(package_of, STORES)):
            inside = re.findall(r"^-.* \.(/etc/.*)$", output_of("dpkg-deb", "--contents", package), re.M)
            self.assertEqual(set(output_of("dpkg-deb", "--info", package, "conffiles").split()), set(inside))

    def test_the_configuration_is_accepted(self):
        printed = output_of(harness.BINARY, "server", "--config", self.tree + CONFIGURATION, "--print-config")
        self.assertIn(f'data_dir = "{STATE}/data"', printed)
        # What is commented out is right too.
        with open(self.tree + CONFIGURATION, encoding="utf-8") as file:
            everything = re.sub(r"^# (?=\w+ = |\[)", "", file.read(), flags=re.M)
        with open(self.path("all.toml"), "w", encoding="utf-8") as file:
            file.write(everything)
        printed = output_of(harness.BINARY, "server", "--config", self.path("all.toml"), "--print-config")
        for part in ('resp_listen = "127.0.0.1:', 'http_listen = "127.0.0.1:', "[[identity]]", "server.key"):
            self.assertIn(part, printed)

    def test_the_examples_in_the_configuration_of_orders_are_accepted(self):
        with open(os.path.join(REPOSITORY, "deploy/orders/orders.toml"), encoding="utf-8") as file:
            everything = re.sub(r"^# (?=\w+ = |\[)", "", file.read(), flags=re.M)
        with open(self.path("orders.toml"), "w", encoding="utf-8") as file:
            file.write(re.sub(r"/(etc|var/lib)/holdfast-orders", self.folder, everything))
        for name in re.findall(r"\w+\.token\b", everything):
            pathlib.Path(self.path(name)).write_text(f"the-secret-in-{name}", "ascii")
        kubernetes.make_certificate(self.folder, "server")
        service = harness.Daemon(self.path("orders.log"))
        service.launch([harness.BINARY + "-orders", "serve", "--config", self.path("orders.toml"), "--events",
                        self.path("events"), "--listen", f"127.0.0.1:{harness.free_port()}"], "listening on https")
        self.assertEqual(service.stop(), 0)

    def test_maintainer_scripts(self):
        for name in ("postinst", "prerm", "postrm"):
            output_of("sh", "-n", os.path.join(self.tree, "DEBIAN", name))
            self.assertIn("\nset -e\n", self.control(name))

    def test_an_installation_starts_nothing_and_an_upgrade_only_what_runs(self):
        """Scripts that print their arguments stand in for systemd's tools, and for those that need root."""
        tools = ("systemctl", "deb-systemd-helper", "deb-systemd-invoke", "getent", "dpkg-statoverride")
        for tool in tools:
            pathlib.Path(self.path(tool)).write_text(f'#!/bin/sh\necho {tool} "$@" >>calls\n')
            os.chmod(self.path(tool), 0o755)

        def configure(name, previous_version):
            """Returns what the script prints, and the calls with which it starts or enables a unit."""
            script = output_of("dpkg-deb", "--info", package_of(name), "postinst")
            calls = pathlib.Path(self.path("calls"))
            calls.write_text("")
            printed = output_of("/bin/sh", "-c", script.replace("/run/systemd/system", "."), "postinst", "configure",
                                previous_version, cwd=self.folder, env={"PATH": self.folder})
            return printed, re.findall(r"\S*(?:start|enable) \S+", calls.read_text())

        for name, units in (("holdfast", ["holdfast", "holdfast-agent"]), *((name, [name]) for name in STORES)):
            with self.subTest(name):
                printed, calls = configure(name, "")
                self.assertEqual(calls, [])
                self.assertIn(f"sudo systemctl enable --now {name}\n", printed)
                self.assertEqual(configure(name, "0.4.0"), ("", [f"try-restart {unit}.service" for unit in units]))

    def test_an_installation_by_cmake_stays_below_its_prefix(self):
        for component in ("server", "proto"):
            output_of("cmake", "--install", os.path.dirname(harness.BINARY), "--prefix", self.path("prefix"),
                      "--component", component)
        installed_here = set(glob.glob("**", root_dir=self.path("prefix"), recursive=True))
        for name in ("bin/holdfast", "bin/holdfast-bench", "share/holdfast/proto/holdfast/v1/locks.proto"):
            self.assertIn(name, installed_here)
        self.assertEqual({name.split("/")[0] for name in installed_here if name}, {"bin", "share"})

    def test_the_unit_starts_only_what_every_system_has(self):
        with open(os.path.join(self.tree, UNIT), encoding="utf-8") as file:
            programs = re.findall(r"^Exec\w+=(\S+)", file.read(), re.M)
        self.assertEqual({"/usr/bin/holdfast", "/bin/sh"}, set(programs))

    def test_the_unit_is_verified(self):
        with open(os.path.join(self.tree, UNIT), encoding="utf-8") as file:
            unit = file.read()
        copy = self.path("holdfast.service")
        with open(copy, "w", encoding="utf-8") as file:
            file.write(unit.replace("/usr/bin/holdfast", harness.BINARY))
        self.assertEqual(output_of("systemd-analyze", "verify", "--man=no", copy), "")
        with open(copy, "a", encoding="utf-8") as file:
            file.write("\n[Service]\nNoSuchSetting=1\n")
        self.assertIn("NoSuchSetting", output_of("systemd-analyze", "verify", "--man=no", copy))


def installed(name="holdfast"):
    done = subprocess.run(["dpkg-query", "-W", "-f=${db:Status-Status}", name], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, check=False)
    return done.stdout if done.returncode == 0 else ""


def dpkg(*words):
    """Waits while somebody else installs something."""
    def attempt():
        done = subprocess.run(["dpkg", *words], text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              stdin=subprocess.DEVNULL, check=False)
        if done.returncode != 0 and "lock" not in done.stdout:
            raise AssertionError(f"dpkg {shlex.join(words)}: exit {done.returncode}\n{done.stdout}")
        return done.returncode == 0 and [done.stdout]
    return harness.wait_until(attempt, f"dpkg {shlex.join(words)}", deadline=300)[0]


def traces():
    """What of the package is on this machine."""
    paths = ["/usr/bin/holdfast", "/usr/bin/holdfast-bench", "/etc/holdfast", "/etc/logrotate.d/holdfast", STATE,
             "/var/log/holdfast", "/usr/share/holdfast", "/usr/share/doc/holdfast", "/" + UNIT,
             "/etc/systemd/system/multi-user.target.wants/holdfast.service",
             "/etc/systemd/system/holdfast.service", "/etc/default/holdfast-agent", "/usr/libexec/" + ETCD]
    paths += [f"{folder}/{name}" for name in STORES for folder in ("/etc", "/etc/default", "/usr/bin", "/var/lib")]
    found = [path for path in paths if os.path.lexists(path)]
    found += [entry.pw_name for entry in pwd.getpwall() if entry.pw_name in ("holdfast", *STORES)]
    with open("/etc/group", encoding="utf-8") as file:
        found += [line for line in file if line.startswith("holdfast:")]
    return found


def command_of(unit):
    """Returns the command of an installed unit, with the variables of its file in /etc/default, and those."""
    variables = dict(word.split("=", 1) for word in shlex.split(unit.get("Environment", "")))
    if "EnvironmentFile" in unit:
        variables |= {name: value.strip('"') for name, value in settings_of(unit["EnvironmentFile"][1:]).items()}
    return shlex.split(re.sub(r"\$(\w+)", lambda name: variables.get(name[1], ""), unit["ExecStart"])), variables


@unittest.skipUnless(os.geteuid() == 0, "installing needs root")
class OnThisMachine(harness.TestCase):
    """Installs packages on this machine, unless it has a Holdfast, and removes every trace of them afterwards."""

    def setUp(self):
        super().setUp()
        # There is one such machine for all checkouts on it.
        guard = open(os.path.join(tempfile.gettempdir(), "holdfast-package-test.guard"), "w", encoding="ascii")
        self.addCleanup(guard.close)
        fcntl.flock(guard, fcntl.LOCK_EX)
        if installed() or traces():
            self.skipTest(f"there is a Holdfast on this machine: {traces()}")
        self.addCleanup(self.purge)
        self.address = f"127.0.0.1:{harness.free_port()}"

    def purge(self):
        for name in ("holdfast", "holdfast-etcd", *STORES):
            if installed(name):
                dpkg("--purge", name)
        for name in ("holdfast", *STORES):
            shutil.rmtree("/var/lib/" + name, ignore_errors=True)
            subprocess.run(["deluser", "--quiet", "--system", name], capture_output=True, check=False)

    def run_unit(self, name, ready, *words, prefix=()):
        """Starts the command of an installed unit, as its user and without privileges, as systemd would."""
        unit = settings_of(f"/lib/systemd/system/{name}.service")
        state = "/var/lib/" + unit["StateDirectory"]
        user = pwd.getpwnam(unit.get("User", "nobody"))
        if "DynamicUser" in unit:
            state = self.path(name)
            os.chmod(self.folder, 0o755)
        os.makedirs(state, mode=int(unit["StateDirectoryMode"], 8), exist_ok=True)
        os.chown(state, user.pw_uid, user.pw_gid)
        command, variables = command_of(unit)
        service = harness.Daemon(self.path(name + ".log"))
        service.launch([*prefix, "setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--init-groups",
                        "--no-new-privs", "--inh-caps=-all", "--bounding-set=-all",
                        *(word.replace("${STATE_DIRECTORY}", state) for word in (*command, *words))],
                       ready, variables, umask=int(unit["UMask"], 8), cwd="/")
        self.addCleanup(service.kill)
        return service

    def start(self, status_code=0):
        """`status_code` is the exit code of `holdfast status` without a token, once the server is ready."""
        self.assertEqual(settings_of("/" + UNIT)["StateDirectory"], os.path.basename(STATE))
        self.server = self.run_unit("holdfast", None, "--listen", self.address)
        harness.wait_until(lambda: self.holdfast("status").code == status_code, self.server.logged)

    def stop(self):
        self.server.process.send_signal(getattr(signal, settings_of("/" + UNIT)["KillSignal"]))
        self.assertEqual(self.server.process.wait(timeout=harness.DEADLINE), 0)

    def holdfast(self, *words):
        done = subprocess.run(["/usr/bin/holdfast", *words, "--endpoints", self.address, "-o", "json"],
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, check=False,
                              env=harness.clean_environment(), timeout=harness.DEADLINE)
        return harness.Answer(done.returncode, done.stdout, done.stderr)


class Installation(OnThisMachine):
    def wait_for_backup(self):
        harness.wait_until(lambda: glob.glob(STATE + "/backups/*.hfb"), self.server.logged)

    def assert_only_backups_are_left(self):
        self.assertEqual([trace.partition(":")[0] for trace in traces()], [STATE, "holdfast", "holdfast"])
        self.assertEqual(os.listdir(STATE), ["backups"])

    def test_the_agent_starts_with_its_defaults(self):
        dpkg("-i", PACKAGE)
        self.assertEqual(output_of("systemd-analyze", "verify", "/lib/systemd/system/holdfast-agent.service"), "")
        # The file would override the drop-ins with which users of 0.1.0 may have named their servers.
        self.assertEqual(settings_of("/etc/default/holdfast-agent"), {})
        self.start()
        socket = self.path("holdfast-agent/agent.sock")
        self.run_unit("holdfast-agent", "agent is ready", "--socket", socket, "--endpoints", self.address)
        self.assertIn("GRANTED", output_of("/usr/bin/holdfast", "acquire", "a", "--endpoints", "unix:" + socket))

    def test_a_store_is_not_enabled_and_its_data_outlives_a_purge(self):
        for name in STORES:
            with self.subTest(name):
                dpkg("-i", package_of(name))
                self.assertEqual(output_of("systemd-analyze", "verify", "--man=no", name + ".service"), "")
                self.assertEqual(glob.glob(f"/etc/systemd/system/*/{name}.service"), [])
                # The default port may be in use, so this edits the file that an administrator would edit.
                edited = "/etc/holdfast-orders/orders.toml" if name == "holdfast-orders" else "/etc/default/" + name
                output_of("sed", "-i", "-E", f"s/127.0.0.1:[0-9]+/{self.address}/", edited)
                service = self.run_unit(name, "listening on http://" + self.address)
                self.assertEqual(service.stop(), 0)
                self.assertIn("keeping the data", dpkg("--purge", name))
                self.assertEqual(pwd.getpwuid(os.stat(f"/var/lib/{name}/data/CURRENT").st_uid).pw_name, name)
                self.assertFalse(os.path.exists(edited))

    def test_a_machine_of_a_cluster(self):
        """A script stands in for systemctl. The cluster has one machine, in a network of its own."""
        containers.require_root()
        network = containers.Namespace(self)
        systemctl = pathlib.Path(self.path("systemctl"))
        systemctl.write_text('#!/bin/sh\necho "$*" >>"$0.calls"\n')
        systemctl.chmod(0o755)

        def holdfast(*words):
            return output_of(*network.enter("/usr/bin/holdfast", *words), cwd=self.folder,
                             env={"PATH": f"{self.folder}:/usr/bin"}, timeout=harness.DEADLINE)

        dpkg("-i", PACKAGE, package_of("holdfast-etcd"))
        self.assertEqual(output_of("dpkg", "--verify", "holdfast-etcd"), "")
        holdfast("cluster", "init", "--nodes", "a=127.0.0.1")
        holdfast("cluster", "install", "holdfast-cluster/a")
        self.assertEqual(pathlib.Path(self.path("systemctl.calls")).read_text().splitlines()[-1],
                         "start holdfast.service")
        self.assertFalse(os.path.exists("/etc/systemd/system/holdfast.service"), "the package's unit is used")
        credentials = pathlib.Path(settings_of("/" + UNIT)["ReadWritePaths"].removeprefix("-"))
        for path, owner, mode in ((pathlib.Path(CONFIGURATION), "root", 0o640), (credentials, "holdfast", 0o700),
                                  *((path, "holdfast", 0o600) for path in credentials.iterdir())):
            self.assertEqual((path.owner(), path.group(), path.stat().st_mode & 0o777), (owner, "holdfast", mode), path)

        lock = ("lock", "db", "--profile", "holdfast-cluster/admin", "--", "sh", "-c", "echo $HOLDFAST_FENCING_TOKEN")
        self.server = self.run_unit("holdfast", "the supervisor has started", prefix=network.enter())
        holdfast("cluster", "found", "--profile", "holdfast-cluster/admin")
        first = int(holdfast(*lock))
        assert_from_clock(self, first)
        self.wait_for_backup()
        children = " ".join(path.read_text() for path in pathlib.Path(f"/proc/{self.server.process.pid}").glob(
            "task/*/children")).split()
        self.assertIn("/usr/libexec/" + ETCD, [os.readlink(f"/proc/{child}/exe") for child in children])

        # An upgrade keeps the cluster's configuration and its data.
        dpkg("-i", PACKAGE, package_of("holdfast-etcd"))
        self.stop()
        self.server = self.run_unit("holdfast", "holdfast is ready", prefix=network.enter())
        self.assertGreater(int(holdfast(*lock)), first)
        self.stop()
        dpkg("--purge", "holdfast", "holdfast-etcd")
        self.assert_only_backups_are_left()

    def test_from_installation_to_purge(self):
        dpkg("-i", PACKAGE)
        self.assertEqual(output_of("systemd-analyze", "verify", "--man=no", "/" + UNIT), "")
        self.assertEqual(output_of("dpkg", "--verify", "holdfast"), "")
        self.assertEqual(glob.glob("/etc/systemd/system/*/holdfast*"), [])
        self.assertEqual(pwd.getpwnam("holdfast").pw_dir, STATE)
        folder = os.stat(os.path.dirname(CONFIGURATION))
        self.assertEqual((folder.st_mode & 0o777, folder.st_gid), (0o750, pwd.getpwnam("holdfast").pw_gid))
        self.start()
        first = self.holdfast("acquire", "a", "--ttl", "1m").json
        assert_from_clock(self, first["fencing_token"])
        self.wait_for_backup()
        self.stop()
        self.assertEqual(pwd.getpwuid(os.stat(STATE + "/data").st_uid).pw_name, "holdfast")

        # What the administrator wrote outlives a new installation, and the data do as well.
        with open(CONFIGURATION, "a", encoding="utf-8") as file:
            file.write('log_level = "warning"\n')
        output_of("systemctl", "--root=/", "enable", "holdfast")
        dpkg("-i", PACKAGE)
        self.assertEqual(output_of("systemctl", "--root=/", "is-enabled", "holdfast"), "enabled\n")
        with open(CONFIGURATION, encoding="utf-8") as file:
            self.assertIn('log_level = "warning"', file.read())
        self.start()
        second = self.holdfast("acquire", "b").json
        self.assertGreater(int(second["fencing_token"]), int(first["fencing_token"]))
        self.assertEqual(self.holdfast("describe", "a").json["state"], "TAKEN")
        self.stop()

        dpkg("--remove", "holdfast")
        self.assertTrue(os.path.isdir(STATE + "/data"), "a removal keeps the data")
        self.assertTrue(os.path.isfile(CONFIGURATION), "a removal keeps the configuration")
        self.assertFalse(os.path.exists("/usr/bin/holdfast"))
        self.assertIn("keeping the backups", dpkg("--purge", "holdfast"))
        self.assert_only_backups_are_left()

        # The backups get their owner back, even if the administrator has deleted the user.
        output_of("deluser", "--quiet", "--system", "holdfast")
        output_of("chown", "-R", "nobody", STATE)
        dpkg("-i", PACKAGE)
        refusing = self.run_unit("holdfast", None, "--listen", self.address)
        self.assertIn(str(refusing.process.wait(harness.DEADLINE)), settings_of("/" + UNIT)["RestartPreventExitStatus"])
        self.assertIn("holdfast restore", refusing.logged())
        output_of("setpriv", "--reuid=holdfast", "--regid=holdfast", "--init-groups", "/usr/bin/holdfast", "restore",
                  STATE + "/backups", STATE + "/data")
        self.start()
        self.assertGreater(int(self.holdfast("status").json["fencing_token"]), int(second["fencing_token"]))
        self.stop()

        shutil.rmtree(STATE + "/backups")
        self.assertNotIn("keeping", dpkg("--purge", "holdfast"))
        self.assertEqual(traces(), [])
        self.assertEqual(installed(), "")


if __name__ == "__main__":
    harness.main()
