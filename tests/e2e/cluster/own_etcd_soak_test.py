"""A short run of soak.py."""

import soak
from lib import harness, machines


class Soak(harness.TestCase):
    def test_a_cluster_needs_no_operator(self):
        report = soak.run(seconds=200, seed=1)
        print(report)
        self.assertGreaterEqual(report["kills"], 6)


if __name__ == "__main__":
    machines.main()
