"""Turns the scenarios and the planted bugs of clients/conformance into the test cases of one client library."""

import concurrent.futures
import functools
import glob
import os
import re
import tomllib
import unittest

from clients import deployments
from clients import drivers
from clients.memory import InMemory
from clients.steps import Steps
from lib import agents
from lib import large_tokens

# Scenarios spend most of their time waiting for leases.
SCENARIOS_AT_ONCE = 4


def read_toml(path):
    with open(path, "rb") as file:
        return tomllib.load(file)


def read_scenarios(language, in_memory=False):
    """Returns the scenarios by name. With `in_memory`, those that need no network also appear as `memory-NAME`."""
    paths = sorted(glob.glob(os.path.join(drivers.DRIVERS, "scenarios", "*.toml")))
    scenarios = [scenario for path in paths for scenario in read_toml(path)["scenario"]]
    by_name = {scenario["name"]: scenario for scenario in scenarios}
    assert len(by_name) == len(scenarios) > 0, "each scenario has its own name"
    by_name = {name: each for name, each in by_name.items() if language in each.get("languages", [language])}
    selected = {name: each for name, each in by_name.items() if each.get("deployment") != "memory"}
    if in_memory:
        selected.update({f"memory-{name}": {**each, "deployment": "memory"}
                         for name, each in by_name.items() if InMemory.supports(each)})
    return selected


def shift_tokens(value, floor, key=""):
    """Adds `floor` to the tokens and fences that steps expect. The token 0 stands for none."""
    if isinstance(value, dict):
        return {name: shift_tokens(each, floor, name) for name, each in value.items()}
    if isinstance(value, list):
        return [shift_tokens(each, floor, key) for each in value]
    if key in ("token", "tokens"):
        return value and value + floor
    if key in ("fence", "slot_fence", "fences"):
        return re.sub(r"^\d+", lambda digits: str(int(digits[0]) + floor), value)
    return value


def with_large_tokens(scenarios):
    """Returns copies of the scenarios that name their `last_token`, in which that token is at each boundary."""
    copies = {}
    for name, each in scenarios.items():
        if "last_token" in each and each.get("deployment") != "memory":
            for boundary in large_tokens.BOUNDARIES:
                floor = boundary - each["last_token"]
                copies[f"{name}-up-to-{boundary}"] = {**shift_tokens(each, floor), "token_floor": floor}
    return copies


class StepFailed(AssertionError):
    """The library has violated a scenario, as opposed to a failure to set the scenario up."""


class Case(agents.TestCase):
    def shortDescription(self):
        return None  # It would be the docstring of functools.partial.

    def deploy(self, name):
        return InMemory() if name == "memory" else deployments.BY_NAME[name](self)

    def run_scenario(self, scenario, program, deployment=None):
        deployment = deployment or self.deploy(scenario.get("deployment", "server"))
        if "token_floor" in scenario:
            large_tokens.raise_floor(self, deployment.server, scenario["token_floor"])
        driver = drivers.Driver([*deployment.prefix, *program.words], {**program.env, **deployment.env},
                                self.path("driver.log"))
        self.addCleanup(driver.kill)
        self.assertEqual(driver.take_event(None)["event"], "ready")
        steps = Steps(deployment, driver)
        step = None
        try:
            for step in scenario["steps"] * scenario.get("repeat", 1):
                steps.run(step)
            step = "the checks at the end"
            steps.check_end()
        except (AssertionError, TimeoutError) as error:
            raise StepFailed(f"at {step}: {error}\n{driver.report()}") from None


def make_case(language, build, in_memory=True):
    """Returns a class with a test for each scenario and each bug. `build(folder, bug)` returns a drivers.Program."""
    scenarios = read_scenarios(language, in_memory)
    scenarios.update(with_large_tokens(scenarios))

    def test_scenario(case, scenario):
        case.run_scenario(scenario, drivers.correct_program(build))

    def test_bug(case, bug):
        with drivers.BUILDING:
            program = build(case.folder, bug)
        with case.assertRaises(StepFailed, msg=bug["name"]) as caught:
            case.run_scenario(scenarios[bug["scenario"]], program)
        print(f"planted: {bug['name']} Found {str(caught.exception).splitlines()[0][:200]}")

    tests = {f"test_{name}": functools.partialmethod(test_scenario, each) for name, each in scenarios.items()}
    for bug in read_toml(os.path.join(drivers.DRIVERS, language, "bugs.toml"))["bug"]:
        tests[f"test_planted_bug_{bug['scenario']}"] = functools.partialmethod(test_bug, bug)
    return type("Conformance", (Case,), {name.replace("-", "_"): test for name, test in tests.items()})


class ConcurrentSuite(unittest.TestSuite):
    def __init__(self, suites, at_once):
        super().__init__(case for suite in suites for case in suite)
        self.at_once = at_once

    def run(self, result, debug=False):
        with concurrent.futures.ThreadPoolExecutor(self.at_once) as threads:
            for own in threads.map(lambda case: case.run(unittest.TestResult()), self):
                result.testsRun += own.testsRun
                result.failures += own.failures
                result.errors += own.errors
                result.skipped += own.skipped
        return result


def load_tests(_loader, suites, _pattern):
    """unittest calls a function of this name in the module that it runs."""
    return ConcurrentSuite(suites, SCENARIOS_AT_ONCE)
