"""Runs the conformance suite against the Python library, through each kind of load balancer."""

from deployed import scenarios
from lib import harness

Tcp = scenarios.make_case("tcp", "python")
Proxy = scenarios.make_case("proxy", "python")
load_tests = scenarios.load_tests

if __name__ == "__main__":
    harness.main()
