"""Tests that `holdfast region demo` passes, plots, and cleans up."""

import json
import os
import xml.etree.ElementTree

from lib import harness


class RegionDemo(harness.TestCase):
    def test_all_assertions_hold(self):
        report, plot = self.path("report.json"), self.path("plot.svg")
        answer = harness.run("region", "demo", "--json", report, "--plot", plot, env={"TMPDIR": self.folder},
                             timeout=300)
        self.assertEqual(answer.code, 0, answer)
        with open(report, encoding="utf-8") as file:
            result = json.load(file)
        self.assertEqual((result["passed"], result["failed"]), (True, 0))
        for step in ("The link between the regions fails", "has taken over", "and accepted 0"):
            self.assertIn(step, answer.out)
        self.assertIn("virginia", "".join(xml.etree.ElementTree.parse(plot).getroot().itertext()))
        self.assertEqual(sorted(os.listdir(self.folder)), ["plot.svg", "report.json"])

    def test_without_etcd_it_says_what_to_install(self):
        answer = harness.run("region", "demo", "--plot", self.path("plot.svg"), env={"PATH": self.folder})
        self.assertEqual(answer.code, 69, answer)
        self.assertIn("etcd-server", answer.err)


if __name__ == "__main__":
    harness.main()
