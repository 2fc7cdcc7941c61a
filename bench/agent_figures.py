#!/usr/bin/env python3
"""Measures how many log entries agents save, and how much latency they add to a lock.

usage: bench/agent_figures.py HOLDFAST [crowd|latency ...] [--connections N] [--times N] [--json FILE]

crowd    Each connection opens a session, locks, works and leaves; every second one does not close its session.
         One `holdfast lock` process runs per fifty connections. The load goes to a server directly, and then
         through 20 agents.
latency  The p50 of one client's acquire over gRPC and over RESP, directly and through an agent, in alternating
         runs, and the difference within each pair of runs.

The script needs only the standard library.
"""

import argparse
import asyncio
import contextlib
import json
import os
import random
import re
import statistics
import sys
import tempfile
import time
import urllib.request
from collections import Counter
from collections.abc import Awaitable, Callable
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))

from lib import agents, harness  # type: ignore[import]  # noqa: E402
from lib.resp import Resp  # type: ignore[import]  # noqa: E402

Figures = dict[str, Any]
Streams = tuple[asyncio.StreamReader, asyncio.StreamWriter]
AGENTS = 20
ARRIVE_FOR = 24.0  # seconds
WORK_AT_MOST = 5.0
TTL = 6.0
SESSION_COMMANDS = ("open_session", "keep_alive", "close_session", "renew")


class Fixture:
    """A server with all of its fronts, and agents in front of it."""

    def __init__(self, stack: contextlib.ExitStack, count: int) -> None:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-agents-"))
        self.resp, self.http = (f"127.0.0.1:{harness.free_port()}" for _ in range(2))
        self.server = harness.Server(os.path.join(folder, "data"), "--resp", self.resp, "--http", self.http,
                                     "--set", "segment_bytes=32MiB", log=os.path.join(folder, "server.log"))
        stack.callback(self.server.kill)
        self.agents = []
        for number in range(count):
            self.agents.append(agents.Agent(os.path.join(folder, f"{number}.sock"), self.server.address))
            stack.callback(self.agents[-1].kill)

    def commands(self) -> Counter[str]:
        with urllib.request.urlopen(f"http://{self.http}/metrics") as response:
            text = response.read().decode()
        totals: Counter[str] = Counter()
        for name, count in re.findall(r'^holdfast_requests_total\{.*verb="(\w+)".*\} (\d+)$', text, re.M):
            totals[name] += int(count)
        return Counter({name: totals[name] for name in ("acquire", "release", "cancel", *SESSION_COMMANDS)})


async def call(streams: Streams, *words: object) -> dict[str, str]:
    reader, writer = streams
    writer.write(" ".join(map(str, words)).encode() + b"\r\n")
    head = await reader.readline()
    if not head.startswith(b"*"):
        raise AssertionError(f"{words}: {head!r}")
    items = []
    for _ in range(int(head[1:])):
        line = await reader.readline()
        items.append((await reader.readline() if line.startswith(b"$") else line[1:]).decode().strip())
    return dict(zip(items[::2], items[1::2]))


async def run_client(connect: Callable[[], Awaitable[Streams]], number: int, work: float) -> bool:
    """Runs one client. Returns whether it held its lock from the grant to the end of its work."""
    streams = await connect()
    session = (await call(streams, "HOLDFAST.SESSION.OPEN", "TTL", int(TTL * 1000)))["session_id"]
    token = (await call(streams, "HOLDFAST.ACQUIRE", f"job/{number}", "SESSION", session))["fencing_token"]
    held = True
    while work > TTL / 3:
        await asyncio.sleep(TTL / 3)
        work -= TTL / 3
        held &= (await call(streams, "HOLDFAST.SESSION.KEEPALIVE", session))["outcome"] == "KEPT"
    await asyncio.sleep(work)
    held &= (await call(streams, "HOLDFAST.CHECK", f"job/{number}", token))["verdict"] == "CURRENT"
    if number % 2:
        await call(streams, "HOLDFAST.SESSION.CLOSE", session)
    streams[1].close()
    return held


async def script(endpoint: str, number: int, work: float) -> bool:
    process = await asyncio.create_subprocess_exec(
        harness.BINARY, "lock", f"script/{number}", "--ttl", f"{TTL}s", "--endpoints", endpoint, "--", "sleep",
        str(work), stderr=asyncio.subprocess.DEVNULL)
    return await process.wait() == 0


async def run_clients(fixture: Fixture, connections: int) -> int:
    """Starts the clients at a steady rate. Returns how many of them lost their locks."""
    def connector(number: int) -> Callable[[], Awaitable[Streams]]:
        if fixture.agents:
            return lambda: asyncio.open_unix_connection(fixture.agents[number // 2 % AGENTS].path)
        return lambda: asyncio.open_connection("127.0.0.1", int(fixture.resp.split(":")[1]))

    rng = random.Random(1)
    begun = time.monotonic()
    tasks = []
    for number in range(connections):
        await asyncio.sleep(begun + ARRIVE_FOR * number / connections - time.monotonic())
        tasks.append(asyncio.create_task(run_client(connector(number), number, rng.uniform(0, WORK_AT_MOST))))
        if number % 50 == 0:
            endpoint = fixture.agents[number // 50 % AGENTS].address if fixture.agents else fixture.server.address
            tasks.append(asyncio.create_task(script(endpoint, number, rng.uniform(0, WORK_AT_MOST))))
    return (await asyncio.gather(*tasks)).count(False)


def measure_crowd(count: int, connections: int) -> Figures:
    with contextlib.ExitStack() as stack:
        fixture = Fixture(stack, count)
        first = fixture.server.json("status")["index"]
        begun = time.monotonic()
        lost = asyncio.run(run_clients(fixture, connections))
        took = time.monotonic() - begun
        status = fixture.server.json("status")
        commands = fixture.commands()
    return {"seconds": round(took, 1), "locks_lost": lost, "locks_left_behind": status["holds"],
            "entries": status["index"] - first, "commands": sum(commands.values()),
            "commands_of_sessions": sum(commands[name] for name in SESSION_COMMANDS), "by_verb": dict(commands)}


def crowd(options: argparse.Namespace) -> Figures:
    direct, behind = measure_crowd(0, options.connections), measure_crowd(AGENTS, options.connections)
    return {"direct": direct, "behind_agents": behind,
            "times_fewer": {name: round(direct[name] / behind[name], 1)
                            for name in ("commands_of_sessions", "commands", "entries")}}


def over_grpc(endpoint: str) -> float:
    report = harness.run(
        "bench", "locks", "--endpoints", endpoint, "--concurrency", "1", "--mode", "unary", "--warm-up", "200ms",
        "--duration", "1s", "--quiet", "-o", "json").json
    if report["errors"] or report["refusals"]:
        raise AssertionError(f"the load has failed: {report}")
    return float(report["acquire"]["p50_ms"])


def over_resp(connection: Any) -> float:
    times = []
    with contextlib.closing(connection):
        for _ in range(1500):
            begun = time.perf_counter()
            lease = connection.outcome("HOLDFAST.ACQUIRE", "one")["lease_id"]
            times.append(time.perf_counter() - begun)
            connection.call("HOLDFAST.RELEASE", "one", lease)
    return statistics.median(times) * 1000


def latency(options: argparse.Namespace) -> Figures:
    with contextlib.ExitStack() as stack:
        fixture = Fixture(stack, 1)
        agent = fixture.agents[0]
        fronts: dict[str, list[Callable[[], float]]] = {
            "grpc": [lambda: over_grpc(fixture.server.address), lambda: over_grpc(agent.address)],
            "resp": [lambda: over_resp(Resp(fixture.resp)), lambda: over_resp(Resp(agent.address))]}
        figures: Figures = {}
        for front, sides in fronts.items():
            pairs = []
            for turn in range(options.times):
                taken = {side: sides[side]() for side in ((0, 1) if turn % 2 else (1, 0))}
                pairs.append((taken[0], taken[1], taken[1] - taken[0]))
            figures[front] = {name: round(statistics.median(values), 3)
                              for name, values in zip(("direct_ms", "through_agent_ms", "more_ms"), zip(*pairs))}
    return figures


def main() -> None:
    parts = {"crowd": crowd, "latency": latency}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("holdfast")
    parser.add_argument("parts", nargs="*", metavar="crowd|latency")
    parser.add_argument("--connections", type=int, default=10_000)
    parser.add_argument("--times", type=int, default=10)
    parser.add_argument("--json")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(parts):
        parser.error(f"there is no part {unknown.pop()}")
    harness.BINARY = os.path.abspath(options.holdfast)
    text = json.dumps({name: parts[name](options) for name in options.parts or parts}, indent=2)
    print(text)
    if options.json:
        with open(options.json, "w", encoding="utf-8") as file:
            file.write(text + "\n")


if __name__ == "__main__":
    main()
