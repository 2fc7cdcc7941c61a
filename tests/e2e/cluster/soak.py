"""Runs a cluster through years of certificates, backups and audit records within minutes, without an operator.

    ./dev chaos soak [--minutes N]

Each machine has one small disk for everything. A run of under 20 minutes cannot write ten times the least that etcd
needs, so its audit logs get a smaller disk of their own, and etcd's use of memory and disk is not judged.
"""

import argparse
import collections
import contextlib
import json
import os
import pathlib
import random
import shutil
import signal
import ssl
import statistics
import sys
import tempfile
import threading
import time

from lib import ageing, certificates, harness, machines

MIB = 1 << 20
DISK_BYTES = 896 * MIB
GENERATIONS, BACKUPS, DISKS = 5, 30, 10
LONG_LOAD = ("--mode", "http", "--concurrency", "256", "--duration", "20s")
# Rotated audit files are compressed once a second. At full speed, a fast machine fills the smaller disk in between.
# Only the load over gRPC has a rate.
SHORT_LOAD = ("--mode", "stream", "--concurrency", "64", "--duration", "5s", "--rate", "300")
# The last quarter of a run may use this much more than the third, as a share and as an amount.
TOLERANCES = {"memory": (0.10, 8 * MIB), "descriptors": (0.10, 4), "disk": (0.10, MIB)}


class Soak:
    def __init__(self, folder: str, seconds: float, seed: int, stack: contextlib.ExitStack) -> None:
        self.seconds, self.random, self.is_long = seconds, random.Random(seed), seconds >= 1200
        self.audit_disk = DISK_BYTES if self.is_long else 8 * MIB
        self.file_bytes = 16 * MIB if self.is_long else MIB
        self.copies = pathlib.Path(folder) / "copies"
        self.copies.mkdir()
        settings = {"audit_file_bytes": self.file_bytes, "audit_keep_bytes": self.file_bytes // 2,
                    "disk_reserve_bytes": "32MiB", "backup.interval": f"{seconds // 50:.0f}s",
                    "backup.command": f'cp "$1" {self.copies}/$$ && mv {self.copies}/$$ {self.copies}/last.hfb'}
        words = [word for key, value in settings.items() for word in ("--set", f"{key}={value}")]
        self.cluster = machines.Cluster(folder, *machines.AGEING, *words)
        self.hosts = [self.cluster[name] for name in "abc"]
        for host in self.hosts:
            self._mount(stack, host.folder, DISK_BYTES)
            (host.folder / "log").mkdir()
            if not self.is_long:
                self._mount(stack, host.folder / "log", self.audit_disk)
            host.copy_folder()
            config = pathlib.Path(host.config)
            config.write_text(config.read_text().replace('"audit.jsonl"', '"log/audit.jsonl"'))
            life = max(60, seconds // 5)
            certificates.age_api(host.folder / "credentials", life, life)
        stack.callback(self.cluster.close)
        self.stack, self.stop = stack, threading.Event()
        self.serials, self.audit_files = collections.defaultdict(set), collections.defaultdict(set)
        self.samples = collections.defaultdict(list)
        self.pairs = self.kills = 0

    @staticmethod
    def _mount(stack: contextlib.ExitStack, folder: pathlib.Path, size: int) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        stack.enter_context(harness.mounted(str(folder), "-t", "tmpfs", "-o", f"size={size}", "disk"))

    def _load(self) -> None:
        """Long names make long audit records. A run ends early when its node is killed."""
        while not self.stop.is_set():
            answer = self.cluster.run("status", "-o", "json")
            leader = answer.json["node"]["leader"] if answer.code == 0 else ""
            load, port = (LONG_LOAD, 7422) if self.is_long else (SHORT_LOAD, 7420)
            answer = self.cluster.run("bench", "locks", *load, "--warm-up", "10ms", "--request-ids", "none", "--prefix",
                                      os.urandom(8).hex() * 62, "--endpoints", f"{leader or 'a.example'}:{port}",
                                      "--quiet", "-o", "json")
            assert answer.code != os.EX_USAGE, answer
            self.pairs += answer.json["pairs"] if answer.code == 0 else 0

    def _fill_wal(self) -> None:
        """etcd reuses the space of its WAL only after 400 MB, which the load alone writes too late."""
        for _ in range(1000):
            self.cluster.etcdctl("a", "put", "filler", stdin=os.urandom(200_000))
            if self.stop.wait(self.seconds / 4000):
                return

    def _kill(self, victims: list[machines.Host]) -> None:
        host, part = self.random.choice(victims), self.random.choice(["machine", "node", "etcd"])
        if part == "machine":
            host.power_off()
            host.start()
        else:
            os.kill(harness.wait_until(lambda: host.children().get(part), self.cluster.logged), signal.SIGKILL)
        self.kills += 1

    def _observe(self, elapsed: float) -> None:
        for host in self.hosts:
            try:
                self.serials[host.name].add(certificates.served_serial(host.name, 7422, self.cluster.admin / "ca.pem"))
            except ssl.SSLCertVerificationError:
                raise
            except OSError:
                pass  # It has just been killed.
            self.audit_files[host.name] |= {path.name.removesuffix(".gz")
                                            for path in host.folder.glob("log/audit.jsonl.*")}
        if elapsed < self.seconds / 2:
            return
        # A kill would hide a leak, so this machine is spared in the second half.
        spared = self.hosts[0]
        for name, pid in {"supervisor": spared.process.pid, **spared.children()}.items():
            pages = pathlib.Path(f"/proc/{pid}/statm").read_text().split()
            self.samples["memory", name].append(int(pages[1]) * os.sysconf("SC_PAGE_SIZE"))
            self.samples["descriptors", name].append(len(os.listdir(f"/proc/{pid}/fd")))
        for host in self.hosts:
            self.samples["disk", host.name].append(shutil.disk_usage(host.folder / "log").used)

    def _progress(self) -> dict[str, float]:
        """Returns what the machine that is furthest behind has done."""
        def backups(host: machines.Host) -> int:
            return max((int(path.name.split("-")[1]) for path in host.folder.glob("backups/*.hfb")), default=0)
        # One file may have been rotated early, at midnight.
        files = min(len(self.audit_files[host.name]) for host in self.hosts) - 1
        return {"renewals": min(len(self.serials[host.name]) for host in self.hosts) - 1,
                "backups": min(map(backups, self.hosts)), "disks": files * self.file_bytes / self.audit_disk}

    def _is_done(self, elapsed: float) -> bool:
        done = self._progress()
        assert elapsed < 3.5 * self.seconds, f"only {done}\n{self.cluster.logged()}"
        return (elapsed >= self.seconds and done["renewals"] >= GENERATIONS and done["backups"] >= BACKUPS
                and done["disks"] >= DISKS)

    def _check_flat(self) -> dict[str, list[float]]:
        found = {}
        for (kind, name), values in self.samples.items():
            third, fourth = statistics.mean(values[:len(values) // 2]), statistics.mean(values[len(values) // 2:])
            unit = 1 if kind == "descriptors" else MIB
            found[f"{kind} of {name}"] = [round(value / unit, 1) for value in (third, fourth, max(values))]
            share, amount = TOLERANCES[kind]
            if self.is_long or (kind, name) != ("memory", "etcd"):
                assert fourth <= third * (1 + share) + amount, f"the {kind} of {name} grows: {found}"
        return found

    def run(self) -> dict[str, object]:
        for host in self.hosts:
            host.start()
        self.cluster.found()
        # Ten minutes of request IDs would be most of the state, and of each backup.
        self.cluster.json("namespace", "set", "default", "--request-memory", "10s")
        facts = ageing.age(self.cluster, redis=False)
        holders = [machines.Holder(self.cluster, f"holder-{number}") for number in range(5)]
        loads = [threading.Thread(target=each) for each in [self._load, self._fill_wal][:2 if self.is_long else 1]]
        for undo in (*(holder.call.close for holder in holders), *(load.join for load in loads), self.stop.set):
            self.stack.callback(undo)
        for load in loads:
            load.start()
        began = time.monotonic()
        next_kill = pause = min(self.seconds / 7, 90)
        while not self._is_done(elapsed := time.monotonic() - began):
            if elapsed >= next_kill:
                self._kill(self.hosts if elapsed < self.seconds / 4 else self.hosts[1:])
                next_kill = elapsed + pause
                assert all("audit log cannot" not in host.logged() for host in self.hosts), self.cluster.logged()
                used = [shutil.disk_usage(host.folder).used // MIB for host in self.hosts]
                print(f"{elapsed:.0f} s: {self._progress()}, MiB used: {used}", file=sys.stderr, flush=True)
            self._observe(elapsed)
            for holder in holders:
                holder.check()
            self.stop.wait(0.5)
        self.stop.set()
        for load in loads:
            load.join()
        self.cluster.wait_healthy()
        for holder in holders:
            holder.finish()
        facts.check(self.cluster)
        self.cluster.wait_status(lambda status: not status["warnings"], "no warning")
        for host in self.hosts:
            kept = sum(not path.stem.endswith("-change") for path in host.folder.glob("backups/*.hfb"))
            assert kept in (7, 8), f"{host.name} has {kept} backups"  # The eighth is about to displace the first.
        facts.check_backup(shutil.copy(self.copies / "last.hfb", self.copies / "restored.hfb"))
        return {"seconds": round(elapsed), "pairs": self.pairs, "kills": self.kills, **self._progress(),
                "third quarter, fourth quarter and peak": self._check_flat()}


def run(seconds: float, seed: int) -> dict[str, object]:
    with tempfile.TemporaryDirectory(prefix="holdfast-soak-") as folder, contextlib.ExitStack() as stack:
        return Soak(folder, seconds, seed, stack).run()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("holdfast")
    parser.add_argument("--minutes", type=float, default=45)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    machines.enter_private_network()
    harness.BINARY = os.path.abspath(options.holdfast)
    print(json.dumps(run(60 * options.minutes, options.seed), indent=2))


if __name__ == "__main__":
    main()
