"""Mixes the operator's procedures with power cuts and damaged files, on an aged cluster that runs its own etcd.

The cluster begins as a single server that is migrated. The steps come from a shuffled deck, and each one picks the
leader as often as a standby. A seed reproduces these choices, but not the timing. `holdfast verify` runs during each
step, except across a restore or recovery, which may lose acknowledged writes. The run fails unless, after each step,

- the history of `holdfast verify` is sound, and the cluster becomes healthy,
- the aged data and one lock from before each step are still there, and
- the next fencing token is higher than all earlier ones.
"""

import argparse
import contextlib
import functools
import os
import pathlib
import random
import shutil
import signal
import tempfile
import time

from cluster.chaos import VERIFY_DEADLINE, Deck, choose
from lib import ageing, harness, machines

FILES = {"snapshot": "snapshot-*.hfs", "extent": "extent-*.hfx", "log_id": "log-id", "log_seen": "log-seen",
         "record": "cluster.json", "etcd_db": "etcd/member/snap/db", "etcd_wal": "etcd/member/wal/*.wal"}
# Damage to these can stay unnoticed. The machine is always replaced, so that no two are ever damaged at once.
UNCHECKED_FILES = ("record", "etcd_db", "etcd_wal")
PROCEDURES = ("backup", "restore", "recover", "replace", "move", "resize", "rolling_restart", "power_cut")
STEPS = (*PROCEDURES, *(f"damage_{kind}" for kind in FILES))
SELF_REPAIR_TIMEOUT = "15s"
GRANTS_PER_STEP = 10


def damage_file(path, dice):
    """Returns what it has done. It leaves out the zeros with which etcd preallocates its files."""
    data = bytearray(path.read_bytes())
    offset = int(dice.random() * len(data.rstrip(b"\0")))
    kind = dice.choice(("flip", "truncate", "empty"))
    if kind == "flip":
        data[offset] ^= 1 << dice.randrange(8)
        path.write_bytes(data)
        return f"a bit of byte {offset} is flipped"
    os.truncate(path, offset if kind == "truncate" else 0)
    return f"{path.stat().st_size} of {len(data)} bytes are left"


class Run:
    def __init__(self, folder, seed, size):
        self.folder, self.seed, self.names = pathlib.Path(folder), seed, "abcde"[:size]
        self.cluster = machines.Cluster(folder, *machines.AGEING, names=self.names)
        self.dice = random.Random(seed)
        self.begun = time.monotonic()
        self.turn = 0
        self.hosts = []  # The machines at the beginning of the step, with the leader first.
        self.facts = self.verify = None
        self.recovered = False
        self.locks = {}  # The fencing token of the lock that was taken before each step.
        self.highest_token = 0

    def close(self):
        if self.verify:
            self.verify.close()
        self.cluster.close()

    def say(self, text):
        print(f"{time.monotonic() - self.begun:8.2f} s  {text}", flush=True)

    def migrate(self, with_extents, program):
        """The machines run `program` until the first rolling restart."""
        with ageing.single_server(str(self.folder / "single")) as server:
            self.facts = ageing.age(server)
            if with_extents:
                ageing.add_extents(server)
        self.say(f"an aged server migrates to {len(self.names)} machines")
        for name in self.names:
            self.cluster[name].program = program
        self.cluster.deploy(self.names)
        self.cluster.wait_status(lambda status: all(row["member"] == "waiting" for row in status["machines"]), "all")
        host = self.cluster[self.dice.choice(self.names)]
        host.json("migrate", server.data_dir, str(host.data))
        self.cluster.wait_healthy()
        # Otherwise the clients of `holdfast verify` would spend most of a short step in lock-delays.
        self.cluster.json("namespace", "set", "default", "--lock-delay", "0s")
        ageing.trim(self.cluster)
        self._check()

    def step(self, name):
        self.turn += 1
        self.dice = random.Random(f"{self.seed}/{self.turn}/{name}")
        self.hosts = self.cluster.by_role()
        self.say(f"step {self.turn}: {name}, while {self.hosts[0].name} leads {len(self.hosts)} machines")
        self._start_verify()
        kind = name.removeprefix("damage_")
        action = functools.partial(self.damage, kind) if kind in FILES else getattr(self, name)
        action()
        self.cluster.wait_healthy()
        if self.dice.random() < 0.5:
            ageing.trim(self.cluster)
        self._finish_verify()
        self._check()

    def _check(self):
        self.facts.check(self.cluster, self.recovered)
        listed = self.cluster.json("list", "step/", "-n", ageing.NAMESPACE)["resources"]
        found = {lock["resource"]: int(lock["fencing_token"]) for lock in listed}
        assert found == self.locks, f"the locks are {found}, and not {self.locks}"
        name = f"step/{self.turn}"
        token = int(self.cluster.json("acquire", name, "-n", ageing.NAMESPACE, "--timeout", "60s")["fencing_token"])
        assert token > self.highest_token, f"token {token} was granted after {self.highest_token}"
        self.highest_token = self.locks[name] = token

    def _observe_token(self):
        self.highest_token = max(self.highest_token, int(self.cluster.json("status")["fencing_token"]))
        return self.highest_token

    def _wait_for_load(self):
        goal = self._observe_token() + GRANTS_PER_STEP
        harness.wait_until(lambda: self._observe_token() >= goal,
                           lambda: f"`holdfast verify` gets grants\n{self.cluster.logged()}", machines.DEADLINE)

    def _start_verify(self):
        self.verify = self.cluster.background(
            "verify", "--duration", "1h", "--clients", "3", "--seed", str(self.dice.randrange(1, 1 << 31)), "--quiet",
            "--history", str(self.folder / "history.jsonl"), "-o", "json")
        self._wait_for_load()

    def _finish_verify(self):
        self._wait_for_load()
        self.verify.send(signal.SIGINT)
        report = self.verify.wait(VERIFY_DEADLINE)
        self.verify.close()
        assert report.code == 0 and report.json["verdict"] == "SOUND", report
        self.say(f"  {report.json['operations']} operations are sound")

    def _pick(self, purpose):
        host = self.hosts[0] if self.dice.random() < 0.5 else self.dice.choice(self.hosts[1:])
        self.say(f"  {host.name} {purpose}")
        return host

    def _spare_names(self, count):
        return self.dice.sample([name for name in machines.HOSTS if self.cluster[name] not in self.hosts], count)

    def _change_members(self, words, new_names):
        self.cluster.json("cluster", *words, "--no-wait")
        for name in new_names:
            self.cluster.deploy(name[0])
        self.cluster.json("cluster", *words)

    def _take_backup(self, host):
        path = str(self.folder / f"{self.turn}.hfb")
        if self.dice.random() < 0.5:
            host.json("backup", str(host.data), path)
        else:
            self.cluster.json("backup", path, "--endpoints", host.name)
        return path

    def _rebuild(self, first, lost, *words):
        """Destroys the machines `lost`, and begins a new cluster with a command on the machine `first`."""
        self._finish_verify()
        self._observe_token()
        self.cluster.cut_power()
        for host in lost:
            host.wipe()
            host.copy_folder()
        first.plug_in()
        first.json(*words)
        self.recovered = True
        for host in self.hosts:
            host.start()
        self.cluster.wait_healthy()
        refusal = self.cluster.json("acquire", "blocked", "--timeout", "60s", code=75)
        assert refusal["outcome"] == "GRANTS_BLOCKED", refusal
        self.cluster.json("namespace", "unblock", "--all", "--reason", "all clients have stopped")
        token = self.cluster.token("above-the-floor")
        assert token > self.highest_token, f"token {token} was granted after {self.highest_token}"
        self._start_verify()

    def backup(self):
        self.facts.check_backup(self._take_backup(self._pick("takes the backup")))

    def restore(self):
        backup = self._take_backup(self._pick("takes the backup"))
        host = self._pick("restores it")
        self._rebuild(host, self.hosts, "restore", backup, str(host.data))

    def recover(self):
        survivor = self._pick("survives alone")
        self._rebuild(survivor, [host for host in self.hosts if host is not survivor], "recover")

    def replace(self):
        host = self._pick("is destroyed")
        host.wipe()
        self._change_members(("replace", host.name), [host.name])

    def move(self):
        new, = self._spare_names(1)
        old = self._pick(f"moves to {new}")
        self._change_members(("replace", old.name, "--with", new), [new])
        old.wipe()

    def resize(self):
        if len(self.hosts) == 3:
            names = self._spare_names(2)
            self.say(f"  {' and '.join(names)} are added")
            self._change_members(("add", *names), names)
            return
        first = self._pick("is removed")
        second = self.dice.choice([host for host in self.hosts if host is not first])
        self.say(f"  {second.name} is removed")
        self.cluster.json("cluster", "remove", first.name, second.name)
        first.wipe()
        second.wipe()

    def rolling_restart(self):
        for host in self.dice.choice((self.hosts, self.hosts[::-1])):
            self.say(f"  {host.name} restarts")
            assert host.stop() == 0, host.logged()
            host.program = harness.BINARY
            host.start()
            self.cluster.wait_healthy()

    def power_cut(self):
        majority = self.dice.sample(self.hosts, len(self.hosts) // 2 + 1)
        self.say(f"  only {', '.join(host.name for host in majority)} start again at first")
        self.cluster.cut_power()
        for host in majority:
            host.start()
        self.cluster.token("with-a-majority")
        self.facts.check(self.cluster, self.recovered)
        if self.dice.random() < 0.5:
            self.say("  the log is trimmed without the others")
            ageing.trim(self.cluster)
        for host in self.hosts:
            if host not in majority:
                host.start()

    def damage(self, kind):
        host = self._pick("is damaged")
        if not any(host.data.glob(FILES[kind])):
            ageing.trim(self.cluster)  # The snapshot that a restore writes has no extents.
        host.power_off()
        paths = sorted(host.data.glob(FILES[kind]))
        assert paths, f"{host.name} has no {FILES[kind]}"
        self.say(f"  {paths[-1].relative_to(host.data)}: {damage_file(paths[-1], self.dice)}")
        host.start()
        status = self.cluster.run("cluster", "status", "--wait", SELF_REPAIR_TIMEOUT)
        self.say("  the cluster is healthy" if status.code == 0 else f"  the cluster is not healthy:\n{status.out}")
        self.facts.check(self.cluster.access(without=host), self.recovered)
        if status.code != 0 or kind in UNCHECKED_FILES:
            self.cluster.json("cluster", "replace", host.name, *(["--force"] if status.code == 0 else []))
        self.facts.check_backup(self._take_backup(host))


def run(seed, size, names=STEPS, count=None, previous=None):
    """Takes `count` steps, or each of `names` once. A failure raises an exception, and leaves the files behind."""
    folder = tempfile.mkdtemp(prefix="holdfast-chaos-")
    print(f"seed {seed}; after a failure, the logs and the data stay in {folder}", flush=True)
    deck = Deck(names, seed)
    with contextlib.closing(Run(folder, seed, size)) as this:
        this.migrate("damage_extent" in names, previous or harness.BINARY)
        if previous:
            this.step("rolling_restart")
        for _ in range(count or len(names)):
            this.step(deck.draw())
    shutil.rmtree(folder)


def main():
    def words(text):
        return text.split(",")

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("holdfast", type=os.path.abspath)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 31))
    parser.add_argument("--machines", type=int, choices=(3, 5), default=3, help="the size at the beginning (3)")
    parser.add_argument("--steps", type=int, help="the number of steps (each kind once)")
    parser.add_argument("--only", type=words, default=[], help="names or their beginnings: " + ", ".join(STEPS))
    parser.add_argument("--without", type=words, default=[], help="the steps to leave out")
    parser.add_argument("--previous", type=os.path.abspath, help="begin with this older program, and upgrade it")
    options = parser.parse_args()
    try:
        names = choose(STEPS, options.without, options.only)
    except ValueError as error:
        parser.error(str(error))
    machines.enter_private_network()
    harness.BINARY = options.holdfast
    run(options.seed, options.machines, names, options.steps, options.previous)


if __name__ == "__main__":
    main()
