"""Tests that the harness keeps concurrent tests from interfering with each other."""

import os
import subprocess
import sys

from lib import harness

COUNT = 250
NEIGHBOUR = f"import harness; print(*[harness.free_port() for _ in range({COUNT})])"


class Ports(harness.TestCase):
    def test_nobody_gets_a_port_whose_server_does_not_listen_yet(self):
        """If the ports were drawn at random, about ten of them would be duplicates."""
        own = [harness.free_port() for _ in range(COUNT)]
        others = subprocess.run([sys.executable, "-c", NEIGHBOUR], cwd=os.path.dirname(os.path.abspath(__file__)),
                                check=True, capture_output=True, text=True).stdout.split()
        self.assertEqual(len({*own, *map(int, others)}), 2 * COUNT)


if __name__ == "__main__":
    harness.main()
