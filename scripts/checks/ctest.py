"""Asks ctest which tests a configured build folder has. Their programs need not have been built."""

import json
import os
import subprocess
from typing import Any, NamedTuple


class Test(NamedTuple):
    name: str
    labels: frozenset[str]
    programs: frozenset[str] = frozenset()  # What it needs, as paths in the build folder.
    files: frozenset[str] = frozenset()  # The files of the checkout that its command names.
    seconds: float = 0
    alone: bool = False  # It needs the whole machine.


def parse_test(test: dict[str, Any], build: str) -> Test:
    """Converts one test of `ctest --show-only=json-v1`. A test whose program is missing has no command there."""
    properties = {each["name"]: each["value"] for each in test["properties"]}
    return Test(
        test["name"], frozenset(properties["LABELS"]),
        programs=frozenset(os.path.relpath(os.path.realpath(path), build)
                           for path in properties.get("REQUIRED_FILES", [])),
        files=frozenset(word for word in test.get("command", []) if not os.path.isabs(word) and os.path.isfile(word)),
        seconds=properties.get("COST", 0),
        alone=properties.get("RUN_SERIAL", False) or properties.get("PROCESSORS", 1) > 1)


def list_tests(preset: str, options: list[str]) -> list[Test]:
    build = os.path.realpath(os.path.join("build", preset))
    listing = subprocess.run(["ctest", "--test-dir", build, *options, "--show-only=json-v1"], check=True, text=True,
                             env=os.environ | {"HOLDFAST_LIST_UNBUILT_TESTS": "1"}, stdout=subprocess.PIPE).stdout
    document = listing[listing.index('{\n  "'):]  # With --verbose, ctest logs before it.
    return [parse_test(test, build) for test in json.JSONDecoder().raw_decode(document)[0]["tests"]]


def package_groups(test: Test) -> tuple[str, ...]:
    """Returns the options of scripts/install_deps.sh for what the test runs, beyond the packages of the build."""
    if "fast" in test.labels:
        return ()
    if test.name.startswith("clients."):
        return ("--clients",)
    if test.name in ("model.formal", "lint.check_models"):
        return ("spin",)
    if test.name.startswith(("e2e.", "bench_", "integration_etcd.")):
        return ("--slow", "--clients", "--artifacts", "--release")
    return ("openssl",) if test.name.startswith("integration_") else ()
