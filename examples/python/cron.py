#!/usr/bin/env python3
"""Writes one report per period, however many machines run this program."""

import argparse
import os
import pathlib
import tempfile
import time

import holdfast


def publish(report: pathlib.Path, text: str) -> None:
    """Creates the whole file in one step. A link fails if the file exists, so a stale holder cannot replace it."""
    with tempfile.NamedTemporaryFile("w", dir=report.parent, prefix=".") as draft:
        draft.write(text)
        draft.flush()
        os.fsync(draft.fileno())
        os.link(draft.name, report)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=pathlib.Path, help="a directory that all machines share")
    parser.add_argument("--period", type=int, default=3600, help="the length of a period in seconds")
    parser.add_argument("--work", type=float, default=2, help="how many seconds the job takes")
    options = parser.parse_args()
    # Rounding to the nearest period lets a machine whose clock is slightly behind agree with the others.
    report = options.directory / f"report-{round(time.time() / options.period)}"

    # The other machines wait instead of giving up, so that one of them takes over if the holder crashes.
    with holdfast.Client() as client, client.lock("cron/report", wait=600, ttl=5) as lock:
        # The lock only keeps runs from overlapping. The report is the record that this period is done.
        if report.exists():
            print("already done")
            return
        print("running", flush=True)
        lock.lost.wait(options.work)  # This stands for the job.
        lock.check()
        publish(report, f"written with token {lock.token}\n")
        print("done")


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        raise SystemExit(130)
    except (holdfast.HoldfastError, OSError) as error:
        raise SystemExit(f"failed: {error}")
