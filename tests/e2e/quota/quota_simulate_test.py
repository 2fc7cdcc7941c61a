"""Tests `holdfast quota simulate`, which replays recorded demand against a pool without a service."""

import json
import os
import xml.etree.ElementTree

from lib import harness

EXAMPLE = os.path.join(os.path.dirname(__file__), "../../../examples/quota/demand.csv")
POOL = ("--rate", "30000/min", "--burst", "6000", "--regions", "eu,us")
SVG = "{http://www.w3.org/2000/svg}"


class QuotaSimulate(harness.TestCase):
    def simulate(self, *words: str) -> harness.Answer:
        return harness.run("quota", "simulate", *words)

    def write(self, text: str) -> str:
        path = self.path("demand.csv")
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def test_the_example_is_answered_drawn_and_written(self) -> None:
        plot, report = self.path("plot.svg"), self.path("report.json")
        answer = self.simulate(EXAMPLE, *POOL, "--plot", plot, "--json", report, "-o", "json")
        self.assertEqual(answer.code, 0, answer)
        whole = answer.json
        self.assertEqual(whole["length_ms"], 300_000)
        self.assertEqual(whole["asked_milli"], whole["admitted_milli"] + whole["refused_milli"])
        self.assertGreater(whole["refused_milli"], 0)
        self.assertEqual([region["region"] for region in whole["regions"]], ["eu", "us"])
        enough = whole["enough"]
        self.assertLess(enough["refuses_1_percent_rate_milli"], enough["refuses_nothing_rate_milli"])
        with open(report, encoding="utf-8") as file:
            written = json.load(file)
        self.assertEqual(len(written.pop("points")), 300)
        self.assertEqual(written, whole)
        picture = xml.etree.ElementTree.parse(plot).getroot()
        self.assertEqual(picture.tag, f"{SVG}svg")
        self.assertIn("offered (the excess is refused)", [text.text for text in picture.iter(f"{SVG}text")])

    def test_the_rate_that_is_enough_refuses_nothing(self) -> None:
        enough = self.simulate(EXAMPLE, *POOL, "-o", "json").json["enough"]["refuses_nothing_rate_milli"]
        again = self.simulate(EXAMPLE, *POOL[2:], "--rate", f"{enough / 1000}/s")
        self.assertRegex(again.out, r"(?m)^refused +0 \(0.00 %\)$")

    def test_a_shadow_refuses_nothing(self) -> None:
        self.assertRegex(self.simulate(EXAMPLE, *POOL, "--shadow").out, r"(?m)^refused +would be [1-9]")

    def test_wrong_input_is_named(self) -> None:
        for text, field, contains in (("0,eu,1\n1,eu,many\n", "requests", 'line 2: requests "many" is not a number'),
                                      ("0,eu,1\n1,asia,1\n", "region", 'line 2: the pool has no region "asia"'),
                                      ("", "file", "no row")):
            answer = self.simulate(self.write(text), *POOL, "-o", "json")
            self.assert_error(answer, 64, field=field, contains=contains)
        good = self.write("0,eu,1\n")
        self.assert_error(self.simulate(good, *POOL, "--lease", "2h", "-o", "json"), 64, field="lease")
        self.assert_error(self.simulate(good, *POOL, "--weight", "asia=2", "-o", "json"), 64, field="weight")
        self.assertNotEqual(self.simulate(self.path("none.csv"), *POOL).code, 0)


if __name__ == "__main__":
    harness.main()
