#!/usr/bin/env python3
"""Runs a job once per period, however many machines run this program."""

import argparse

import holdfast


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--period", type=int, default=3600, help="the length of a period in seconds")
    parser.add_argument("--work", type=float, default=2, help="how many seconds the job takes")
    options = parser.parse_args()

    def write_report(lock: holdfast.Lock, period: str) -> None:
        print("running for", period, flush=True)
        lock.lost.wait(options.work)  # This stands for the job, which must stop if its lock is lost.

    # The other machines wait, so that one of them takes over if this run fails or its machine dies.
    with holdfast.Client() as client:
        run = client.run_once("cron/report", write_report, per=options.period, ttl=5)
    print("done" if run.ran else "already done")


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        raise SystemExit(130)
    except holdfast.HoldfastError as error:
        raise SystemExit(f"failed: {error}")
