#!/usr/bin/env python3
"""Compares each client library with the clients of etcd and Redis in the same language.

usage: bench/client_figures.py HOLDFAST [LANGUAGE ...] [--count N] [--repetitions N] [--work-dir DIRECTORY]

It starts one Holdfast server, one etcd member, and Redis with `appendfsync always`, all with their data in the work
directory, which must be on a disk. The programs in bench/clients take the arguments `LOAD ADDRESS COUNT`, and print the
seconds of each operation. An operation is an uncontended lock and unlock from one client, or a hand-over: the time from
the holder's call to release until the waiter's code runs. The first fifth of each run is a warm-up and is left out.
The loads take turns in each repetition, and a ratio compares the medians of one repetition.
"""

import argparse
import contextlib
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
SOURCES = os.path.join(ROOT, "bench", "clients")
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
    """Debian's copy of etcd's client is not a module, so this builds in GOPATH mode."""
    shutil.copytree(os.path.join(drivers.CLIENTS, "go"), os.path.join(folder, "src", "example.com", "holdfast"))
    program, source = os.path.join(folder, "load"), os.path.join(SOURCES, "load.go")
    for words in (["vet", source], ["build", "-o", program, source]):
        drivers.run_tool("go", *words, cwd=folder, GO111MODULE="off", GOPATH=f"{folder}:/usr/share/gocode")
    return [program]


LANGUAGES: dict[str, tuple[Callable[[str], list[str]], list[str]]] = {
    "python": (build_python, ["holdfast", "holdfast-async", "etcd", "redis", "holdfast-hand-over"]),
    "typescript": (build_typescript, ["holdfast", "etcd", "redis", "holdfast-hand-over"]),
    "go": (build_go, ["holdfast", "etcd", "holdfast-hand-over", "etcd-hand-over"]),
}


def start_servers(stack: contextlib.ExitStack, folder: str) -> dict[str, str]:
    """Returns the address of each system."""
    server = harness.Server(os.path.join(folder, "holdfast"), "--set", "segment_bytes=32MiB",
                            log=os.path.join(folder, "holdfast.log"))
    stack.callback(server.kill)
    etcd = cluster.Etcd(folder, size=1)
    stack.callback(etcd.close)
    redis, port = harness.Daemon(os.path.join(folder, "redis.log")), harness.free_port()
    redis.launch(["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", folder, "--save", "",
                  "--appendonly", "yes", "--appendfsync", "always"], "Ready to accept connections")
    stack.callback(redis.kill)
    return {"holdfast": server.address, "etcd": etcd.clients[0], "redis": f"127.0.0.1:{port}"}


def measure(program: list[str], load: str, address: str, count: int) -> tuple[float, float]:
    """Returns the p50 and the p99 in milliseconds."""
    output = subprocess.run([*program, load, address, str(count)], stdout=subprocess.PIPE, check=True).stdout
    times = [1000 * float(line) for line in output.split()][count // 5:]
    return statistics.median(times), statistics.quantiles(times, n=100)[-1]


def report(language: str, runs: dict[str, list[tuple[float, float]]]) -> None:
    for load, own in runs.items():
        p50s, p99s = zip(*own)
        line = (f"{language:11}{load:20}p50 {statistics.median(p50s):5.2f} ms ({min(p50s):.2f} to {max(p50s):.2f})"
                f"   p99 {statistics.median(p99s):5.2f} ms")
        peer = "etcd-hand-over" if load.endswith("hand-over") else "etcd"
        if peer in runs and load != peer:
            ratios = [ours[0] / theirs[0] for ours, theirs in zip(own, runs[peer])]
            line += f"   {statistics.median(ratios):.2f} of etcd's time ({min(ratios):.2f} to {max(ratios):.2f})"
        print(line, flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("holdfast")
    parser.add_argument("languages", nargs="*", default=list(LANGUAGES), metavar="language")
    parser.add_argument("--count", type=int, default=1000, help="operations in each run")
    parser.add_argument("--repetitions", type=int, default=5)
    parser.add_argument("--work-dir", default=harness.DISK)
    options = parser.parse_args()
    if unknown := set(options.languages) - set(LANGUAGES):
        parser.error(f"{unknown.pop()} is not one of {', '.join(LANGUAGES)}")
    if options.count < 10 or options.repetitions < 1:
        parser.error("it needs at least 10 operations and one repetition")
    harness.BINARY = os.path.abspath(options.holdfast)
    subprocess.run([os.path.join(ROOT, "scripts", "install_deps.sh"), "--clients", "--clientpeers", "etcd-server",
                    "python3-redis", "redis-server"], stdout=sys.stderr, check=True)
    subprocess.run([os.path.join(ROOT, "scripts", "install_etcd.sh")], stdout=sys.stderr, check=True)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-clients-", dir=options.work_dir))
        addresses = start_servers(stack, folder)
        for language in options.languages:
            build, loads = LANGUAGES[language]
            program = build(folder)
            runs: dict[str, list[tuple[float, float]]] = {load: [] for load in loads}
            for repetition in range(options.repetitions):
                first = repetition % len(loads)
                for load in loads[first:] + loads[:first]:
                    runs[load].append(measure(program, load, addresses[load.split("-")[0]], options.count))
            report(language, runs)


if __name__ == "__main__":
    main()
