"""Runs the conformance suite against the asyncio API of the Python library."""

from clients import conformance
from clients import drivers
from lib import harness

Conformance = conformance.make_case("python", lambda folder, bug: drivers.build_python(folder, bug, "--async"))
load_tests = conformance.load_tests

if __name__ == "__main__":
    harness.main()
