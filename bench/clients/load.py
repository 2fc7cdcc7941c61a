"""The Python load of bench/client_figures.py, which describes its arguments and output."""

import asyncio
import concurrent.futures
import functools
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager

import etcd3
import holdfast
import redis


def time_pairs(lock: Callable[[], AbstractContextManager[object]], count: int) -> Iterator[float]:
    for _ in range(count):
        start = time.perf_counter()
        with lock():
            pass
        yield time.perf_counter() - start


async def time_async_pairs(address: str, count: int) -> list[float]:
    times = []
    async with holdfast.AsyncClient(address) as client:
        for _ in range(count):
            start = time.perf_counter()
            async with client.lock("pairs", ttl=30):
                pass
            times.append(time.perf_counter() - start)
    return times


def time_hand_overs(address: str, count: int) -> Iterator[float]:
    holder, waiter = holdfast.Client(address), holdfast.Client(address)

    def wait() -> float:
        with waiter.lock("hand-over", ttl=30, wait=30):
            return time.perf_counter()

    with holder, waiter, concurrent.futures.ThreadPoolExecutor(1) as thread:
        for _ in range(count):
            with holder.lock("hand-over", ttl=30):
                acquired = thread.submit(wait)
                while holder.describe("hand-over").queue_length == 0:
                    pass
                start = time.perf_counter()
            yield acquired.result() - start


def measure(load: str, address: str, count: int) -> list[float]:
    host, port = address.split(":")
    if load == "holdfast":
        with holdfast.Client(address) as client:
            return list(time_pairs(lambda: client.lock("pairs", ttl=30), count))
    if load == "holdfast-async":
        return asyncio.run(time_async_pairs(address, count))
    if load == "holdfast-hand-over":
        return list(time_hand_overs(address, count))
    peer = {"etcd": etcd3.client, "redis": redis.Redis}[load](host, int(port))
    return list(time_pairs(functools.partial(peer.lock, "pairs", 30), count))


if __name__ == "__main__":
    print(*measure(sys.argv[1], sys.argv[2], int(sys.argv[3])), sep="\n")
