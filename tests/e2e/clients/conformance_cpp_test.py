"""Runs the conformance suite against the C++ library."""

from clients import conformance
from clients import drivers
from lib import harness

Conformance = conformance.make_case("cpp", drivers.build_cpp, in_memory=False)
load_tests = conformance.load_tests

if __name__ == "__main__":
    harness.main()
