"""Three etcd members and three Holdfast nodes on loopback."""

import base64
import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import time
import urllib.error
import urllib.request

from lib import ageing, harness

# Options of etcd. On a machine that is busy with other tests, members with quick elections elect nobody.
PATIENT_ELECTIONS = ("--heartbeat-interval", "100", "--election-timeout", "1000")
QUICK_ELECTIONS = ("--heartbeat-interval", "50", "--election-timeout", "500")
ELECTION_PATIENCE = 120.0  # seconds


def etcd_program(folder):
    """A test must not pass with whichever etcd happens to be on the PATH."""
    program = os.path.join(folder, "etcd")
    if not os.path.exists(program):
        raise AssertionError(f"{program} is missing: run ./dev deps")
    return program


class Etcd:
    """A cluster of real etcd members."""

    def __init__(self, folder, size=3, links=None, words=()):
        """`links`: each member reaches each other one over a link, `peer_links[from][to]`."""
        self.folder, self.words = folder, words
        self.clients = [f"127.0.0.1:{harness.free_port()}" for _ in range(size)]
        self.listens = [f"127.0.0.1:{harness.free_port()}" for _ in range(size)]
        self.processes = [None] * size
        self.programs = [etcd_program(harness.ETCD_FOLDER)] * size
        self.peers, self.peer_links = self.listens, []
        self.token = folder
        if links is not None:
            fans = [links.fan(address, {i: f"e{i}->e{number}" for i in range(size)}, self._numbers)
                    for number, address in enumerate(self.listens)]
            self.peers = [fan.address for fan in fans]
            self.peer_links = [[fan.links[number] for fan in fans] for number in range(size)]
        with harness.undone_if_it_fails(self.close):
            for number in range(size):
                self.start(number)
            self._wait_ready()

    def _wait_ready(self):
        harness.wait_until(lambda: self.leader() is not None, lambda: f"a leader of etcd\n{self.logged()}")

    def _numbers(self):
        return {process.pid: number for number, process in enumerate(self.processes) if process is not None}

    def data_dir(self, number):
        return os.path.join(self.folder, f"etcd{number}")

    def initial_cluster(self):
        return ",".join(f"e{i}=http://{peer}" for i, peer in enumerate(self.peers))

    def start(self, number):
        client = f"http://{self.clients[number]}"
        with open(os.path.join(self.folder, f"etcd{number}.log"), "ab") as log:
            self.processes[number] = subprocess.Popen(
                [self.programs[number], "--name", f"e{number}", "--data-dir", self.data_dir(number),
                 "--listen-client-urls", client, "--advertise-client-urls", client,
                 "--listen-peer-urls", f"http://{self.listens[number]}",
                 "--initial-advertise-peer-urls", f"http://{self.peers[number]}",
                 "--initial-cluster", self.initial_cluster(), "--initial-cluster-token", self.token,
                 "--snapshot-count", "10000", *PATIENT_ELECTIONS, *self.words], stdout=log, stderr=log)

    def etcdctl_flags(self):
        return ("--endpoints=" + ",".join(self.clients),)

    def call(self, number, path, body=None, timeout=5):
        """The answer of a member's JSON gateway. OSError also if etcd refuses; its text is etcd's."""
        request = urllib.request.Request(f"http://{self.clients[number]}/v3/{path}",
                                         json.dumps(body or {}).encode())
        try:
            with urllib.request.urlopen(request, timeout=timeout) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            raise OSError(error.read().decode(errors="replace")) from error

    def leader(self):
        """The number of the member that leads, as the others see it."""
        members = {}
        leaders = []
        for number in range(len(self.clients)):
            with contextlib.suppress(OSError, ValueError, KeyError):
                status = self.call(number, "maintenance/status", timeout=1)
                members[status["header"]["member_id"]] = number
                leaders.append((int(status["raftTerm"]), status["leader"]))
        return members.get(max(leaders)[1]) if leaders else None

    def revision(self):
        """Of a member that answers."""
        for number in range(len(self.clients)):
            with contextlib.suppress(OSError, ValueError, KeyError):
                return int(self.call(number, "maintenance/status", timeout=1)["header"]["revision"])
        raise OSError("no member of etcd answers")

    def commits(self):
        """Whether a write at some member succeeds at once."""
        for number in range(len(self.clients)):
            with contextlib.suppress(OSError, ValueError):
                self.call(number, "kv/put", {"key": "YnkvdGVzdHM=", "value": ""}, timeout=1)  # "by/tests"
                return True
        return False

    def entries(self, prefix="/holdfast/log/"):
        """The keys below `prefix` in order, each as etcd gives it, without the values."""
        def code(text):
            return base64.b64encode(text.encode()).decode()
        # "0" is the character after "/".
        wanted = {"key": code(prefix), "range_end": code(prefix[:-1] + "0"), "keys_only": True}

        def listed():
            with contextlib.suppress(OSError, ValueError):  # such as in an election
                return [self.call(0, "kv/range", wanted).get("kvs", [])]
            return None
        return harness.wait_until(listed, "etcd lists the log")[0]

    def logged(self):
        """What the members said of elections and of slow disks."""
        told = []
        for number in range(len(self.clients)):
            with open(os.path.join(self.folder, f"etcd{number}.log"), errors="replace") as log:
                told += [f"--- {log.name}\n", *[line for line in log if "elect" in line or "slow" in line][-30:]]
        return "".join(told)

    def kill(self, number):
        self.processes[number].kill()
        self.processes[number].wait()

    def replace(self):
        """By an empty cluster at the same addresses."""
        for number in range(len(self.processes)):
            self.kill(number)
            shutil.rmtree(self.data_dir(number))
        self.token += "+"
        for number in range(len(self.processes)):
            self.start(number)
        self._wait_ready()

    def close(self):
        for process in filter(None, self.processes):
            if process.poll() is None:
                process.kill()
            process.wait()


def access_to(nodes, etcd, logged):
    """Returns what lib/ageing.py needs to reach those of the nodes that are running."""
    running = [node for node in nodes if node.process.poll() is None]
    return ageing.Access([node.address for node in running], logged, resp=ageing.access_of(running[0]).resp,
                         etcdctl_flags=etcd.etcdctl_flags())


class Cluster:
    """Holdfast nodes over an etcd cluster. Somebody leads when the constructor returns."""

    def __init__(self, *words, size=3, links=None, etcd_words=(), shared_etcd=None):
        """`links`: every node reaches every member and every other node over a link of its own,
        `store_links[node][member]` and `peer_links[from][to]`, and etcd's members reach each other so.
        `shared_etcd` is used instead of a new etcd, and goes on running after close()."""
        self.folder = tempfile.mkdtemp(prefix="holdfast-cluster-")
        self.etcd = shared_etcd or Etcd(self.folder, links=links, words=etcd_words)
        self._owns_etcd = shared_etcd is None
        self.links = links
        self.store_links, self.peer_links, self.nodes = [], [], []
        with harness.undone_if_it_fails(self.close):
            self._start(size, words)
            harness.wait_until(self._has_formed, lambda: f"every node serves\n{self.logged()}", ELECTION_PATIENCE)

    def _has_formed(self):
        """A node responds before it has joined, and a leader before its first entry has set the feature level."""
        statuses = [self.status(number) for number in range(len(self.nodes))]
        return (all(status and not status.get("problem") for status in statuses)
                and any(status["role"] == "leader" and int(status["index"]) > 0 for status in statuses))

    def _start(self, size, words):
        fans = []
        for number in range(size):
            listen = f"127.0.0.1:{harness.free_port()}"
            members, own = self.etcd.clients, ()
            if self.links is not None:
                ways = [self.links.add(member, f"n{number}->e{i}") for i, member in enumerate(members)]
                self.store_links.append([way.links[None] for way in ways])
                members = [way.address for way in ways]
                fans.append(self.links.fan(listen, {i: f"n{i}->n{number}" for i in range(size)}, self._numbers))
                own = ("--set", f"node.address={fans[-1].address}")
            self.nodes.append(
                self._start_node(number, "--etcd", ",".join(members), "--node-listen", listen, *own, *words))
        self.peer_links = [[fan.links[number] for fan in fans] for number in range(size)]

    def _start_node(self, number, *words):
        resp = f"127.0.0.1:{harness.free_port()}"
        node = harness.Server(os.path.join(self.folder, f"node{number}"), "--node", f"n{number}",
                              "--zone", f"zone{number}", "--resp", resp, *words,
                              log=os.path.join(self.folder, f"node{number}.log"))
        node.resp = resp
        return node

    def _numbers(self):
        return {node.process.pid: number for number, node in enumerate(self.nodes)}

    @property
    def endpoints(self):
        return ",".join(node.address for node in self.nodes)

    def access(self):
        return access_to(self.nodes, self.etcd, self.logged)

    def run(self, *words, **options):
        return harness.run(*harness.with_options(words, "--endpoints", self.endpoints), **options)

    def json(self, *words, code=0):
        answer = self.run(*harness.with_options(words, "-o", "json"))
        if answer.code != code:
            raise AssertionError(f"{words}: exit {answer.code}, expected {code}\n{answer}\n{self.logged()}")
        return answer.json

    def status(self, number):
        answer = self.nodes[number].run("status", "-o", "json", "--timeout", "500ms")
        return answer.json if answer.code == 0 else None

    def _leading(self):
        """Number and status of the node that leads in the newest epoch; None if nobody does."""
        leading = [(int(status["epoch"]), number, status) for number, node in enumerate(self.nodes)
                   if node.process.poll() is None and (status := self.status(number))
                   and status["role"] == "leader"]
        return max(leading, key=lambda each: each[0])[1:] if leading else None

    def leader(self):
        """The number of the node that leads; None if nobody does."""
        leading = self._leading()
        return leading[0] if leading else None

    def wait_leader(self, but=None):
        def other():
            leading = self._leading()
            return leading if leading and leading[0] != but else None
        return harness.wait_until(other, lambda: f"a leader\n{self.logged()}")[0]

    def leader_status(self):
        """What the leader says of itself. On a busy machine it may take more than one call."""
        return harness.wait_until(self._leading, lambda: f"a leader\n{self.logged()}")[1]

    def gap(self, provoke):
        """Seconds until a new lock is granted at some node again, from when etcd commits after provoke().
        An election of etcd's own takes as long as the machine lets it."""
        name = f"gap-{time.monotonic_ns()}"
        provoke()
        harness.wait_until(self.etcd.commits, lambda: f"etcd commits\n{self.etcd.logged()}", ELECTION_PATIENCE)
        begun = time.monotonic()
        while self.run("acquire", name, "--timeout", "20s").code != 0:
            if time.monotonic() - begun > harness.DEADLINE:
                raise AssertionError(f"nothing is granted any more\n{self.logged()}")
        return time.monotonic() - begun

    def logged(self):
        return "\n".join(f"--- {node.log}\n{node.logged()[-2000:]}" for node in self.nodes) + self.etcd.logged()

    def close(self):
        for node in self.nodes:
            if node.process.poll() is None:
                node.process.kill()
            node.process.wait()
        if self._owns_etcd:
            self.etcd.close()
        if self.links is not None:
            self.links.close()
        shutil.rmtree(self.folder, ignore_errors=True)
