"""Lists the checks that there are, with their commands."""

import re
import subprocess
from typing import NamedTuple

from checks import ctest

TURNS = 12  # The rotation comes back to each check after this many landings.


class Check(NamedTuple):
    name: str
    command: tuple[str, ...]
    seconds: float = 0  # How long it usually takes on two cores.
    alone: bool = True  # It needs the whole machine.
    labels: frozenset[str] = frozenset()
    files: frozenset[str] = frozenset()  # The files of the checkout that its command names.
    turn: int | None = None  # Its place in the rotation. Without one, its name decides.
    programs: frozenset[str] = frozenset()  # What must be built before it starts.
    packages: tuple[str, ...] = ()  # What must be installed before it starts.


OPTIMIZED = ("./dev", "test", "--optimized")
SANITIZED = ("./dev", "asan", "sanitized")
FURTHER_SEEDS = "^sim[.]seeds_[0-9]001$"

# These take part in CI's rotation beside the slow tier. Their times include their builds, of which a run has room for
# only one. Between them, the checks `optimized.*` run all tests that the unoptimized build leaves out.
OTHER_SLOW_CHECKS = (
    Check("fuzz", ("./dev", "fuzz", "10"), 430, turn=0),
    Check("optimized.sim", (*OPTIMIZED, "^sim[.]", "--exclude-regex", FURTHER_SEEDS), 720, turn=1),
    Check("asan.fast", (*SANITIZED, "--label-regex", "^fast$"), 780, turn=2),
    Check("optimized.programs", (*OPTIMIZED, "^(e2e|bench)", "--label-regex", "optimized|fast"), 1050, turn=3),
    Check("tsan.short", ("./dev", "tsan", "tsan_in_ci"), 200, turn=4),
    Check("benchmarks", ("./dev", "build", "quick", "bench/all"), 100, turn=4),
    Check("optimized.units", (*OPTIMIZED, "^(core|engine|journal|items|orders|orders_sim)[.]"), 600, turn=5),
    Check("asan.slow", (*SANITIZED, "--label-regex", "e2e|integration"), 780, turn=6),
    Check("asan.long", (*SANITIZED, "--label-regex", "^slow$", "-LE", "e2e|integration|full"), 900, turn=7),
    Check("optimized.seeds", (*OPTIMIZED, FURTHER_SEEDS), 750, turn=8),
    Check("asan.full", (*SANITIZED, "--label-regex", "^full$"), 900, turn=10),
    *(Check(f"tidy.{part}", ("./dev", "tidy", "--part", str(part), "3"), 350, turn=turn)
      for part, turn in enumerate((4, 9, 11), start=1)),
)

# The parts of `./dev check`, in their order. The part "slow" has a check for each test, so that it can be resumed.
PARTS: dict[str, tuple[str, ...]] = {
    "fast": ("./dev", "test"),
    "lint": ("./dev", "lint"),
    "explore": ("./dev", "explore"),
    "optimized": (*OPTIMIZED, "--label-regex", "^fast$"),
    "slow": (),
    "models": ("./dev", "models"),
    "asan": ("./dev", "asan"),
    "tsan": ("./dev", "tsan"),
    "fuzz": ("./dev", "fuzz"),
    "environment": ("scripts/test_environment.sh",),
    "arm64": ("./dev", "test", "--arm64"),
    "release": ("./dev", "release", "--arm64", "--test"),
}


def checks_of(tests: list[ctest.Test], preset: str) -> list[Check]:
    """Converts tests of the slow tier. All cases of a GoogleTest program become one check."""
    checks: dict[str, Check] = {}
    for test in tests:
        is_case = "case" in test.labels
        name = test.name.split(".")[0] if is_case else test.name
        pattern = "^" + re.escape(name) + (r"\." if is_case else "$")
        only_cases = ["--label-regex", "^case$"] if is_case else []  # model.formal is not a case of `model`.
        earlier = checks[name].seconds if name in checks else 1
        checks[name] = Check(
            name, ("scripts/run_tests.sh", preset, *slow_tier(preset), *only_cases, "--tests-regex", pattern),
            seconds=earlier + test.seconds, alone=test.alone, labels=test.labels, files=test.files,
            programs=test.programs, packages=ctest.package_groups(test))
    return list(checks.values())


def slow_tier(preset: str) -> list[str]:
    """Returns the options of ctest for the slow tests that a build can run."""
    return ["--label-regex", "^slow$", *(["--label-exclude", "^optimized$"] if preset == "quick" else [])]


def slow_tests(preset: str) -> list[Check]:
    subprocess.run(["./dev", "build", preset, "build.ninja"], check=True)  # This only configures.
    return checks_of(ctest.list_tests(preset, slow_tier(preset)), preset)


def prepare(checks: list[Check], preset: str) -> None:
    """Installs and builds what the checks need, so that they can run side by side."""
    if packages := {package for check in checks for package in check.packages}:
        subprocess.run(["./dev", "deps", *sorted(packages)], check=True)
    if programs := {program for check in checks for program in check.programs}:
        subprocess.run(["./dev", "build", preset, *sorted(programs)], check=True)
