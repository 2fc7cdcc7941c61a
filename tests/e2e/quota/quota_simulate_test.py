"""Tests `holdfast quota simulate`, which replays recorded demand against a pool without a service."""

import json
import os
import subprocess
import sys
import xml.etree.ElementTree

from lib import harness

EXAMPLE = os.path.join(os.path.dirname(__file__), "../../../examples/quota/demand.csv")
BENCHMARK = os.path.join(os.path.dirname(__file__), "../../../bench/quota_shares.py")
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

    def test_agents_a_round_trip_and_a_partition(self) -> None:
        path = self.write("second,region,agent,requests\n" + "".join(
            f"{second},eu,busy,400\n{second},eu,quiet,20\n{second},us,,30\n" for second in range(60)))
        words = (path, *POOL, "--round-trip", "150ms", "--seed", "7", "-o", "json")
        whole = self.simulate(*words).json
        self.assertEqual((whole["asked_milli"], whole["refused_milli"]), (27_000_000, 0))
        self.assertLess(whole["commands"], 3 * 60)
        self.assertEqual(self.simulate(*words).json, whole)
        cut = self.simulate(*words, "--partition", "us=10-40").json
        eu, us = cut["regions"]
        self.assertEqual((eu["refused_milli"], cut["one_bucket_refused_milli"]), (0, 0))
        self.assertTrue(20_000 <= us["longest_ms"] <= 27_000, "from the end of its lease until it has a new one")

    def test_the_scenarios_of_the_benchmark_meet_their_targets(self) -> None:
        printed = subprocess.run([sys.executable, BENCHMARK, harness.BINARY, "--simulate", "--times", "2"],
                                 stdout=subprocess.PIPE, check=True).stdout
        percents = {row["scenario"]: row["mean_percent"] for row in map(json.loads, printed.splitlines())}
        for scenario, target in (("steady", 97), ("move", 95), ("heal", 95), ("burst", 85)):
            self.assertGreaterEqual(percents[scenario], target, scenario)

    def test_wrong_conditions_are_named(self) -> None:
        good = self.write("0,eu,1\n")
        for partition in ("eu", "eu=5", "eu=9-3", "eu=a-b", "1-2", "asia=1-2"):
            self.assert_error(self.simulate(good, *POOL, "--partition", partition, "-o", "json"), 64, field="partition")
        self.assert_error(self.simulate(good, *POOL, "--round-trip", "1m", "-o", "json"), 64, field="round-trip")
        self.assert_error(self.simulate(good, "--limit", "5/h", "--seed", "1", "-o", "json"), 64, field="mode")
        crowd = self.write("second,region,agent,requests\n" + "".join(f"0,eu,{agent},1\n" for agent in range(256)))
        self.assert_error(self.simulate(crowd, *POOL, "-o", "json"), 64, field="agent", contains="257 agents")

    def test_a_shadow_refuses_nothing(self) -> None:
        self.assertRegex(self.simulate(EXAMPLE, *POOL, "--shadow").out, r"(?m)^refused +would be [1-9]")

    def test_a_window_per_key(self) -> None:
        path = self.write("time,user,requests\n2026-01-05T10:00:00Z,ann,700\n2026-01-20T10:00:00Z,ann,700\n"
                          "2026-01-20T10:00:00Z,bob,900\n2026-02-01T00:00:00Z,ann,700\n")
        plot, report = self.path("plot.svg"), self.path("report.json")
        result = self.simulate(path, "--per-key", "--limit", "1000/month", "--plot", plot, "--json", report, "-o",
                               "json").json
        self.assertEqual((result["mode"], result["keys"], result["keys_refused"]), ("central", 2, 1))
        self.assertEqual(result["most_refused"], [{"key": "ann", "asked_milli": 2_100_000, "refused_milli": 400_000}])
        self.assertEqual(result["worst_second"], "2026-01-20T10:00:00Z")
        self.assertEqual(result["enough"]["refuses_nothing_tokens_milli"], 1_400_000)
        self.assertEqual(xml.etree.ElementTree.parse(plot).getroot().tag, f"{SVG}svg")
        with open(report, encoding="utf-8") as file:
            self.assertLessEqual(len(json.load(file)["points"]), 1000)
        self.assertIn("1,400/month would refuse nothing", self.simulate(path, "--per-key", "--limit", "1000/month").out)

    def test_each_region_has_its_own_local_limit(self) -> None:
        path = self.write("0,eu,30\n0,us,30\n")
        admitted = [self.simulate(path, "--mode", mode, "--rate", "10/d", "-o", "json").json["admitted_milli"]
                    for mode in ("central", "local")]
        self.assertEqual(admitted, [10_000, 20_000])

    def test_empty_rows_and_columns_are_accepted(self) -> None:
        answer = self.simulate(self.write(",0,eu,7\n,,,\n,1,us,5\n"), *POOL, "-o", "json")
        self.assertEqual(answer.json["asked_milli"], 12_000)
        one_region = self.simulate(self.write("second,region,requests\n0,,7\n"), *POOL[:-1], "eu", "-o", "json")
        self.assertEqual(one_region.json["regions"][0]["asked_milli"], 7000)

    def test_wrong_input_is_named(self) -> None:
        for text, field, contains in (("0,eu,1\n1,eu,many\n", "requests", 'line 2: requests "many" is not a number'),
                                      ("0,eu,1\n1,asia,1\n", "region", 'line 2: the pool has no region "asia"'),
                                      ("0,eu,1\n#N/A,eu,500\n", "second", 'line 2: second "#N/A" is a spreadsheet'),
                                      ("", "file", "no row")):
            answer = self.simulate(self.write(text), *POOL, "-o", "json")
            self.assert_error(answer, 64, field=field, contains=contains)
        good = self.write("0,eu,1\n")
        self.assert_error(self.simulate(good, *POOL, "--lease", "2h", "-o", "json"), 64, field="lease")
        self.assert_error(self.simulate(good, *POOL, "--weight", "asia=2", "-o", "json"), 64, field="weight")
        self.assertNotEqual(self.simulate(self.path("none.csv"), *POOL).code, 0)


if __name__ == "__main__":
    harness.main()
