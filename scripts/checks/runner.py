"""Runs checks side by side, and prints when each starts and ends."""

import concurrent.futures
import os
import shlex
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from checks.catalog import Check


class Outcome(NamedTuple):
    check: Check
    passed: bool
    seconds: float
    output: str  # It is empty if the check ran alone, and so printed directly.


def run_one(check: Check) -> Outcome:
    began = time.monotonic()
    done = subprocess.run(check.command, check=False, stdin=subprocess.DEVNULL, stderr=subprocess.STDOUT,
                          stdout=None if check.alone else subprocess.PIPE, text=True, errors="replace",
                          env=os.environ | ({} if check.alone else {"HOLDFAST_RESULTS": check.name}))
    return Outcome(check, done.returncode == 0, time.monotonic() - began, done.stdout or "")


def run_checks(checks: list[Check], choose: Callable[[list[Check]], Check | None], jobs: int) -> Iterator[Outcome]:
    """Calls `choose` with the checks that have not started, whenever one could. Ends when it returns None and the
    running checks have ended."""
    pending = list(checks)
    running: dict[concurrent.futures.Future[Outcome], Check] = {}
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        while True:
            has_room = len(running) < jobs and not any(check.alone for check in running.values())
            check = choose(pending) if pending and has_room else None
            if check is not None and not (check.alone and running):
                pending.remove(check)
                print(f"\n==== {shlex.join(check.command)}" if check.alone else f"{'started':<16}{check.name}",
                      flush=True)
                running[pool.submit(run_one, check)] = check
            elif running:
                ended = next(concurrent.futures.as_completed(running))
                del running[ended]
                outcome = ended.result()
                print("" if outcome.passed else outcome.output, describe(outcome), sep="", flush=True)
                yield outcome
            else:
                return


def describe(outcome: Outcome) -> str:
    return f"{'passed' if outcome.passed else 'FAILED'} {outcome.seconds:5.0f} s  {outcome.check.name}"
