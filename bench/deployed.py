#!/usr/bin/env python3
"""Measures locks on a cluster as people deploy it: from `holdfast cluster init`, with TLS, tokens and the audit log.

Each repetition starts a new cluster of three machines on loopback for each program, in alternating order. Every HTTP
client acquires and releases its own lock. The clients connect to all nodes, to the leader, or to one standby. The row
`etcd` has etcd's own locks on all members of the same cluster, with mutual TLS. The row `echo` is the bound:
echo_server.cc only decrypts the requests, commits once for all clients to that etcd, and responds. Ratios are taken
within a repetition. One long repetition of one row shows whether its rate lasts:

    ./dev bench deployed --baseline OLD/holdfast
    ./dev bench deployed --rows all --clients 64 --times 1 --seconds 720
"""

import argparse
import collections
import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import socket
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))

from lib import harness  # type: ignore[import]  # noqa: E402

ROWS = ("all", "leader", "standby", "etcd", "echo")
PEERS = ("etcd", "echo")
HOSTS = {"n1": "127.0.0.1", "n2": "127.0.0.2", "n3": "127.0.0.3"}
PORTS = 14  # `cluster up` uses this many.
WARM_UP_MS = 500

# The reports of each repetition, by program, row and number of clients.
Reports = dict[tuple[str, str, int], list[Any]]


def find_ports() -> int:
    """Returns the first of a range of free ports."""
    for first in range(17420, 32000, 20):
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            for address in itertools.product(HOSTS.values(), range(first, first + PORTS)):
                stack.enter_context(socket.create_server(address))
            return first
    sys.exit("there is no range of free ports")


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def report_of(*words: object) -> Any:
    return json.loads(subprocess.check_output([str(word) for word in words], env=harness.clean_environment()))


@contextlib.contextmanager
def run_cluster(program: str, folder: pathlib.Path, port: int) -> Iterator[None]:
    with subprocess.Popen([program, "cluster", "up", folder, "--port", str(port)], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, env=harness.clean_environment()) as cluster:
        try:
            assert cluster.stdout is not None
            lines = []
            for line in cluster.stdout:
                lines.append(line.decode())
                if b"HOLDFAST_PROFILE" in line:
                    break
            else:
                sys.exit(f"the cluster does not start:\n{''.join(lines)}")
            report_of(program, "cluster", "status", "--wait", "60s", "--profile", folder / "admin", "-o", "json")
            yield
        finally:
            cluster.terminate()
            cluster.communicate()


@dataclasses.dataclass
class Load:
    """It always comes from the newer programs, so that only the servers differ."""

    holdfast: pathlib.Path
    folder: pathlib.Path
    port: int
    clients: int
    duration_ms: int

    def measure(self, row: str) -> Any:
        node = report_of(self.holdfast, "status", "--profile", self.folder / "admin", "-o", "json")["node"]
        if row == "etcd":
            return report_of(self.holdfast.with_name("etcd_locks"), *self.etcd_credentials("--"), "--members",
                             ",".join(member["endpoint"] for member in node["etcd"]), "--concurrency", self.clients,
                             "--warm-up-ms", WARM_UP_MS, "--duration-ms", self.duration_ms)
        if row == "echo":
            return self.measure_echo(next(member["endpoint"] for member in node["etcd"] if member["leads"]))
        standbys = [name for name in HOSTS if name != node["leader"]]
        names = {"all": [*standbys, node["leader"]], "leader": [node["leader"]], "standby": standbys[:1]}[row]
        return self.send_locks(",".join(f"{HOSTS[name]}:{self.port}" for name in names))

    def etcd_credentials(self, prefix: str) -> list[str]:
        return [f"{prefix}{option}={self.folder}/n1/credentials/{file}"
                for option, file in (("ca", "node-ca.pem"), ("cert", "node.pem"), ("key", "node.key"))]

    def send_locks(self, endpoints: str) -> Any:
        return report_of(self.holdfast, "bench", "locks", "--profile", self.folder / "admin", "--endpoints", endpoints,
                         "--mode", "http", "--concurrency", self.clients, "--warm-up", f"{WARM_UP_MS}ms", "--duration",
                         f"{self.duration_ms}ms", "--quiet", "-o", "json")

    def measure_echo(self, etcd_leader: str) -> Any:
        port, keys = harness.free_port(), self.folder / "n1/credentials"
        with tempfile.TemporaryDirectory() as data, subprocess.Popen(
                [self.holdfast.with_name("echo_server"), "server", "--data-dir", data, "--listen", "127.0.0.1:0",
                 "--resp", f"127.0.0.1:{port}", "--set", f"tls.cert={keys}/api.pem", "--set", f"tls.key={keys}/api.key",
                 "--etcd", etcd_leader, *self.etcd_credentials("--etcd-")]) as echo:
            try:
                harness.wait_until(lambda: is_listening(port), "the echo server")
                return self.send_locks(f"127.0.0.1:{port}")
            finally:
                echo.kill()


def describe_ratio(ours: list[Any], theirs: list[Any] | None) -> str:
    if theirs is None:
        return ""
    ratios = [one["pairs_per_s"] / other["pairs_per_s"] for one, other in zip(ours, theirs, strict=True)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f}-{max(ratios):.2f})"


def print_table(reports: Reports) -> None:
    print(f"{'program':10}{'row':9}{'clients':>7}{'pairs/s':>9}{'p99, ms':>9}  {'to the baseline':20}to etcd")
    for (program, row, clients), runs in sorted(reports.items(), key=lambda item: (item[0][2], item[0][1])):
        # The echo server stands in for the leader.
        own_row = "leader" if row == "echo" else row
        baseline = reports.get(("baseline", own_row, clients)) if program == "holdfast" else None
        etcd = reports.get(("holdfast", "etcd", clients)) if row != "etcd" else None
        print(f"{program:10}{row:9}{clients:7}{statistics.median(run['pairs_per_s'] for run in runs):9.0f}"
              f"{statistics.median(run['pair']['p99_ms'] for run in runs):9.1f}  "
              f"{describe_ratio(runs, baseline):20}{describe_ratio(runs, etcd)}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("holdfast", type=pathlib.Path)
    parser.add_argument("--baseline", help="the path of an earlier holdfast")
    parser.add_argument("--rows", default=",".join(ROWS), type=lambda text: text.split(","), help=", ".join(ROWS))
    parser.add_argument("--clients", default="1,64", type=lambda text: [int(word) for word in text.split(",")])
    parser.add_argument("--seconds", type=float, default=2, help="the duration of each measurement")
    parser.add_argument("--times", type=int, default=10)
    options = parser.parse_args()
    if unknown := set(options.rows) - set(ROWS):
        parser.error(f"{unknown.pop()} is not one of {', '.join(ROWS)}")
    holdfast = options.holdfast.resolve()
    programs = [("holdfast", str(holdfast))] + ([("baseline", options.baseline)] if options.baseline else [])
    reports: Reports = collections.defaultdict(list)
    for repetition in range(options.times):
        for name, program in programs[::1 if repetition % 2 == 0 else -1]:
            with contextlib.ExitStack() as stack:
                folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir=harness.DISK))) / "cluster"
                stack.enter_context(run_cluster(program, folder, port := find_ports()))
                for row, clients in itertools.product(options.rows, options.clients):
                    # One client is at one node, and the baseline has the same etcd.
                    if (row, clients) == ("all", 1) or (row in PEERS and name == "baseline"):
                        continue
                    report = Load(holdfast, folder, port, clients, round(1000 * options.seconds)).measure(row)
                    if report["errors"] or report["refusals"]:
                        sys.exit(f"the row {row} has errors ({report['errors']}) or refusals ({report['refusals']})")
                    reports[name, row, clients].append(report)
    print_table(reports)


if __name__ == "__main__":
    main()
