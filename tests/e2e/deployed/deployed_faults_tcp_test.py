"""The leader is killed, frozen or cut off behind a TCP load balancer."""

from deployed import rounds
from lib import harness

Leader = rounds.make_case("tcp")
load_tests = rounds.load_tests

if __name__ == "__main__":
    harness.main()
