#!/usr/bin/env python3
"""Records the logs of one release again. See README.md."""

import argparse
import tempfile
from collections.abc import Callable
from pathlib import Path

import steps
from recorder import Recorder

RECORDINGS = Path(__file__).resolve().parent / "recordings"


def use_locks(server: Recorder) -> None:
    steps.hold_locks(server)
    steps.end_waits(server)


def delete_in_lock_delay(server: Recorder) -> None:
    use_locks(server)
    steps.delete_namespace_in_lock_delay(server)


def lease_quota(server: Recorder) -> None:
    steps.raise_level(server, 2)
    delete_in_lock_delay(server)
    steps.lease_quota(server)


def recover_and_rise_to_4(server: Recorder) -> None:
    """Only a snapshot of level 4 shows whether the recovery has touched the regions' state."""
    steps.hold_locks(server)
    steps.recover(server)
    steps.raise_level(server, 4)


def rise_to_5(server: Recorder) -> None:
    """Only a snapshot of level 5 shows whether an earlier renewal has given the agent's ID an owner."""
    steps.raise_level(server, 4)
    steps.lease_quota(server)
    steps.raise_level(server, 5)
    use_locks(server)
    steps.count_across_windows(server, "daily-5")
    steps.downgrade_pool(server, "bucket-5")


def use_plans(server: Recorder, level: int) -> None:
    steps.raise_level(server, level)
    steps.count_across_windows(server, f"daily-{level}")
    steps.downgrade_pool(server, f"bucket-{level}")
    steps.downgrade_plan(server, f"plans-{level}")
    steps.reserve_turn(server, f"turns-{level}")
    steps.let_run_expire(server, f"job-{level}")


def start_at_6(server: Recorder) -> None:
    use_plans(server, 6)
    use_locks(server)


def rise_to_6(server: Recorder) -> None:
    rise_to_5(server)
    use_plans(server, 6)


def rise_to_7(server: Recorder) -> None:
    """Only a snapshot of level 7 shows whether a pool has noted the turn that was reserved at level 6."""
    use_plans(server, 6)
    use_plans(server, 7)
    use_locks(server)


# A name consists of the release's commit and the level at which the log ends.
CASES: dict[str, Callable[[Recorder], None]] = {
    "e2f0b112-level-1": delete_in_lock_delay,
    "98848d7-level-2": lease_quota,
    "98848d7-level-4": recover_and_rise_to_4,
    "4203df46-level-5": rise_to_5,
    "4d96184d-level-6": start_at_6,
    "f121e129-level-1": use_locks,
    "f121e129-level-6": rise_to_6,
    "f121e129-level-7": rise_to_7,
    "f121e129-level-7-region": steps.end_domain_with_run,
}


def record(name: str, program: Path) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        server = Recorder(program, Path(scratch))
        try:
            server.start()
            CASES[name](server)
            server.add_fact("level", server.get("status")["feature_level"])
            server.save(RECORDINGS / name)
        finally:
            server.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="the program `holdfast` of the release that the cases name")
    parser.add_argument("cases", nargs="+", choices=CASES, metavar="case", help=", ".join(CASES))
    arguments = parser.parse_args()
    for name in arguments.cases:
        record(name, arguments.program.resolve())
        print(f"recorded {name}")


if __name__ == "__main__":
    main()
