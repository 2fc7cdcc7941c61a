#!/usr/bin/env python3
"""Measures workers that wait in turn for a token bucket of 10 a second, through the Python library.

equal   Twenty workers take one token each, again and again.
mixed   One of the twenty takes the whole burst of 5 each time.

The script exits with 1 if the workers use less than 97% of the limit, if the times at which their calls return exceed
the bound, or if a worker is starved. docs/reference/benchmarks.md explains the figures.
"""

import argparse
import contextlib
import os
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from client_figures import ROOT, start_holdfast

# The import above has put this on the path.
from lib import harness  # type: ignore[import]

sys.path.insert(0, os.path.join(ROOT, "clients", "python", "src"))

import holdfast  # type: ignore[import]  # noqa: E402

RATE = 10
WORKERS = 20
TARGET = 0.97
# A call returns after its turn by the delay of the response and of the thread, which moves it closer to the next ones.
LATENESS_MAX = 0.05


class Turn(NamedTuple):
    time: float
    cost: int
    waited: float


def work(address: str, pool: str, cost: int, end: float) -> list[Turn]:
    turns = []
    with holdfast.Client(address) as client:
        while time.monotonic() < end:
            decision = client.allow(pool, cost=cost, wait=60)
            assert decision.allowed, decision
            turns.append(Turn(time.monotonic(), cost, decision.waited))
    return turns


def largest_excess(turns: list[Turn], burst: int) -> float:
    """Returns by how many tokens the fullest interval exceeds the rate times its length plus the burst."""
    level = highest = 0.0
    for previous, turn in zip(turns[:1] + turns, turns):
        level = max(level - (turn.time - previous.time) * RATE, 0) + turn.cost
        highest = max(highest, level)
    return highest - burst


def measure(address: str, pool: str, costs: list[int], seconds: float) -> bool:
    """Prints the figures of one part, and returns whether they meet the targets."""
    burst = max(costs)
    answer = harness.run("quota", "create", pool, "--mode", "central", "--rate", f"{RATE}/s", "--burst", str(burst),
                         "--endpoints", address)
    assert answer.code == 0, answer
    end = time.monotonic() + seconds
    with ThreadPoolExecutor(len(costs)) as threads:
        by_worker = list(threads.map(lambda cost: work(address, pool, cost, end), costs))
    turns = sorted(turn for own in by_worker for turn in own)
    spent, offered = sum(turn.cost for turn in turns if turn.time <= end), RATE * seconds + burst
    excess, counts = largest_excess(turns, burst), [len(own) for own in by_worker]
    print(f"{pool}: used {spent} of {offered:g} tokens ({spent / offered:.1%}); the fullest interval exceeds the bound "
          f"by {excess:.2f} tokens ({excess / RATE * 1000:.0f} ms); each worker has {min(counts)} to {max(counts)} "
          f"turns; the one with cost {costs[0]} has {counts[0]}; the longest wait is "
          f"{max(turn.waited for turn in turns):.2f} s")
    # In the order of arrival, nobody waits for more than one turn of each worker.
    is_fair = max(turn.waited for turn in turns) <= sum(costs) / RATE + LATENESS_MAX
    return spent / offered >= TARGET and excess <= LATENESS_MAX * RATE and is_fair


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("holdfast", help="the program")
    parser.add_argument("--seconds", type=float, default=30, help="the duration of each part")
    options = parser.parse_args()
    harness.BINARY = os.path.abspath(options.holdfast)
    parts = {"equal": [1] * WORKERS, "mixed": [5] + [1] * (WORKERS - 1)}
    with contextlib.ExitStack() as stack:
        address = start_holdfast(stack, stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-waiting-")))
        passed = [measure(address, pool, costs, options.seconds) for pool, costs in parts.items()]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
