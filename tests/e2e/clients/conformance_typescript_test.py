"""Runs the conformance suite against the TypeScript library."""

from clients import conformance
from clients import drivers
from lib import harness

Conformance = conformance.make_case("typescript", drivers.build_typescript)
load_tests = conformance.load_tests

if __name__ == "__main__":
    harness.main()
