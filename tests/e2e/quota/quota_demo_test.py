"""Tests that `holdfast quota demo` passes, measures, plots, and leaves nothing behind, even when it is stopped."""

import glob
import json
import os
import signal
import xml.etree.ElementTree

from lib import harness

SVG = "{http://www.w3.org/2000/svg}"


class QuotaDemo(harness.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.temporary = self.path("temporary")
        os.mkdir(self.temporary)
        # The demo must ignore the service that the shell is configured for.
        self.env = {"TMPDIR": self.temporary, "HOLDFAST_NAMESPACE": "other", "HOLDFAST_TOKEN_FILE": "/nowhere"}

    def assert_nothing_is_left(self) -> None:
        self.assertEqual(os.listdir(self.temporary), [])
        left = []
        for path in glob.glob("/proc/[0-9]*/environ"):
            try:
                with open(path, "rb") as file:
                    if self.temporary.encode() in file.read():
                        left.append(path)
            except OSError:
                continue
        self.assertEqual(left, [])

    def test_all_assertions_hold(self) -> None:
        report, picture = self.path("report.json"), self.path("picture.svg")
        answer = harness.run("quota", "demo", "--json", report, "--plot", picture, env=self.env, timeout=300)
        self.assertEqual(answer.code, 0, answer)
        self.assertIn("assertions hold", answer.out)
        self.assertLess(len(answer.out.splitlines()), 60, answer)
        with open(report, encoding="utf-8") as file:
            result = json.load(file)
        self.assertEqual((result["passed"], result["failed"]), (True, 0))
        text = " ".join(line.get("text", "") for line in result["timeline"])
        for step in ("quota create api", "c can no longer reach the server", "requests since", "is killed",
                     "on new leases", "enforces the new limit after"):
            self.assertIn(step, text)
        self.assertTrue(result["bound"]["holds"])
        self.assertEqual([limit["rate_milli"] for limit in result["limits"]], [2_000_000, 1_000_000])
        for region in "abc":
            admitted = [row["admitted_rate_milli"] for row in result["samples"] if row["region"] == region]
            self.assertGreater(max(admitted), 300_000, region)
        drawn = xml.etree.ElementTree.parse(picture).getroot()
        self.assertGreaterEqual(len(drawn.findall(SVG + "path")), 12)
        self.assert_nothing_is_left()

    def test_ctrl_c_removes_everything(self) -> None:
        running = harness.Background(["quota", "demo"], env=self.env)
        self.addCleanup(running.close)
        running.wait_line(lambda line: "quota create" in line, "the agents")
        running.send(signal.SIGINT)
        answer = running.wait()
        self.assertEqual(answer.code, 69, answer)
        self.assertIn("interrupted before it finished", answer.err)
        self.assert_nothing_is_left()

    def test_a_file_that_cannot_be_written_is_refused_at_once(self) -> None:
        answer = harness.run("quota", "demo", "--plot", self.path("no/folder.svg"), "-o", "json", env=self.env)
        self.assert_error(answer, 64, field="file", contains="no/folder.svg")
        self.assert_nothing_is_left()


if __name__ == "__main__":
    harness.main()
