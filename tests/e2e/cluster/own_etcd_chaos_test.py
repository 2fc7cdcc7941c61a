"""One short run of chaos_machines.py, which checks each of its steps. `./dev chaos machines` takes all steps."""

import unittest

from cluster import chaos_machines
from lib import machines


class Chaos(unittest.TestCase):
    def test_procedures_power_cuts_and_damage_lose_nothing(self):
        chaos_machines.run(seed=1, size=3, names=("recover", "resize", "power_cut", "damage_extent", "damage_etcd_db"))


if __name__ == "__main__":
    machines.main()
