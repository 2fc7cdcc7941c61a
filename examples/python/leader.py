#!/usr/bin/env python3
"""Runs on several machines, of which one at a time is the leader."""

import argparse
import signal

import holdfast


def serve(term: holdfast.Leadership) -> None:
    print("leading with token", term.token, flush=True)
    while not term.lost.wait(1):
        print("working", flush=True)  # Each step must take less than the stop time.
    print("stopped leading", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("address", help="what the others see while this process is the leader")
    address = parser.parse_args().address

    stop = holdfast.Cancellation()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.cancel())
    with holdfast.Client() as client:
        client.lead("scheduler", serve, value=address, ttl=5, stop_time=1, cancel=stop)


if __name__ == "__main__":
    try:
        main()
    except holdfast.HoldfastError as error:
        raise SystemExit(f"failed: {error}")
