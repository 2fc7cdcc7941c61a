"""A cluster that runs its own etcd, on hosts that are network namespaces with names such as a.example.

A program that uses it calls enter_private_network() first, and is then the administrator's workstation.
"""

import contextlib
import datetime
import json
import os
import pathlib
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Callable
from typing import Any

from lib import ageing, harness
from lib.prober import Prober

HOSTS = tuple(f"{letter}.example" for letter in "abcdefgh")
ADDRESSES = {host: f"192.0.2.{number}" for number, host in enumerate(HOSTS, 11)}
WORKSTATION = "192.0.2.1"
INSIDE = "IN_PRIVATE_NETWORK"
DEADLINE = 90.0
RESP = ("--set", "resp_listen=0.0.0.0:7421", "--set", "resp_tls=true")
AGEING = (*ageing.SETTINGS, *RESP)


def ip(*commands: str, enter: tuple[str, ...] = ()) -> None:
    subprocess.run([*enter, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def enter_private_network() -> None:
    """Starts this program again in new namespaces, which end with it, and sets up the hosts' network."""
    if INSIDE not in os.environ:
        user = [] if os.geteuid() == 0 else ["--map-root-user"]
        path = os.environ["PATH"] + ":/usr/sbin"
        os.execvpe("unshare", ["unshare", *user, "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
                               sys.executable, *sys.argv], {**os.environ, INSIDE: "1", "PATH": path})
    # The first process of a namespace gets only the signals that it handles.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    ip("link set lo up", "link add lan type bridge", f"address add {WORKSTATION}/24 dev lan", "link set lan up")
    hosts = "".join(f"{address} {host}\n" for host, address in ADDRESSES.items())
    for target, text in (("/etc/hosts", f"127.0.0.1 localhost\n{WORKSTATION} locks.example\n{hosts}"),
                         ("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files\n")):
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(text)
            file.flush()
            subprocess.run(["mount", "--bind", file.name, target], check=True)


def add_permit(folder: pathlib.Path) -> None:
    """Makes a machine's folder like one that `holdfast cluster init` of release 0.4.0 has just written."""
    config = folder / "holdfast.toml"
    config.write_text('initial_feature_level = "latest"\n' + config.read_text().replace(
        "[cluster]\n", '[cluster]\npermit_file = "credentials/permit"\n'))
    end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
    (folder / "credentials/permit").write_text(f"This permit founds one Holdfast cluster until {end:%FT%TZ}\n")


class Host(harness.Daemon):
    """One machine, whose `process` is the supervisor."""

    def __init__(self, name: str, cluster: "Cluster", bridge: str = "lan") -> None:
        self.name, self.cluster, self.bridge = name, cluster, bridge
        self.folder = cluster.folder / "hosts" / name
        self.config = str(self.folder / "holdfast.toml")
        self.data = self.folder / "data"
        self.program = harness.BINARY
        super().__init__(str(cluster.folder / f"{name}.log"))
        pathlib.Path(self.log).touch()
        self._link = f"to-{name[0]}"
        self.is_plugged_in = True
        self._create_network()

    def _create_network(self) -> None:
        self._network = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo && exec cat"], stdin=subprocess.PIPE,
                                         stdout=subprocess.PIPE)
        assert self._network.stdout is not None
        self._network.stdout.readline()
        self.enter = ("nsenter", f"--net=/proc/{self._network.pid}/ns/net")
        ip(f"link add {self._link} type veth peer name eth0 netns {self._network.pid}",
           f"link set {self._link} master {self.bridge} up")
        ip("link set lo up", f"link set eth0 address 02:00:00:00:00:{HOSTS.index(self.name) + 10:02x}",
           f"address add {ADDRESSES[self.name]}/24 dev eth0", "link set eth0 up", enter=self.enter)

    def _delete_network(self) -> None:
        ip(f"link delete {self._link}")
        self._network.communicate()

    def copy_folder(self, name: str = "") -> None:
        shutil.copytree(self.cluster.admin.parent / (name or self.name), self.folder, dirs_exist_ok=True)

    def start(self, *words: str) -> None:
        self.plug_in()
        self.launch([*self.enter, self.program, "server", "--config", self.config, *self.cluster.words, *words],
                    "the supervisor has started")

    def run(self, *words: str, prefix: tuple[str, ...] = ()) -> harness.Answer:
        """Runs the program on this machine, with its configuration."""
        done = subprocess.run([*self.enter, *prefix, self.program, *words, "--config", self.config], text=True,
                              capture_output=True, env=harness.clean_environment(), timeout=DEADLINE, check=False)
        return harness.Answer(done.returncode, done.stdout, done.stderr)

    def json(self, *words: str) -> Any:
        """Returns the output of a command on this machine, which must succeed."""
        answer = self.run(*words, "-o", "json")
        assert answer.code == 0, f"{words} on {self.name}: {answer}\n{self.cluster.logged()}"
        return answer.json

    def newest_snapshot(self) -> int:
        """Returns the index of the newest snapshot on the disk, or 0."""
        return max((int(path.stem.partition("-")[2]) for path in self.data.glob("snapshot-*.hfs")), default=0)

    def etcdctl_flags(self) -> tuple[str, ...]:
        files = self.folder / "credentials"
        return (f"--endpoints=https://{self.name}:7432", f"--cacert={files}/node-ca.pem", f"--cert={files}/node.pem",
                f"--key={files}/node.key")

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def children(self) -> dict[str, int]:
        """Returns the process IDs of "etcd" and "node", as far as they run."""
        found = {}
        for path in pathlib.Path(f"/proc/{self.process.pid}/task").glob("*/children"):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                for pid in path.read_text().split():
                    words = pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()
                    if words:
                        found["etcd" if b"--initial-cluster" in words else "node"] = int(pid)
        return found

    def unplug(self) -> None:
        """From now on, all packets to and from the machine are lost."""
        ip(f"link set {self._link} nomaster")
        self.is_plugged_in = False

    def plug_in(self) -> None:
        ip(f"link set {self._link} master {self.bridge}")
        self.is_plugged_in = True

    def power_off(self) -> None:
        """Nobody hears that the machine's connections have ended, and its kernel forgets what it had to send."""
        self.unplug()
        if self.is_running():
            children = self.children()
            self.kill()
            for pid in children.values():
                # As the first process of its namespace, this program inherits them.
                with contextlib.suppress(ChildProcessError):
                    os.waitpid(pid, 0)
        self._delete_network()
        self._create_network()
        self.unplug()

    def wipe(self) -> None:
        self.power_off()
        shutil.rmtree(self.folder)

    def wait_logged(self, text: str) -> None:
        harness.wait_until(lambda: text in self.logged(), lambda: f"{text} in\n{self.cluster.logged()}", DEADLINE)

    def close(self) -> None:
        self.power_off()
        self._delete_network()


class Cluster:
    """The folders of a new cluster. `words` go to every supervisor, and `options` to `holdfast cluster init`."""

    def __init__(self, folder: str, *words: str, options: tuple[str, ...] = (), names: str = "abc") -> None:
        self.folder, self.words = pathlib.Path(folder), words
        self.admin = self.folder / "workstation/admin"
        self.hosts: dict[str, Host] = {}
        nodes = ",".join(f"{name}.example" for name in names)
        done = harness.run("cluster", "init", str(self.admin.parent), "--nodes", nodes, *options)
        assert done.code == 0, done

    def __getitem__(self, name: str) -> Host:
        """Takes a host's name, or its first letter."""
        name = f"{name[0]}.example"
        if name not in self.hosts:
            self.hosts[name] = Host(name, self)
        return self.hosts[name]

    def deploy(self, names: str) -> None:
        for name in names:
            self[name].copy_folder()
            self[name].start()

    def found(self) -> None:
        """Founds the cluster, all of whose machines have been started."""
        assert self.json("cluster", "found", "--timeout", f"{DEADLINE:.0f}s")["healthy"], self.logged()

    def cut_power(self) -> None:
        """Turns all machines off, so that none of them sees the others end."""
        for host in self.hosts.values():
            host.unplug()
        for host in self.hosts.values():
            host.power_off()

    def run(self, *words: str) -> harness.Answer:
        return harness.run(*harness.with_options(words, "--profile", str(self.admin)), timeout=DEADLINE + 10)

    def json(self, *words: str, code: int = 0) -> Any:
        answer = self.run(*harness.with_options(words, "-o", "json"))
        assert answer.code == code, f"{words}: {answer}\n{self.logged()}"
        return answer.json

    def background(self, *words: str) -> harness.Background:
        return harness.Background(harness.with_options(words, "--profile", str(self.admin)))

    def wait_healthy(self) -> dict[str, Any]:
        """Returns the row of each machine."""
        return {row["name"]: row for row in self.json("cluster", "status", "--wait", f"{DEADLINE:.0f}s")["machines"]}

    def wait_status(self, condition: Callable[[Any], Any], what: str) -> Any:
        return harness.wait_until(lambda: condition(json.loads(self.run("cluster", "status", "-o", "json").out)),
                                  lambda: f"{what}\n{self.run('cluster', 'status')}\n{self.logged()}", DEADLINE)

    def leader(self) -> str:
        return str(harness.wait_until(lambda: self.json("status")["node"]["leader"], "a leader"))

    def by_role(self) -> list[Host]:
        """Returns the machines of a healthy cluster: first the leader, and then the standbys."""
        names, leader = self.wait_healthy(), self.leader()
        return [self[name] for name in sorted(names, key=lambda name: name != leader)]

    def make_standby(self, name: str) -> None:
        if self.leader() == name:
            self.json("step-down", "--endpoints", name)
            harness.wait_until(lambda: self.leader() != name, f"another leader than {name}")

    def make_leader(self, name: str) -> None:
        """Nobody can choose a successor, but a node that has just stepped down lets the others go first."""
        def leads() -> bool:
            if (leader := self.leader()) != name:
                self.make_standby(leader)
            return leader == name
        harness.wait_until(leads, f"{name} leads", DEADLINE)

    def etcd_leader(self) -> str:
        def leaders(status: Any) -> list[str]:
            names = [row["name"] for row in status["machines"] if row["member"] == "leader"]
            return names if len(names) == 1 else []
        return str(self.wait_status(leaders, "one leader of etcd")[0])

    def token(self, name: str) -> int:
        """Acquires and releases a lock, and returns its fencing token."""
        done = self.run("lock", name, "--timeout", "30s", "--", "sh", "-c", "echo $HOLDFAST_FENCING_TOKEN")
        assert done.code == 0, f"{done}\n{self.logged()}"
        return int(done.out)

    def prober(self, host: str) -> Prober:
        """The machines must have been started with the words RESP."""
        context = ssl.create_default_context(cafile=self.admin / "ca.pem")
        return Prober(f"{host}:7421", host, tls=context, token=(self.admin / "token").read_text().strip())

    def etcdctl(self, host: str, *words: str, stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        """Runs etcd's own client with a node's certificate, to set up situations and to check them."""
        return subprocess.run(["etcdctl", *self[host].etcdctl_flags(), *words], input=stdin, capture_output=True,
                              check=False)

    def access(self, without: Host | None = None) -> ageing.Access:
        """Returns what lib/ageing.py needs to reach the machines that are plugged in and run a node."""
        hosts = harness.wait_until(
            lambda: [host for host in self.hosts.values()
                     if host is not without and host.is_plugged_in and host.is_running() and "node" in host.children()],
            lambda: f"a running node\n{self.logged()}", DEADLINE)
        return ageing.Access([f"{host.name}:7420" for host in hosts], self.logged,
                             resp=f"{hosts[0].name}:7421" if RESP[1] in self.words else "",
                             ca=str(self.admin / "ca.pem"), token=(self.admin / "token").read_text().strip(),
                             etcdctl_flags=hosts[0].etcdctl_flags())

    def logged(self) -> str:
        return "\n".join(f"--- {host.name}\n" + "".join(
            [line for line in host.logged().splitlines(True) if '"level":"warn"' not in line][-25:])
            for host in self.hosts.values())

    def close(self) -> None:
        for host in self.hosts.values():
            host.close()


class Holder:
    """`holdfast lock`, which renews a short lease and ends as soon as it may have lost it."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self._cluster, self._pipe = cluster, cluster.folder / f"{name}.pipe"
        os.mkfifo(self._pipe)
        self.call = cluster.background("lock", name, "--ttl", "15s", "--wait", "30s", "--", "sh", "-c",
                                       'echo held && exec cat "$0"', str(self._pipe))
        self.call.wait_line(lambda line: "held" in line, "the lock")

    def check(self) -> None:
        assert self.call.process.poll() is None, f"{self.call.wait()}\n{self._cluster.logged()}"

    def finish(self) -> None:
        """Fails unless the lock was held all the time."""
        self.check()
        self._pipe.write_text("")
        answer = self.call.wait()
        assert answer.code == 0, f"{answer}\n{self._cluster.logged()}"


class TestCase(harness.TestCase):
    def hold(self, cluster: Cluster, name: str = "held-throughout") -> Holder:
        holder = Holder(cluster, name)
        self.addCleanup(holder.call.close)
        return holder

    def cluster(self, *words: str, options: tuple[str, ...] = (), start: bool = True, names: str = "abc") -> Cluster:
        cluster = Cluster(self.folder, *words, options=options, names=names)
        self.addCleanup(cluster.close)
        if start:
            cluster.deploy(names)
            cluster.found()
        return cluster

    def aged_cluster(self, *words: str, options: tuple[str, ...] = (),
                     names: str = "abc") -> tuple[Cluster, ageing.Facts]:
        cluster = self.cluster(*AGEING, *words, options=options, names=names)
        return cluster, ageing.age(cluster)

    def in_background(self, cluster: Cluster, *words: str) -> harness.Background:
        call = cluster.background(*words)
        self.addCleanup(call.close)
        return call


def main() -> None:
    enter_private_network()
    harness.main()
