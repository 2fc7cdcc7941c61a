#!/usr/bin/env python3
"""Compares the CPU time of each lock operation, and their rate, with those of an earlier program.

Both programs run at once, and get the load of `holdfast bench locks` in alternating order. The CPU time is that of the
process to which the clients connect: a single server, the leader of three nodes, or an agent.
"""

import argparse
import contextlib
import itertools
import os
import statistics
import sys
import tempfile
from typing import Any
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))

from lib import agents, harness  # type: ignore[import]  # noqa: E402
from lib.cluster import Cluster  # type: ignore[import]  # noqa: E402


def start(stack: contextlib.ExitStack, program: str, shape: str) -> Any:
    with mock.patch.object(harness, "BINARY", os.path.abspath(program)):
        if shape == "leader":
            cluster = stack.enter_context(contextlib.closing(Cluster()))
            return cluster.nodes[cluster.wait_leader()]
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-fronts-"))
        server = harness.Server(folder + "/data", "--set", "segment_bytes=32MiB", log=folder + "/server.log")
        stack.callback(server.kill)
        if shape == "server":
            return server
        address = f"127.0.0.1:{harness.free_port()}"
        agent = agents.Agent(folder + "/agent.sock", server.address, "--grpc", address)
        stack.callback(agent.kill)
        agent.address = address
        return agent


def measure(target: Any, mode: str, clients: str, duration: str) -> dict[str, float]:
    answer = harness.run("bench", "locks", "--endpoints", target.address, "--server-pid", str(target.process.pid),
                         "--mode", mode, "--concurrency", clients, "--warm-up", "200ms", "--duration", duration,
                         "--quiet", "-o", "json", timeout=None)
    if answer.code != 0 or answer.json["errors"] or answer.json["refusals"]:
        sys.exit(f"the load has failed: {answer}")
    return dict(answer.json)


def summarize(new: list[dict[str, float]], old: list[dict[str, float]], figure: str) -> str:
    ratios = [ours[figure] / theirs[figure] for ours, theirs in zip(new, old, strict=True)]
    return (f"{statistics.median(run[figure] for run in new):9.1f}  "
            f"{statistics.median(ratios):.2f} ({min(ratios):.2f}-{max(ratios):.2f})")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("holdfast")
    parser.add_argument("baseline", help="the path of the earlier holdfast")
    parser.add_argument("--at", choices=("server", "leader", "agent"), default="server")
    parser.add_argument("--modes", default="unary,stream,shared", help="modes of `holdfast bench locks`")
    parser.add_argument("--clients", default="1,64")
    parser.add_argument("--duration", default="1s")
    parser.add_argument("--times", type=int, default=7)
    options = parser.parse_args()
    harness.BINARY = os.path.abspath(options.holdfast)
    print("mode    clients   CPU, us  to the baseline    pairs/s  to the baseline")
    with contextlib.ExitStack() as stack:
        targets = [start(stack, program, options.at) for program in (options.holdfast, options.baseline)]
        for mode, clients in itertools.product(options.modes.split(","), options.clients.split(",")):
            runs: tuple[list[dict[str, float]], list[dict[str, float]]] = [], []
            for repetition in range(options.times):
                for which in (repetition % 2, 1 - repetition % 2):
                    runs[which].append(measure(targets[which], mode, clients, options.duration))
            print(f"{mode:8}{clients:>7}", summarize(*runs, "server_cpu_us_per_op"), summarize(*runs, "pairs_per_s"),
                  flush=True)


if __name__ == "__main__":
    main()
