#!/usr/bin/env python3
"""Compares each client library with the clients of etcd and Redis in the same language.

usage: bench/client_figures.py HOLDFAST [LANGUAGE ...] [--loads LOAD,...] [--count N] [--repetitions N] [--waiters N]
                               [--work-dir DIRECTORY]

It starts one Holdfast server, one etcd member, and Redis with `appendfsync always`, all with their data in the work
directory, which must be on a disk. The programs in bench/clients take the arguments `LOAD ADDRESS COUNT`, and print the
seconds of each operation. An operation is an uncontended lock and unlock from one client, or a hand-over: the time from
the holder's call to release until the waiter's code runs. The first fifth of each run is a warm-up and is left out.
The loads take turns in each repetition, and a ratio compares the medians of one repetition. A client's CPU time is that
of its process, minus that of a run which ends after the warm-up.

Python is compared with the locks of redis-py and python-etcd3, TypeScript with node-redlock on one server and npm's
etcd3, and Go with `SET NX` through go-redis and etcd's `concurrency.Mutex`. Only the last reuses its etcd lease, and
the other clients of etcd create one for each lock. Holdfast's hand-over includes the renewal that confirms the grant,
so it needs two commits. The load echo is the Python library at echo_server.cc, which shows the library's own cost.

The load holdfast-waiters runs once. It makes COUNT calls wait in one asyncio process, and prints a JSON object with the
fields `threads`, `megabytes` and `seconds`. Each call has up to two connections, so the hard limit on open files should
be twice the number of calls.
"""

import argparse
import contextlib
import dataclasses
import json
import os
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
SOURCES = os.path.join(ROOT, "bench", "clients")
WAITERS = "holdfast-waiters"
sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from clients import drivers  # type: ignore[attr-defined]  # noqa: E402
from lib import cluster, harness, node  # type: ignore[import]  # noqa: E402


def build_python(_folder: str) -> list[str]:
    library = os.path.join(drivers.CLIENTS, "python", "src")
    return ["env", f"PYTHONPATH={library}", "/usr/bin/python3", os.path.join(SOURCES, "load.py")]


def build_typescript(folder: str) -> list[str]:
    installed = node.install(SOURCES)
    link = os.path.join(installed, "node_modules", "holdfast-client")
    with contextlib.suppress(FileNotFoundError):
        os.unlink(link)
    os.symlink(drivers.build_typescript(folder, None).env["CONFORMANCE_LIBRARY"], link)
    return ["node", os.path.join(installed, "load.mjs")]


def build_go(folder: str) -> list[str]:
    """Debian's copies of the other clients are not modules, so this builds in GOPATH mode."""
    shutil.copytree(os.path.join(drivers.CLIENTS, "go"), os.path.join(folder, "src", "example.com", "holdfast"))
    program, source = os.path.join(folder, "load"), os.path.join(SOURCES, "load.go")
    for words in (["vet", source], ["build", "-o", program, source]):
        drivers.run_tool("go", *words, cwd=folder, GO111MODULE="off", GOPATH=f"{folder}:/usr/share/gocode")
    return [program]


LANGUAGES: dict[str, tuple[Callable[[str], list[str]], list[str]]] = {
    "python": (build_python, ["holdfast", "redis", "echo", "holdfast-async", "redis-async", "etcd",
                              "holdfast-hand-over", WAITERS]),
    "typescript": (build_typescript, ["holdfast", "redis", "etcd", "holdfast-hand-over"]),
    "go": (build_go, ["holdfast", "redis", "etcd", "holdfast-hand-over", "etcd-hand-over"]),
}

# The loads to which each load of Holdfast is compared. Python's client of etcd has no asyncio form.
PEERS = {
    "echo": {"Redis": "redis"},
    "holdfast": {"Redis": "redis", "etcd": "etcd"},
    "holdfast-async": {"Redis": "redis-async", "etcd": "etcd"},
    "holdfast-hand-over": {"etcd": "etcd-hand-over"},
}


def start_holdfast(stack: contextlib.ExitStack, folder: str, *options: str) -> str:
    server = harness.Server(os.path.join(folder, "holdfast"), "--set", "segment_bytes=32MiB", *options,
                            log=os.path.join(folder, "holdfast.log"))
    stack.callback(server.kill)
    return str(server.address)


def start_redis(stack: contextlib.ExitStack, folder: str) -> str:
    redis, port = harness.Daemon(os.path.join(folder, "redis.log")), harness.free_port()
    redis.launch(["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", folder, "--save", "",
                  "--appendonly", "yes", "--appendfsync", "always"], "Ready to accept connections")
    stack.callback(redis.kill)
    return f"127.0.0.1:{port}"


def start_echo(stack: contextlib.ExitStack, folder: str) -> str:
    port = harness.free_port()
    echo = stack.enter_context(subprocess.Popen(
        [os.path.join(os.path.dirname(harness.BINARY), "echo_server"), "server", "--data-dir",
         os.path.join(folder, "echo"), "--listen", "127.0.0.1:0", "--resp", f"127.0.0.1:{port}"]))
    stack.callback(echo.kill)
    return f"127.0.0.1:{port}"


def start_servers(stack: contextlib.ExitStack, folder: str) -> dict[str, str]:
    """Returns the address of each system."""
    etcd = cluster.Etcd(folder, size=1)
    stack.callback(etcd.close)
    return {"holdfast": start_holdfast(stack, folder), "etcd": etcd.clients[0], "redis": start_redis(stack, folder),
            "echo": start_echo(stack, folder)}


@dataclasses.dataclass
class Series:
    """The figures of one load in milliseconds, with one entry for each repetition."""

    p50: list[float] = dataclasses.field(default_factory=list)
    p99: list[float] = dataclasses.field(default_factory=list)
    cpu: list[float] = dataclasses.field(default_factory=list)  # The client's time for one lock and unlock.


@dataclasses.dataclass
class Runner:
    """Runs the loads of one language."""

    program: list[str]
    addresses: dict[str, str]

    def run(self, load: str, count: int) -> tuple[bytes, float]:
        """Returns the program's output, and its CPU time in milliseconds."""
        command = [*self.program, load, self.addresses[load.split("-")[0]], str(count)]
        # Only children that have ended are counted, so the servers are not.
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        output = subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return output, 1000 * (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime)

    def measure(self, loads: list[str], pairs: int, repetitions: int) -> dict[str, Series]:
        series = {load: Series() for load in loads}
        # A hand-over takes several times as long as a pair, and its CPU time is mostly the holder's polling.
        counts = {load: max(pairs // 5, 10) if load.endswith("hand-over") else pairs for load in loads}
        warm_up_cpu = {load: statistics.median(self.run(load, pairs // 5)[1] for _ in range(min(repetitions, 3)))
                       for load in loads if not load.endswith("hand-over")}
        for repetition in range(repetitions):
            first = repetition % len(loads)
            for load in loads[first:] + loads[:first]:
                output, cpu = self.run(load, counts[load])
                times = [1000 * float(line) for line in output.split()][counts[load] // 5:]
                series[load].p50.append(statistics.median(times))
                series[load].p99.append(statistics.quantiles(times, n=100)[-1])
                if load in warm_up_cpu:
                    series[load].cpu.append((cpu - warm_up_cpu[load]) / len(times))
        return series


def median_and_range(values: list[float], unit: str) -> str:
    return f"{statistics.median(values):5.2f} {unit} ({min(values):.2f} to {max(values):.2f})"


def report(language: str, series: dict[str, Series]) -> None:
    for load, own in series.items():
        columns = [f"{language:11}{load:20}p50 {median_and_range(own.p50, 'ms')}",
                   f"p99 {statistics.median(own.p99):5.2f} ms"]
        if own.cpu:
            columns.append(f"client CPU {statistics.median(own.cpu):5.2f} ms")
        for system, peer in PEERS.get(load, {}).items():
            if peer in series:
                ratios = [ours / theirs for ours, theirs in zip(own.p50, series[peer].p50)]
                columns.append(median_and_range(ratios, f"of {system}'s time"))
        print(*columns, sep="   ", flush=True)


def report_waiters(language: str, count: int, output: bytes) -> None:
    figures = json.loads(output)
    print(f"{language:11}{WAITERS:20}{count:,} waiting calls   {figures['threads']} threads"
          f"   {figures['megabytes']:.0f} MB   {figures['seconds']:.1f} s", flush=True)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("holdfast")
    parser.add_argument("languages", nargs="*", default=list(LANGUAGES), metavar="language")
    parser.add_argument("--loads", type=lambda text: text.split(","), help="run only these, such as holdfast,redis")
    parser.add_argument("--count", type=int, default=500, help="pairs in each run; it has a fifth as many hand-overs")
    parser.add_argument("--repetitions", type=int, default=10)
    parser.add_argument("--waiters", type=int, default=10_000, help=f"the calls of {WAITERS}")
    parser.add_argument("--work-dir", default=harness.DISK)
    options = parser.parse_args()
    if unknown := set(options.languages) - set(LANGUAGES):
        parser.error(f"{unknown.pop()} is not one of {', '.join(LANGUAGES)}")
    known = sorted({load for language in options.languages for load in LANGUAGES[language][1]})
    options.loads = options.loads or known
    if unknown := set(options.loads) - set(known):
        parser.error(f"{unknown.pop()} is not one of {', '.join(known)}")
    if options.count < 10 or options.repetitions < 1 or options.waiters < 1:
        parser.error("it needs at least 10 operations, one repetition and one waiter")
    return options


def main() -> None:
    options = parse_options()
    # Each waiting call has a connection. The servers and the loads inherit this limit.
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    harness.BINARY = os.path.abspath(options.holdfast)
    subprocess.run([os.path.join(ROOT, "scripts", "install_deps.sh"), "--clients", "--clientpeers", "etcd-server",
                    "python3-redis", "redis-server"], stdout=sys.stderr, check=True)
    subprocess.run([os.path.join(ROOT, "scripts", "install_etcd.sh")], stdout=sys.stderr, check=True)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-clients-", dir=options.work_dir))
        addresses = start_servers(stack, folder)
        for language in options.languages:
            build, loads = LANGUAGES[language]
            chosen = [load for load in loads if load in options.loads]
            if not chosen:
                continue
            runner = Runner(build(folder), addresses)
            if timed := [load for load in chosen if load != WAITERS]:
                report(language, runner.measure(timed, options.count, options.repetitions))
            if WAITERS in chosen:
                report_waiters(language, options.waiters, runner.run(WAITERS, options.waiters)[0])


if __name__ == "__main__":
    main()
