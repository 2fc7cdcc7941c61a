"""Lists the checks that there are, with their commands."""

import json
import os
import re
import subprocess
from typing import Any, NamedTuple

TURNS = 6  # The rotation comes back to each check after this many landings.


class Check(NamedTuple):
    name: str
    command: tuple[str, ...]
    seconds: float = 0  # How long it usually takes on two cores.
    alone: bool = True  # It needs the whole machine.
    labels: frozenset[str] = frozenset()
    files: frozenset[str] = frozenset()  # The files of the checkout that its command names.
    turn: int | None = None  # Its place in the rotation. Without one, its name decides.


# These take part in CI's rotation beside the slow tier. Their times include their builds.
OTHER_SLOW_CHECKS = (
    Check("fuzz", ("./dev", "fuzz", "10"), 430, turn=0),
    Check("asan.heavy", ("./dev", "asan", "sanitized", "--label-regex", "heavy"), 330, turn=1),
    Check("asan.model", ("./dev", "asan", "sanitized", "--label-regex", "model"), 190, turn=1),
    Check("asan.slow", ("./dev", "asan", "sanitized", "--label-regex", "slow"), 210, turn=2),
    Check("tsan.short", ("./dev", "tsan", "tsan_in_ci"), 200, turn=2),
    *(Check(f"tidy.{turn}", ("./dev", "tidy", "--part", str(turn), str(TURNS - 1)), 200, turn=turn)
      for turn in range(1, TURNS)),
)

# The parts of `./dev check`, in their order. The part "slow" has a check for each test, so that it can be resumed.
PARTS: dict[str, tuple[str, ...]] = {
    "fast": ("./dev", "test"),
    "lint": ("./dev", "lint"),
    "explore": ("./dev", "explore"),
    "slow": (),
    "models": ("./dev", "models"),
    "asan": ("./dev", "asan"),
    "tsan": ("./dev", "tsan"),
    "fuzz": ("./dev", "fuzz"),
    "release": ("./dev", "release", "--test"),
}


def checks_of(tests: list[dict[str, Any]]) -> list[Check]:
    """Converts the tests of `ctest --show-only=json-v1`. All cases of a GoogleTest program become one check."""
    checks: dict[str, Check] = {}
    for test in tests:
        properties = {each["name"]: each["value"] for each in test["properties"]}
        is_case = any(word.startswith("--gtest_filter=") for word in test["command"])
        name = test["name"].split(".")[0] if is_case else test["name"]
        pattern = "^" + re.escape(name) + (r"\." if is_case else "$")
        earlier = checks[name].seconds if name in checks else 1
        checks[name] = Check(
            name, ("scripts/run_tests.sh", "dev", "--tests-regex", pattern),
            seconds=earlier + properties.get("COST", 0),
            alone=properties.get("RUN_SERIAL", False) or properties.get("PROCESSORS", 1) > 1,
            labels=frozenset(properties["LABELS"]),
            files=frozenset(word for word in test["command"] if not os.path.isabs(word) and os.path.isfile(word)))
    return list(checks.values())


def slow_tests() -> list[Check]:
    """Builds the slow tier, because only a built GoogleTest program can list its cases."""
    subprocess.run(["./dev", "test", "--show-only", "--quiet"], check=True)
    listing = subprocess.run(["ctest", "--test-dir", "build/dev", "--label-regex", "^slow$", "--show-only=json-v1"],
                             check=True, stdout=subprocess.PIPE).stdout
    return checks_of(json.loads(listing)["tests"])
