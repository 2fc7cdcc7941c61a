"""Runs the headline benchmark and the training of a release briefly, because nothing else does before a release."""

import pathlib
import re
import subprocess

from lib import harness

ROOT = pathlib.Path(__file__).resolve().parents[3]


class Scripts(harness.TestCase):
    ON_DISK = True

    def output_of(self, *words):
        done = subprocess.run([*words], cwd=self.folder, capture_output=True, text=True, timeout=240, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_every_row_of_the_deployed_cluster_has_a_rate(self):
        table = self.output_of(ROOT / "bench/deployed.py", harness.BINARY, "--times", "1", "--seconds", "1",
                               "--clients", "3")
        rates = dict(re.findall(r"^holdfast +(\w+) +3 +(\d+) ", table, re.M))
        self.assertEqual(sorted(rates), ["all", "echo", "etcd", "leader", "standby"], table)
        self.assertNotIn("0", rates.values(), table)

    def test_the_training_gets_no_error_and_leaves_nothing_behind(self):
        build = pathlib.Path(self.folder)
        (build / "holdfast").symlink_to(harness.BINARY)
        self.output_of(ROOT / "scripts/train_profile.py", build)
        self.assertEqual([path.name for path in build.iterdir()], ["holdfast"])


if __name__ == "__main__":
    harness.main()
