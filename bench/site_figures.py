#!/usr/bin/env python3
"""Measures three regions from `holdfast cluster init`, with TLS, in network namespaces that are 150 ms apart.

usage: bench/site_figures.py HOLDFAST [--witness] [--shift] [--round-trip MS] [--seconds N] [--cuts DIRECTION,...]

Each region has one machine, a fenced domain, and an agent with 150 requests/s for a global pool of 500/s with a burst
of 6,000. With --witness, the third site is a witness, and each agent has 225 requests/s. The script measures acquires
in their own region, and then cuts off each site in turn, after making it lead the global cluster and its etcd. With
--shift, the other regions also get the demand of a region that is cut off.
"""

import argparse
import contextlib
import json
import os
import random
import statistics
import sys
import tempfile
import threading
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))

from lib import harness, machines, sites  # type: ignore[import]  # noqa: E402

LAYOUT = {"eu": "a", "us": "b", "ap": "c"}
RATE, BURST, DEMAND = 500, 6000, 450
WARM_UP_SECONDS, SETTLING_SECONDS = 5, 20


def share_admitted(takes: list[dict[str, Any]]) -> float:
    return round(float(statistics.mean(take["admitted"] for take in takes)), 4) if takes else 0.0


def longest_pause(clients: list[Any], began: float, ended: float) -> float:
    served = sorted(grant["received"] for client in clients for grant in client.records(began, ended))
    return round(float(max(b - a for a, b in zip([began, *served], [*served, ended]))), 1)


class Run:
    def __init__(self, world: Any, regions: list[str], shifts: bool) -> None:
        self.world, self.regions, self.shifts, self.runs = world, regions, shifts, 0
        world.json("identity", "add", "shop")
        for region in regions:
            world.agent(LAYOUT[region], world.profile(region, "shop"))

    def send_takes(self, regions: list[str], demand: float) -> list[tuple[str, Any]]:
        return [(region, self.world.client(LAYOUT[region], "takes", 7440, f"pool{self.runs}", demand / len(regions)))
                for region in regions]

    def use_new_domain(self, owner: str, regions: list[str], rate: int) -> dict[str, Any]:
        """Returns a client in each region. No domain is promoted twice within a minute, so each run has its own."""
        self.runs += 1
        namespace = f"d{self.runs}.bench"
        self.world.json_in(owner, "namespace", "create", namespace, *sites.FENCED)
        # A client notices a promotion only after its forwarded request has timed out.
        clients = {region: self.world.client(LAYOUT[region], "locks", self.world.profile(region, "shop"), namespace,
                                             rate, self.world.round_trip + 0.1) for region in regions}
        for client in clients.values():
            client.wait_record(0, "a grant")
        return clients

    def measure_latency(self, region: str, seconds: float) -> dict[str, Any]:
        with contextlib.closing(self.use_new_domain(region, [region], 100)[region]) as client:
            threading.Event().wait(seconds)
            millis = [(grant["received"] - grant["sent"]) * 1e3 for grant in client.records()]
        return {"acquires_in": region, "count": len(millis), "median_ms": round(statistics.median(millis), 1),
                "p99_ms": round(statistics.quantiles(millis, n=100)[98], 1)}

    def measure_cut(self, site: str, direction: str, seconds: float) -> dict[str, Any]:
        others = [region for region in self.regions if region != site]
        owner = site if site in self.regions else others[0]
        self.world.lead_global_from(f"{LAYOUT[site]}.example")
        unaffected = self.use_new_domain(others[-1], others[-1:], 20)[others[-1]]
        clients = self.use_new_domain(owner, self.regions, 20)
        self.world.json("quota", "create", f"pool{self.runs}", "--rate", f"{RATE}/s", "--burst", str(BURST),
                        "--regions", ",".join(self.regions))
        senders = self.send_takes(self.regions, DEMAND)
        threading.Event().wait(WARM_UP_SECONDS + 6 * random.random())  # The cut comes at any time between renewals.
        began = time.monotonic()
        self.world.wan.cut(site, inbound=direction != "outbound", outbound=direction != "inbound")
        if self.shifts and site in self.regions:
            senders += self.send_takes(others, DEMAND / len(self.regions))
        threading.Event().wait(seconds)
        ended = time.monotonic()
        self.world.wan.heal()
        self.world.wait_healthy()
        grants = [grant for client in clients.values() for grant in client.records()]
        pause = longest_pause([clients[region] for region in others], began, ended)
        pause_elsewhere = longest_pause([unaffected], began, ended)
        takes: list[dict[str, Any]] = [{**take, "region": region}
                                       for region, client in senders for take in client.records()]
        for client in [unaffected, *clients.values(), *(client for _, client in senders)]:
            client.close()

        def least_share(since: float, until: float) -> float:
            return min(share_admitted([take for take in takes if take["region"] == region
                                       and since <= take["received"] < until]) for region in others)

        return {"cut": site, "direction": direction, "second_owner": sites.find_second_owner(grants),
                "longest_without_a_grant_s": pause, "the_same_in_a_healthy_region_s": pause_elsewhere,
                "admitted_in_worst_second": min(least_share(began + at, began + at + 1) for at in range(int(seconds))),
                "admitted_from_20_s": least_share(began + SETTLING_SECONDS, ended),
                "above_bound": round(sites.exceeds_bound([take for take in takes if take["admitted"]], RATE, BURST))}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("holdfast")
    parser.add_argument("--witness", action="store_true")
    parser.add_argument("--shift", action="store_true")
    parser.add_argument("--round-trip", type=int, default=150)
    parser.add_argument("--seconds", type=int, default=30)
    parser.add_argument("--cuts", default="both,inbound,outbound")
    options = parser.parse_args()
    if options.seconds <= SETTLING_SECONDS:
        parser.error(f"--seconds must be above {SETTLING_SECONDS}")
    machines.enter_private_network()
    harness.BINARY = os.path.abspath(options.holdfast)
    regions = list(LAYOUT)[:2 if options.witness else 3]
    with (tempfile.TemporaryDirectory(prefix="holdfast-sites-") as folder,
          contextlib.closing(sites.Deployment(folder, LAYOUT, options.round_trip / 1e3)) as world):
        world.set_up(regions, LAYOUT["ap"] if options.witness else "", f"{options.round_trip}ms")
        run = Run(world, regions, options.shift)
        for region in regions:
            print(json.dumps(run.measure_latency(region, options.seconds / 3)), flush=True)
        for direction in options.cuts.split(","):
            for site in LAYOUT:
                print(json.dumps(run.measure_cut(site, direction, options.seconds)), flush=True)


if __name__ == "__main__":
    main()
