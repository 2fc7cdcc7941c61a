#!/usr/bin/env python3
"""Measures what plans and usage cost a single server.

keys     The resident memory of a key without a plan, in its first window and in the next one.
month    The same in a monthly pool, before the key has a closed period.
plans    The time and the memory for 1,000,000 plans, and the latency of locks while their usage is exported.

Memory includes the second copy of the state that a single server keeps.
"""

import argparse
import contextlib
import http.client
import json
import multiprocessing
import os
import tempfile
import time
from collections.abc import Iterator
from typing import Any

from figures import LEASE, Connection, Server, quantile

KEYS = 500_000
PLANS = 1_000_000
BATCH = 500
WINDOW_SECONDS = 90
Json = dict[str, Any]


@contextlib.contextmanager
def running(binary: str, folder: str) -> Iterator[Server]:
    with tempfile.TemporaryDirectory(dir=folder) as place:
        server = Server(binary, place)
        try:
            yield server
        finally:
            server.stop()


def post(connection: http.client.HTTPConnection, route: str, **body: Any) -> bytes:
    connection.request("POST", "/v1/quota/" + route, json.dumps(body), {"Content-Type": "application/json"})
    response = connection.getresponse()
    text = response.read()
    if response.status != 200:
        raise SystemExit(f"{route}: {text!r}")
    return text


def batches(count: int) -> Iterator[list[str]]:
    """The keys are as long as a UUID, and are not in the order of their hashes."""
    for first in range(0, count, BATCH):
        yield [f"customer-{number:027}" for number in range(first, first + BATCH)]


def use_keys(connection: http.client.HTTPConnection) -> None:
    for batch in batches(KEYS):
        post(connection, "take", prices=[{"pool": "p", "key": key, "group": group} for group, key in enumerate(batch)])


def month(binary: str, folder: str) -> Json:
    with running(binary, folder) as server:
        empty = server.settled_mb()
        connection = http.client.HTTPConnection(server.http)
        post(connection, "central/set", pool="p", spec={"tokens": 1000, "per_key": True, "window": "CALENDAR_MONTH"})
        use_keys(connection)
        return {"bytes_per_key": round((server.settled_mb() - empty) * 1e6 / KEYS)}


def keys(binary: str, folder: str) -> Json:
    with running(binary, folder) as server:
        empty = server.settled_mb()
        begin = int(time.time())
        connection = http.client.HTTPConnection(server.http)
        post(connection, "central/set", pool="p", spec={
            "tokens": 1_000_000, "per_key": True, "window": "FIXED", "period_seconds": WINDOW_SECONDS,
            "window_offset_seconds": begin % WINDOW_SECONDS})
        figures = {}
        for number, name in enumerate(("first_window_bytes_per_key", "next_window_bytes_per_key")):
            time.sleep(max(0, begin + number * WINDOW_SECONDS - time.time()))
            connection.close()  # The server may have closed it while it was idle.
            use_keys(connection)
            figures[name] = round((server.settled_mb() - empty) * 1e6 / KEYS)
            if time.time() > begin + (number + 1) * WINDOW_SECONDS:
                raise SystemExit("the window ended before the measurement; the machine is too busy")
        return figures


def export(address: str) -> None:
    connection = http.client.HTTPConnection(address)
    count, token = 0, None
    while token != "":
        page = json.loads(post(connection, "central/usage", pool="p", page_size=1000, page_token=token or ""))
        count, token = count + len(page["keys"]), page.get("next_page_token", "")
    if count != PLANS:
        raise SystemExit(f"the export has {count} keys")


def lock_latency(connection: Connection, beside: multiprocessing.Process) -> Json:
    """Acquires locks one after another for as long as the process runs."""
    times: list[float] = []
    begin = time.perf_counter()
    beside.start()
    while beside.is_alive():
        sent = time.perf_counter()
        connection.all_of(LEASE, [connection.acquire(b"lock/%d/%d" % (beside.pid or 0, len(times)), 5000)])
        times.append(1000 * (time.perf_counter() - sent))
    if beside.exitcode != 0:
        raise SystemExit(1)
    return {"seconds": round(time.perf_counter() - begin, 1),
            **{name: round(quantile(times, share), 2)
               for name, share in (("lock_p50_ms", 0.5), ("lock_p99_ms", 0.99), ("lock_max_ms", 1))}}


def plans(binary: str, folder: str) -> Json:
    with running(binary, folder) as server:
        empty = server.settled_mb()
        connection = http.client.HTTPConnection(server.http)
        post(connection, "central/set", pool="p", spec={"tokens": 1000, "per_key": True, "window": "CALENDAR_MONTH"})
        begin = time.perf_counter()
        for batch in batches(PLANS):
            post(connection, "central/set-plans", pool="p",
                 changes=[{"key": key, "plan": {"tokens": 5000, "start_day": 31}} for key in batch])
        seconds, megabytes = time.perf_counter() - begin, server.settled_mb() - empty
        locks = Connection(server)  # Both parts share it, because a second one would repeat its request numbers.
        return {"set_seconds": round(seconds, 1),
                "bytes_per_plan": round(megabytes * 1e6 / PLANS),
                "idle": lock_latency(locks, multiprocessing.Process(target=time.sleep, args=(10,))),
                "export": lock_latency(locks, multiprocessing.Process(target=export, args=(server.http,)))}


def main() -> None:
    parts = {"keys": keys, "month": month, "plans": plans}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("holdfast")
    parser.add_argument("--only", choices=parts)
    parser.add_argument("--work-dir", default=".", help="a directory on a disk")
    options = parser.parse_args()
    for name in [options.only] if options.only else parts:
        print(name, json.dumps(parts[name](os.path.abspath(options.holdfast), options.work_dir)), flush=True)


if __name__ == "__main__":
    main()
