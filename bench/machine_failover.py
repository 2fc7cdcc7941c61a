#!/usr/bin/env python3
"""Measures how long a cluster with its own etcd grants nothing when a whole machine dies.

The machines are network namespaces. One loses its network and its processes at the same moment, so the others notice
only by its silence. A client at each machine acquires and releases continuously, with TLS and a token.
"""

import argparse
import json
import os
import statistics
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))

from lib import harness, machines  # type: ignore[import]  # noqa: E402
from lib.prober import Prober, longest_gap, tokens_rise  # type: ignore[import]  # noqa: E402

# Each case says whether the machine that dies has Holdfast's leader, and whether it has etcd's.
CASES = {"both": (True, True), "holdfast": (True, False), "etcd": (False, True), "neither": (False, False)}
# The nodes look for etcd's leader every 5 s, and a failure is worst when they all use that member.
SETTLING_SECONDS = 6.0


def choose_victim(cluster: machines.Cluster, case: str) -> machines.Host:
    """Moves etcd's leadership as the case needs it."""
    leads_holdfast, leads_etcd = CASES[case]
    rows = cluster.wait_healthy()
    leader = cluster.leader()
    first, second = (name for name in rows if name != leader)
    victim = leader if leads_holdfast else first
    target = victim if leads_etcd else second
    while (current := cluster.etcd_leader()) != target:
        cluster.etcdctl(current, "move-leader", rows[target]["member_id"])
    return cluster[victim]


def measure(cluster: machines.Cluster, probers: list[Prober], case: str) -> float:
    victim = choose_victim(cluster, case)
    threading.Event().wait(SETTLING_SECONDS)
    begin = time.monotonic()
    victim.power_off()
    dead = time.monotonic()
    harness.wait_until(lambda: any(prober.grants[-1][0] > dead for prober in probers), "grants go on", 60)
    threading.Event().wait(3.0)
    gap: float = longest_gap(probers, begin, time.monotonic())
    victim.start()
    print(f"{case}: {gap * 1e3:.0f} ms", file=sys.stderr, flush=True)
    return gap


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("holdfast")
    parser.add_argument("--case", action="append", choices=CASES, help="which leaders die (default: each case)")
    parser.add_argument("--times", type=int, default=10)
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting for the machines")
    parser.add_argument("--keep", metavar="DIRECTORY", help="a new directory that keeps the data and the logs")
    options = parser.parse_args()
    machines.enter_private_network()
    harness.BINARY = os.path.abspath(options.holdfast)
    results: dict[str, object] = {}
    with tempfile.TemporaryDirectory() as folder:
        cluster = machines.Cluster(options.keep or folder, *machines.RESP, *(f"--set={each}" for each in options.set))
        try:
            cluster.deploy("abc")
            cluster.found()
            probers = [cluster.prober(name) for name in cluster.wait_healthy()]
            held = cluster.json("acquire", "held", "--ttl", "10m")["lease_id"]
            for case in options.case or CASES:
                gaps = []
                for _ in range(options.times):
                    gaps.append(round(1e3 * measure(cluster, probers, case)))
                    cluster.json("renew", "held", "--lease-id", held, "--timeout", "30s")
                results[case] = {"median_ms": statistics.median(gaps), "worst_ms": max(gaps)}
            for prober in probers:
                prober.close()
            results["tokens_rise"] = tokens_rise(probers)
        finally:
            cluster.close()
    print(json.dumps(results, indent=2))
    return 0 if results["tokens_rise"] else 1


if __name__ == "__main__":
    sys.exit(main())
