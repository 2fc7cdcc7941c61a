"""The leader is killed, frozen or cut off behind a proxy that ends TLS."""

from deployed import rounds
from lib import harness

Leader = rounds.make_case("proxy")
load_tests = rounds.load_tests

if __name__ == "__main__":
    harness.main()
