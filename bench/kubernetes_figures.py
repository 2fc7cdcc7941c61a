#!/usr/bin/env python3
"""Compares Holdfast's Kubernetes Lease API with a real kube-apiserver over etcd, both with TLS and on the same disk.

usage: bench/kubernetes_figures.py HOLDFAST [--electors N] [--seconds N] [--runs N] [--work-dir FOLDER]

Renewals: each elector has its own connection and lease, and renews it every 2 s in protobuf, as client-go does. The
latency counts from the time at which a renewal was due, so a slow server cannot hide by delaying the load.

Takeover: a leader with a lease of 15 s disappears. After the lease has run out, a kube-controller-manager is started.
The figure is the time from its first attempt until it leads, as its log reports them.

The script installs the Kubernetes programs with scripts/install_kubernetes.sh.
"""

import argparse
import asyncio
import contextlib
import datetime
import json
import os
import re
import resource
import ssl
import statistics
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))

from lib import harness, kubernetes  # type: ignore[import]  # noqa: E402
from lib.cluster import Etcd  # type: ignore[import]  # noqa: E402

PERIOD = 2.0
LEASE_SECONDS = 15
TOKEN = "token-of-the-benchmark-0123456789"


def field(number: int, value: bytes) -> bytes:
    """Encodes a length-delimited protobuf field of less than 16 KiB."""
    size = len(value)
    return bytes([number << 3 | 2, *([size] if size < 128 else [size & 127 | 128, size >> 7])]) + value


def encode_lease(name: str, version: str) -> bytes:
    # The renew time changes with each write, because an API server does not store an update that changes nothing.
    micros = time.time_ns() // 1000 % 10**6 * 1000
    renewed = bytes([2 << 3, *(micros >> shift & 127 | 128 for shift in (0, 7, 14, 21)), micros >> 28])
    spec = field(1, b"holder-of-" + name.encode()) + bytes([2 << 3, LEASE_SECONDS]) + field(4, renewed)
    lease = field(1, field(1, name.encode()) + field(6, version.encode())) + field(2, spec)
    return b"k8s\0" + field(1, field(1, b"coordination.k8s.io/v1") + field(2, b"Lease")) + field(2, lease)


class Elector:
    def __init__(self, leases: kubernetes.Leases, name: str, reader: asyncio.StreamReader,
                 writer: asyncio.StreamWriter) -> None:
        self.leases, self.name, self.reader, self.writer = leases, name, reader, writer
        self.version = ""

    async def write(self) -> None:
        body = encode_lease(self.name, self.version)
        self.writer.write(f"PUT {self.leases.path}/{self.name} HTTP/1.1\r\nHost: {self.leases.address}\r\n"
                          f"Authorization: Bearer {self.leases.token}\r\nContent-Type: {kubernetes.PROTOBUF}\r\n"
                          f"Accept: application/json\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
        head = await self.reader.readuntil(b"\r\n\r\n")
        length = re.search(rb"Content-Length: (\d+)", head)
        response = await self.reader.readexactly(int(length[1])) if length else b""
        if not head.startswith(b"HTTP/1.1 20"):
            raise RuntimeError(f"a renewal failed: {head!r} {response!r}")
        self.version = json.loads(response)["metadata"]["resourceVersion"]

    async def renew(self, first: float, count: int) -> list[float]:
        """Returns the latencies in milliseconds, without those of the creation and the first renewal."""
        latencies = []
        for due in (first + turn * PERIOD for turn in range(count + 2)):
            await asyncio.sleep(due - time.monotonic())
            await self.write()
            latencies.append((time.monotonic() - due) * 1000)
        return latencies[2:]


async def measure_renewals(leases: kubernetes.Leases, electors: int, seconds: int) -> list[float]:
    host, port = leases.address.split(":")
    context = ssl.create_default_context(cafile=leases.ca)
    run = time.monotonic_ns()
    all_electors = []
    for number in range(electors):
        streams = await asyncio.open_connection(host, int(port), ssl=context)
        all_electors.append(Elector(leases, f"lease-{run}-{number}", *streams))
    start = time.monotonic() + 0.1
    results = await asyncio.gather(*(elector.renew(start + PERIOD * number / electors, int(seconds / PERIOD))
                                     for number, elector in enumerate(all_electors)))
    for elector in all_electors:
        elector.writer.close()
    return sorted(latency for result in results for latency in result)


def measure_takeover(leases: kubernetes.Leases, folder: str) -> float:
    name = f"takeover-{time.monotonic_ns()}"
    now = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    leases.create(kubernetes.with_holder(kubernetes.lease(name, "gone", LEASE_SECONDS), "gone", renewTime=now))
    path = os.path.join(folder, name)
    with open(path + ".token", "w", encoding="ascii") as file:
        file.write(leases.token)
    harness.run("kubeconfig", "https://" + leases.address, "--ca", leases.ca, "--token-file", path + ".token", "--file",
                path + ".kubeconfig")
    time.sleep(LEASE_SECONDS)
    manager = kubernetes.ControllerManager(path + ".log", path + ".kubeconfig", "default",
                                           f"--leader-elect-resource-name={name}")
    try:
        harness.wait_until(manager.leads, manager.logged)
    finally:
        manager.kill()
    began, led = (datetime.datetime.strptime(text, "%H:%M:%S.%f")
                  for text in re.findall(r" ([\d:]{8}\.\d+) .*(?:to acquire leader|acquired) lease", manager.logged()))
    return (led - began).total_seconds() % 86400


def start_holdfast(folder: str, cleanups: contextlib.ExitStack, *words: str) -> kubernetes.Leases:
    ca, key = kubernetes.make_certificate(folder, "holdfast")
    with open(os.path.join(folder, "token"), "w", encoding="ascii") as token:
        token.write(TOKEN)
    with open(os.path.join(folder, "config.toml"), "w", encoding="utf-8") as config:
        config.write(f'[[identity]]\nname = "bench"\nrole = "admin"\ntoken_file = "{token.name}"\n')
    http = f"127.0.0.1:{harness.free_port()}"
    server = harness.Server(os.path.join(folder, "data"), "--config", config.name, "--http", http, "--set",
                            f"tls.cert={ca}", "--set", f"tls.key={key}", "--set", "http.max_connections=20000", "--set",
                            "segment_bytes=64MiB", *words, log=os.path.join(folder, "log"))
    cleanups.callback(server.kill)
    server.json("feature-level", "5", "--ca", ca, "--token-file", token.name)
    return kubernetes.Leases(http, "default", TOKEN, ca)


def start_target(name: str, folder: str, cleanups: contextlib.ExitStack) -> kubernetes.Leases:
    if name == "kube-apiserver":
        return kubernetes.ApiServer(folder, cleanups).leases()
    if name == "Holdfast":
        return start_holdfast(folder, cleanups)
    etcd = Etcd(folder, 1)
    cleanups.callback(etcd.close)
    return start_holdfast(folder, cleanups, "--etcd", etcd.clients[0], "--node", "n0", "--node-listen",
                          f"127.0.0.1:{harness.free_port()}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("holdfast")
    parser.add_argument("--electors", type=int, default=1000)
    parser.add_argument("--seconds", type=int, default=20, help="the length of each run of renewals")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--work-dir", default=".", help="a folder on a disk")
    arguments = parser.parse_args()
    harness.BINARY = os.path.abspath(arguments.holdfast)
    hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    rows: dict[str, list[tuple[float, ...]]] = {"Holdfast": [], "Holdfast over etcd": [], "kube-apiserver": []}
    for _ in range(arguments.runs):
        for name, runs in rows.items():
            with contextlib.ExitStack() as cleanups:
                folder = os.path.abspath(cleanups.enter_context(tempfile.TemporaryDirectory(dir=arguments.work_dir)))
                leases = start_target(name, folder, cleanups)
                latencies = asyncio.run(measure_renewals(leases, arguments.electors, arguments.seconds))
                runs.append((statistics.median(latencies), latencies[len(latencies) * 99 // 100],
                             measure_takeover(leases, folder)))
    print(f"{'median (worst) of the runs':<28}{'renewal p50, ms':>20}{'renewal p99, ms':>20}{'takeover, s':>20}")
    for name, runs in rows.items():
        cells = (f"{statistics.median(values):.2f} ({max(values):.2f})" for values in zip(*runs))
        print(f"{name:<28}" + "".join(f"{cell:>20}" for cell in cells))


if __name__ == "__main__":
    main()
