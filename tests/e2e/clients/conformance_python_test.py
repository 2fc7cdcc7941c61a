"""Runs the conformance suite against the blocking API of the Python library."""

from clients import conformance
from clients import drivers
from lib import harness

Conformance = conformance.make_case("python", drivers.build_python)
load_tests = conformance.load_tests

if __name__ == "__main__":
    harness.main()
