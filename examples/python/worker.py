#!/usr/bin/python3
"""Takes a lock, and writes to a store that checks fencing tokens for as long as it holds the lock.

It prints one line per step. SIGTERM and Ctrl-C make it leave the queue, or give the lock back. After it has
lost the lock it writes once more on purpose, as a process would that was paused just before a write: the
store must refuse.
"""

import argparse
import itertools
import os
import re
import signal
import sys
import threading

sys.path.insert(0, os.environ.get("HOLDFAST_GENERATED") or
                os.path.join(os.path.dirname(os.path.abspath(__file__)), "generated"))

try:
    import grpc
    from lease import RETRIED, Lease, LeaseLost, NotAcquired, Stopped, acquire, boot_time, connect
except ModuleNotFoundError as missing:
    print(f"worker.py: {missing} in {sys.executable}: see the first steps in README.md", file=sys.stderr)
    sys.exit(69)
from store import FencedStore, OldToken


def say(*words: object) -> None:
    print(*words, flush=True)


def pause(seconds: float, lease: Lease, stopping: threading.Event) -> None:
    """Ends early when the lease is lost or a signal has come."""
    end = boot_time() + seconds
    while (left := end - boot_time()) > 0 and not stopping.is_set() and not lease.lost.wait(min(left, 0.1)):
        pass


def work(lease: Lease, store: FencedStore, options: argparse.Namespace, stopping: threading.Event) -> None:
    for number in itertools.count(1):
        pause(options.interval, lease, stopping)
        if stopping.is_set():
            return
        lease.ensure_held()
        store.write(lease.token, f"{options.owner} {number}")
        say("WROTE", lease.token, number)
        if number == options.writes:
            return


def give_back(lease: Lease) -> None:
    try:
        say("RELEASED" if lease.release() else "ENDED BEFORE", lease.token)
    except grpc.RpcError:
        say("NOT RELEASED", lease.token)  # nobody renews it any more: it ends by itself


def run(options: argparse.Namespace, stopping: threading.Event) -> int:
    store = FencedStore(options.store)
    with connect(options.endpoint) as channel:
        lease = acquire(channel, options.resource, namespace=options.namespace, owner=options.owner,
                        ttl=options.ttl, wait=options.wait, stopping=stopping)
        say("GRANTED", lease.token)
        try:
            work(lease, store, options, stopping)
        except (LeaseLost, OldToken):
            say("LOST", lease.token, f"{boot_time():.3f}")
            try:
                store.write(lease.token, f"{options.owner} late")
                say("LATE WRITE TOOK EFFECT")  # nobody has written under a newer token yet
            except OldToken as error:
                say("LATE WRITE REFUSED:", error)
            return 76
        except OSError:
            give_back(lease)
            raise
        give_back(lease)
        return 0


def seconds(text: str) -> float:
    if not 0 <= float(text) <= 86400:  # also refuses NaN
        raise ValueError(text)
    return float(text)


def host_and_port(text: str) -> str:
    if not re.fullmatch(r"[^/]+:\d{1,5}", text):
        raise ValueError(text)
    return text


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> None:
        self.exit(64, f"{self.prog}: {message}; see --help\n")


def parse() -> argparse.Namespace:
    parser = Parser(description=__doc__)
    parser.add_argument("resource")
    parser.add_argument("store", help="directory of the store")
    parser.add_argument("--endpoint", type=host_and_port, metavar="HOST:PORT",
                        default=os.environ.get("HOLDFAST_ENDPOINTS", "127.0.0.1:7420").split(",")[0])
    parser.add_argument("--namespace", default="default")
    parser.add_argument("--owner", default=f"python {os.getpid()}")
    parser.add_argument("--ttl", type=seconds, default=30.0)
    parser.add_argument("--wait", type=seconds, default=0.0, help="seconds to wait in the queue")
    parser.add_argument("--interval", type=seconds, default=0.5, help="seconds between two writes")
    parser.add_argument("--writes", type=int, default=0, help="stop after this many writes (default: never)")
    return parser.parse_args()


def main() -> int:
    options = parse()
    stopping = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stopping.set())
    try:
        return run(options, stopping)
    except Stopped:
        say("WITHDRAWN")
        return 75
    except (NotAcquired, LeaseLost) as error:
        say(f"REFUSED {error}: retry later, or queue for it with --wait")
        return 75
    except grpc.RpcError as error:
        if error.code() in RETRIED:
            say(f"NO RESPONSE from {options.endpoint}: is `holdfast server` running there?")
            return 69
        absent = error.code() is grpc.StatusCode.NOT_FOUND
        say(f"REFUSED {error.details()}:", "create it with `holdfast namespace create`" if absent else
            "see docs/reference/semantics.md for the allowed values")
        return 64
    except OSError as error:
        say(f"STORE FAILED {error}: the store needs a writable directory")
        return 69
    except UnicodeError as error:
        say(f"REFUSED {error}: names must be UTF-8")
        return 64


if __name__ == "__main__":
    sys.exit(main())
