#!/usr/bin/env python3
"""Measures the cost of regions and the duration of a promotion and a move, with a 150 ms round trip between sites.

usage: bench/region_figures.py HOLDFAST [cpu|latency|lost|move ...] [--times N] [--json FILE]

cpu      The leader's CPU time per operation, in a cluster without regions and in a namespace of a region's own
         domain, in alternating runs, and the ratio within each pair. Each has one node and one etcd member.
latency  The latency of an acquire in the home region, which has three zones, and from the other region.
lost     The time from `kill -9` of all processes of a region to the first grant in the other. In every second run,
         the lost region leads the global tier.
move     The time without a grant during `holdfast region move` of a domain that has nothing to drain.

The script needs only the standard library.
"""

import argparse
import contextlib
import json
import os
import socket
import statistics
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))

from lib import harness, regions  # type: ignore[import]  # noqa: E402
from lib.cluster import Etcd  # type: ignore[import]  # noqa: E402
from lib.prober import Prober  # type: ignore[import]  # noqa: E402

Figures = dict[str, Any]
ONE_WAY = 0.075  # seconds
FENCED = ("--protection", "fenced", "--lock-delay", "0s")


def load(endpoint: str, namespace: str, *words: str) -> Figures:
    response = harness.run("bench", "locks", "--endpoints", endpoint, "-n", namespace, "--quiet", "-o", "json", *words)
    if response.code != 0 or response.json["errors"] or response.json["refusals"]:
        raise AssertionError(f"the load has failed: {response}")
    return dict(response.json)


def spread(values: list[float]) -> Figures:
    return {"median": round(statistics.median(values), 3), "least": round(min(values), 3),
            "most": round(max(values), 3), "all": [round(value, 3) for value in values]}


def cpu(times: int) -> Figures:
    with contextlib.ExitStack() as stack:
        world = stack.enter_context(contextlib.closing(regions.World(nodes=1, delay=ONE_WAY)))
        world.create("a", "eu.bench", *FENCED)
        etcd = stack.enter_context(contextlib.closing(Etcd(world.subfolder("plain"), 1)))
        plain = harness.Server(os.path.join(etcd.folder, "node"), "--etcd", etcd.clients[0], "--node", "plain",
                               *(word for front in ("--node-listen", "--resp", "--http")
                                 for word in (front, f"127.0.0.1:{harness.free_port()}")),
                               log=os.path.join(etcd.folder, "node.log"))
        stack.callback(plain.kill)
        plain.json("namespace", "create", "bench", *FENCED)
        sides = [(plain, "bench"), (world["a"].nodes[0], "eu.bench")]
        micros: dict[str, list[float]] = {"bench": [], "eu.bench": []}
        for turn in range(times):
            for node, namespace in sides[::-1] if turn % 2 else sides:
                report = load(node.address, namespace, "--warm-up", "200ms", "--duration", "1s", "--mode", "shared",
                              "--server-pid", str(node.process.pid))
                micros[namespace].append(report["server_cpu_percent"] * 1e4 / report["ops_per_s"])
    return {"without_regions_us": spread(micros["bench"]), "in_a_domain_us": spread(micros["eu.bench"]),
            "ratio": spread([within / without for without, within in zip(*micros.values())])}


def latency(times: int) -> Figures:
    with contextlib.closing(regions.World(nodes=3, members=3, delay=ONE_WAY)) as world:
        world.create("a", "eu.bench", *FENCED)
        world["a"].json("namespace", "create", "bench", *FENCED)
        return {f"{name} in {namespace} at {node.json('status')['role']} {number}":
                load(node.address, namespace, "--concurrency", "1", "--warm-up", "1s", "--duration",
                     f"{times / 5}s")["acquire"]
                for name, namespace in (("a", "bench"), ("a", "eu.bench"), ("b", "eu.bench"))
                for number, node in enumerate(world[name].nodes)}


@contextlib.contextmanager
def grants_at(node: Any, namespace: str) -> Iterator[list[tuple[float, int]]]:
    """Acquires locks at this node continuously. Yields a list that collects the time and token of each grant."""
    grants: list[tuple[float, int]] = []
    stop = threading.Event()
    host, _, port = node.resp.rpartition(":")

    def acquire_in_a_loop() -> None:
        while not stop.wait(0.005):
            with contextlib.suppress(OSError, ValueError), socket.create_connection((host, int(port)), 0.02) as link:
                while not stop.wait(0.005):
                    response = Prober.ask(link, b"HOLDFAST.ACQUIRE", os.urandom(8).hex().encode(), b"TTL", b"1000",
                                          b"NAMESPACE", namespace.encode())
                    if response[b"outcome"] == b"GRANTED":
                        grants.append((time.monotonic(), int(response[b"fencing_token"])))
    thread = threading.Thread(target=acquire_in_a_loop)
    thread.start()
    try:
        yield grants
    finally:
        stop.set()
        thread.join()


def move_tier_leader(world: Any, site: str) -> None:
    def leads() -> bool:
        leader, wanted = world.tier.leader(), world.voters_at(site)
        if leader is not None and leader not in wanted:
            with contextlib.suppress(OSError):
                member = world.tier.call(wanted[0], "maintenance/status")["header"]["member_id"]
                world.tier.call(leader, "maintenance/transfer-leadership", {"targetID": member})
        return leader in wanted
    harness.wait_until(leads, f"{site} leads the global tier")


def lost(times: int) -> Figures:
    """Each run uses a new domain, because no domain is promoted twice within a minute."""
    took: dict[bool, list[float]] = {True: [], False: []}
    with contextlib.closing(regions.World(voters=regions.FIVE_VOTERS, nodes=1, delay=ONE_WAY)) as world:
        for turn in range(times):
            leads, namespace = turn % 2 == 0, f"d{turn}.bench"
            move_tier_leader(world, "a" if leads else ("b", regions.WITNESS)[turn // 2 % 2])
            world.create("a", namespace, *FENCED)
            before = int(world["a"].json("acquire", "x", "-n", namespace)["fencing_token"])
            threading.Event().wait(1.5 * turn / times)  # at any time between two renewals
            killed = time.monotonic()
            world.kill("a")
            with grants_at(world["b"].nodes[0], namespace) as grants:
                at, token = world["b"].wait(lambda: grants, "a grant")[0]
            if token <= before:
                raise AssertionError(f"token {token} after {before}")
            took[leads].append(at - killed)
            print(f"{at - killed:6.2f} s{', it led the tier' if leads else ''}", flush=True)
            world.revive("a")
            for name in regions.REGIONS:
                world[name].wait_healthy()
    return {"leading_the_tier_s": spread(took[True]), "not_leading_s": spread(took[False] or took[True])}


def move(times: int) -> Figures:
    """A client times out after 20 ms, so it sees only its own region's grants. The sites lead the tier in turn."""
    gaps = []
    with contextlib.closing(regions.World(voters=regions.FIVE_VOTERS, nodes=1, delay=ONE_WAY)) as world:
        world.create("a", "eu.bench", *FENCED)
        for turn in range(times):
            home = regions.REGIONS[turn % 2]
            target = regions.other(home)
            move_tier_leader(world, ("a", "b", regions.WITNESS)[turn * 3 // times])
            with (grants_at(world[home].nodes[0], "eu.bench") as old,
                  grants_at(world[target].nodes[0], "eu.bench") as new):
                threading.Event().wait(3 + 1.5 * turn / times)  # at any time between two renewals
                world[home].json("region", "move", "eu", "--to", target)
                world[target].wait(lambda: new, "a grant")
            gaps.append((new[0][0] - old[-1][0]) * 1e3)
    return {"without_a_grant_ms": spread(gaps)}


FIGURES: dict[str, Callable[[int], Figures]] = {"cpu": cpu, "latency": latency, "lost": lost, "move": move}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("holdfast")
    parser.add_argument("figures", nargs="*", help=", ".join(FIGURES) + " (all)")
    parser.add_argument("--times", type=int, default=20)
    parser.add_argument("--json")
    options = parser.parse_args()
    if unknown := set(options.figures) - set(FIGURES):
        parser.error(f"no such figure: {', '.join(sorted(unknown))}")
    harness.BINARY = os.path.abspath(options.holdfast)
    results = {}
    for name in options.figures or FIGURES:
        results[name] = FIGURES[name](options.times)
        print(json.dumps({name: results[name]}), flush=True)
    if options.json:
        with open(options.json, "w", encoding="utf-8") as file:
            json.dump(results, file, indent=2)


if __name__ == "__main__":
    main()
