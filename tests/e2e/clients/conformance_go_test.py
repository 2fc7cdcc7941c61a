"""Runs the conformance suite against the Go library."""

from clients import conformance
from clients import drivers
from lib import harness

Conformance = conformance.make_case("go", drivers.build_go)
load_tests = conformance.load_tests

if __name__ == "__main__":
    harness.main()
