#!/usr/bin/env python3
"""Measures how much of a leased pool is usable, as a percentage of what one ideal token bucket would admit.

usage: bench/quota_shares.py HOLDFAST [steady|move|heal|burst ...] [--simulate] [--times N] [--rate N] [--burst N]

Three regions have three agents each, which get 80, 15 and 5% of their region's requests. The round trip to the server
is 150 ms, and requests arrive at random (a Poisson process, with another seed in each run).

steady  The demand is 90% of the rate, and equal in all regions.
move    That demand is in one region, and moves to another. The first 15 s after the move are measured.
heal    One region is cut off for 20 s. The first 15 s after that are measured.
burst   After 20 s of quiet, 80% of the burst arrives at one agent within 2 s. Each run takes another agent.

A run starts a server and nine agents, and takes up to a minute. With --simulate, `holdfast quota simulate` replays the
same requests instead. The script needs only the standard library.
"""

import argparse
import asyncio
import collections
import contextlib
import dataclasses
import json
import os
import random
import re
import statistics
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from typing import NamedTuple

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))

from lib import harness  # type: ignore[import]  # noqa: E402
from lib.links import Links  # type: ignore[import]  # noqa: E402

REGIONS = ("a", "b", "c")
AGENT_PARTS = (0.8, 0.15, 0.05)
AGENTS = [region for region in REGIONS for _ in AGENT_PARTS]  # The region of each agent.
ROUND_TRIP_MS = 150
WARM_UP = 20  # Every scenario begins with this many seconds of demand at 90% of the rate.
ALLOW = (b"POST /v1/allow HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 14\r\n\r\n"
         b'{"pool":"api"}')


class Request(NamedTuple):
    at: float  # In seconds since the run began.
    agent: int


@dataclasses.dataclass(frozen=True)
class Scenario:
    load: Callable[[int, int], float]  # The mean number of requests in a second at an agent.
    measured: range                    # The seconds that count. The run ends with them.
    partition: range = range(0)        # The seconds in which the first region is cut off.


@dataclasses.dataclass(frozen=True)
class Run:
    rate: int
    burst: int
    scenario: Scenario
    requests: list[Request]

    def pool_options(self) -> list[str]:
        return ["--rate", f"{self.rate}/s", "--burst", str(self.burst), "--regions", ",".join(REGIONS)]

    def admitted_by_one_bucket(self) -> int:
        tokens, before, admitted = float(self.burst), 0.0, 0
        for at, _ in self.requests:
            tokens, before = min(self.burst, tokens + (at - before) * self.rate), at
            if tokens >= 1:
                tokens -= 1
                admitted += int(at) in self.scenario.measured
        return admitted


class Outcome(NamedTuple):
    admitted: float             # In the measured seconds.
    commands_per_second: float  # Written to the server's log, over the whole run.


def make_scenarios(rate: int, burst: int, seed: int) -> dict[str, Scenario]:
    def steady(_: int, agent: int) -> float:
        return 0.9 * rate / len(REGIONS) * AGENT_PARTS[agent % len(AGENT_PARTS)]

    def move(second: int, agent: int) -> float:
        return steady(second, agent) * len(REGIONS) if AGENTS[agent] == REGIONS[second >= WARM_UP] else 0

    def surge(second: int, agent: int) -> float:
        if second < WARM_UP:
            return steady(second, agent)
        return 0.8 * burst / 2 if second >= WARM_UP + 20 and agent == 4 * seed % len(AGENTS) else 0

    return {"steady": Scenario(steady, range(WARM_UP, WARM_UP + 40)),
            "move": Scenario(move, range(WARM_UP, WARM_UP + 15)),
            "heal": Scenario(steady, range(WARM_UP + 20, WARM_UP + 35), partition=range(WARM_UP, WARM_UP + 20)),
            "burst": Scenario(surge, range(WARM_UP + 20, WARM_UP + 22))}


def draw_requests(scenario: Scenario, seed: int) -> list[Request]:
    generator = random.Random(seed)
    requests = []
    for second in range(scenario.measured.stop):
        for agent in range(len(AGENTS)):
            at, load = 0.0, scenario.load(second, agent)
            while load > 0 and (at := at + generator.expovariate(load)) < 1:
                requests.append(Request(second + at, agent))
    return sorted(requests)


def simulate(run: Run, seed: int, folder: str) -> Outcome:
    counts = collections.Counter((int(at), agent) for at, agent in run.requests)
    demand, report = os.path.join(folder, "demand.csv"), os.path.join(folder, "report.json")
    seconds, cut = run.scenario.measured.stop, run.scenario.partition
    with open(demand, "w", encoding="utf-8") as file:
        file.write("second,region,agent,requests\n")
        file.writelines(f"{second},{region},{agent},{counts[second, agent]}\n"
                        for second in range(seconds) for agent, region in enumerate(AGENTS))
    answer = harness.run("quota", "simulate", demand, *run.pool_options(), "--round-trip", f"{ROUND_TRIP_MS}ms",
                         "--seed", str(seed), "--json", report,
                         *(["--partition", f"{REGIONS[0]}={cut.start}-{cut.stop}"] if cut else []))
    if answer.code != 0:
        sys.exit(f"the simulation has failed: {answer}")
    with open(report, encoding="utf-8") as file:
        result = json.load(file)
    admitted = sum(region["admitted_rate_milli"] for second in run.scenario.measured
                   for region in result["points"][second]["regions"])
    return Outcome(admitted / 1000, result["commands"] / seconds)


class Caller:
    """Asks one agent, over as many connections as it takes for no request to wait behind another."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.idle: list[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = []

    async def is_admitted(self) -> bool:
        reader, writer = self.idle.pop() if self.idle else await asyncio.open_connection("127.0.0.1", self.port)
        try:
            writer.write(ALLOW)
            head = await reader.readuntil(b"\r\n\r\n")
        except (asyncio.IncompleteReadError, ConnectionError):  # The agent has closed an idle connection.
            writer.close()
            return await self.is_admitted()
        await reader.readexactly(int(re.findall(rb"(?i)content-length: *(\d+)", head)[0]))
        self.idle.append((reader, writer))
        return head.startswith(b"HTTP/1.1 200")

    def close(self) -> None:
        for _, writer in self.idle:
            writer.close()


async def send_requests(run: Run, ports: list[int], set_cut: Callable[[bool], None]) -> int:
    """Returns how many of the measured requests were admitted."""
    loop = asyncio.get_running_loop()
    begin = loop.time()
    if cut := run.scenario.partition:
        loop.call_at(begin + cut.start, set_cut, True)
        loop.call_at(begin + cut.stop, set_cut, False)
    callers = [Caller(port) for port in ports]
    answers = []
    for at, agent in run.requests:
        await asyncio.sleep(begin + at - loop.time())
        answers.append(asyncio.create_task(callers[agent].is_admitted()))
    admitted = await asyncio.gather(*answers)
    for caller in callers:
        caller.close()
    return sum(yes for yes, (at, _) in zip(admitted, run.requests) if int(at) in run.scenario.measured)


def count_commands(address: str) -> float:
    with urllib.request.urlopen(f"http://{address}/metrics") as response:
        return float(re.findall(r"(?m)^holdfast_batch_commands_sum (\S+)", response.read().decode())[0])


def run_processes(run: Run, agent_binary: str, folder: str) -> Outcome:
    with contextlib.ExitStack() as stack:
        http = f"127.0.0.1:{harness.free_port()}"
        server = harness.Server(os.path.join(folder, "data"), "--http", http, log=os.path.join(folder, "server.log"))
        stack.callback(server.kill)
        server.json("quota", "create", "api", *run.pool_options())
        links = stack.enter_context(contextlib.closing(Links()))
        ways = {region: links.add(server.address) for region in REGIONS}
        for way in ways.values():
            links.slow(way.links[None], ROUND_TRIP_MS / 2000)

        def set_cut(cut: bool) -> None:
            link = ways[REGIONS[0]].links[None]
            if cut:
                links.deafen(link, "in", "out")
            else:
                links.heal(link)
                links.slow(link, ROUND_TRIP_MS / 2000)

        ports = []
        for number, region in enumerate(AGENTS):
            ports.append(harness.free_port())
            agent = harness.Daemon(os.path.join(folder, f"agent{number}.log"))
            agent.launch([agent_binary, "agent", "--http", f"127.0.0.1:{ports[-1]}", "--region", region, "--pools",
                          "api", "--endpoints", ways[region].address], "agent is ready")
            stack.callback(agent.kill)
        commands, began = count_commands(http), time.monotonic()
        admitted = asyncio.run(send_requests(run, ports, set_cut))
        commands_per_second = (count_commands(http) - commands) / (time.monotonic() - began)
    return Outcome(admitted, commands_per_second)


def main() -> None:
    names = list(make_scenarios(1, 1, 0))
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("holdfast")
    parser.add_argument("scenarios", nargs="*", help=", ".join(names) + " (all)")
    parser.add_argument("--simulate", action="store_true")
    parser.add_argument("--times", type=int, default=3)
    parser.add_argument("--rate", type=int, default=200)
    parser.add_argument("--burst", type=int, default=400)
    parser.add_argument("--agents", metavar="HOLDFAST", help="another program for the agents, such as an older release")
    options = parser.parse_args()
    if unknown := set(options.scenarios) - set(names):
        parser.error(f"no such scenario: {', '.join(sorted(unknown))}")
    harness.BINARY = os.path.abspath(options.holdfast)
    for name in options.scenarios or names:
        percents, commands = [], []
        for seed in range(1, options.times + 1):
            scenario = make_scenarios(options.rate, options.burst, seed)[name]
            run = Run(options.rate, options.burst, scenario, draw_requests(scenario, seed))
            with tempfile.TemporaryDirectory() as folder:
                outcome = (simulate(run, seed, folder) if options.simulate else
                           run_processes(run, options.agents or harness.BINARY, folder))
            percents.append(round(100 * outcome.admitted / run.admitted_by_one_bucket(), 1))
            commands.append(outcome.commands_per_second)
        print(json.dumps({"scenario": name, "mean_percent": round(statistics.mean(percents), 1), "percents": percents,
                          "commands_per_s": round(statistics.mean(commands), 1)}), flush=True)


if __name__ == "__main__":
    main()
