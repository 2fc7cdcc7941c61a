"""Short runs of chaos_restores.py, which judges each of its rounds. `./dev chaos restores` takes all disasters."""

from cluster import chaos_restores
from lib import machines


class Restores(chaos_restores.Case):
    def test_a_packaged_server(self):
        self.survive("server", seed=1)

    def test_a_generated_cluster(self):
        self.survive("cluster", seed=1, names=("restore_twice", "recover", "refused_clock", "total_loss"))


if __name__ == "__main__":
    machines.main()
