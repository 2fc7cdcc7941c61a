"""The Python load of bench/client_figures.py, which describes its arguments and output."""

import asyncio
import concurrent.futures
import functools
import json
import resource
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractAsyncContextManager, AbstractContextManager

import etcd3
import holdfast
import redis
from redis import asyncio as async_redis

# This is well below the default limit for the queue of one lock.
WAITERS_PER_LOCK = 100


def time_pairs(lock: Callable[[], AbstractContextManager[object]], count: int) -> Iterator[float]:
    for _ in range(count):
        start = time.perf_counter()
        with lock():
            pass
        yield time.perf_counter() - start


async def time_async_pairs(client: AbstractAsyncContextManager[object],
                           lock: Callable[[], AbstractAsyncContextManager[object]], count: int) -> list[float]:
    times = []
    async with client:
        for _ in range(count):
            start = time.perf_counter()
            async with lock():
                pass
            times.append(time.perf_counter() - start)
    return times


async def measure_async(load: str, address: str, count: int) -> list[float]:
    if load == "holdfast-async":
        client = holdfast.AsyncClient(address)
        return await time_async_pairs(client, lambda: client.lock("pairs", ttl=30), count)
    peer = async_redis.from_url(f"redis://{address}")
    return await time_async_pairs(peer, functools.partial(peer.lock, "pairs", timeout=30), count)


async def measure_waiters(address: str, count: int) -> dict[str, float]:
    """Releases some locks once the server has `count` waiters for them, and lets each waiter have its turn."""
    # Each waiter has a connection, and a second one while it repeats its request.
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    names = [f"waiters/{number // WAITERS_PER_LOCK}" for number in range(count)]
    threads, start = 0, time.perf_counter()

    async def wait(name: str) -> None:
        nonlocal threads
        async with client.lock(name, ttl=30, wait=600):
            threads = max(threads, threading.active_count())

    async with holdfast.AsyncClient(address) as client:
        locks = [await client.lock(name, ttl=30) for name in dict.fromkeys(names)]
        waiters = asyncio.gather(*map(wait, names))
        while not waiters.done():
            threads = max(threads, threading.active_count())
            states = await asyncio.gather(*[client.describe(lock.name) for lock in locks])
            if sum(state.queue_length for state in states) == count:
                break
        await asyncio.gather(*[lock.release() for lock in locks])
        await waiters
    return {"threads": threads, "megabytes": round(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024, 1),
            "seconds": round(time.perf_counter() - start, 2)}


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
    if load in ("holdfast", "echo"):
        with holdfast.Client(address) as client:
            return list(time_pairs(lambda: client.lock("pairs", ttl=30), count))
    if load in ("holdfast-async", "redis-async"):
        return asyncio.run(measure_async(load, address, count))
    if load == "holdfast-hand-over":
        return list(time_hand_overs(address, count))
    peer = {"etcd": etcd3.client, "redis": redis.Redis}[load](host, int(port))
    return list(time_pairs(functools.partial(peer.lock, "pairs", 30), count))


if __name__ == "__main__":
    if sys.argv[1] == "holdfast-waiters":
        print(json.dumps(asyncio.run(measure_waiters(sys.argv[2], int(sys.argv[3])))))
    else:
        print(*measure(sys.argv[1], sys.argv[2], int(sys.argv[3])), sep="\n")
