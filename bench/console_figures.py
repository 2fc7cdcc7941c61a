#!/usr/bin/env python3
"""Measures the web console against a server that holds 100,000 locks.

usage: bench/console_figures.py HOLDFAST [--locks N] [--seconds N]

In Chromium, it times the first page of locks, a search by prefix, a search by owner, and how soon a change appears.
It then records the requests of ten consoles with different views, and of ten that search by owner, which examines every
lock. It replays each recording without a browser, and reports the server's share of a core above idle. Finally it
replays them beside a client that acquires locks in a loop, and reports that client's latency.

The script needs Node and Chromium. console/bench.mjs takes the measurements.
"""

import argparse
import os
import sys
import tempfile

E2E = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e")
sys.path[:0] = [E2E, os.path.join(E2E, "console")]

import browser  # type: ignore[import]  # noqa: E402
from lib import harness  # type: ignore[import]  # noqa: E402


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("holdfast")
    parser.add_argument("--locks", type=int, default=100_000)
    parser.add_argument("--seconds", type=int, default=15, help="the length of each recording")
    arguments = parser.parse_args()
    harness.BINARY = os.path.abspath(arguments.holdfast)
    with tempfile.TemporaryDirectory(prefix="holdfast-console-") as folder:
        # With identities, each request also pays for the check of its login.
        config = browser.write_identities(os.path.join(folder, "holdfast.toml"))
        server = harness.Server(os.path.join(folder, "data"), "--config", config, log=os.path.join(folder, "log"))
        try:
            return int(browser.run_program("bench.mjs", {
                "url": browser.url_of(server), "tokens": browser.TOKENS, "pid": server.process.pid,
                "ticksPerSecond": os.sysconf("SC_CLK_TCK"), "locks": arguments.locks, "seconds": arguments.seconds}))
        finally:
            server.kill()


if __name__ == "__main__":
    sys.exit(main())
