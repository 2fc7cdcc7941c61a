"""Runs the cases of tests/alerts with promtool, and checks the conventions that every alert rule must follow."""

import glob
import json
import os
import re
import shutil
import subprocess

from packaging import deploy_test
from lib import harness
from locks import metrics_test

RULES = os.path.join(deploy_test.REPOSITORY, "deploy", "prometheus", "alerts.yml")
ORDER_RULES = os.path.join(deploy_test.REPOSITORY, "deploy", "prometheus", "orders.yml")
PAGE = "docs/operating/alerts.md"
CASES = os.path.join(deploy_test.REPOSITORY, "tests", "alerts", "*.yml")
AGGREGATION = re.compile(r"\b(?:sum|min|max|avg|group|count|stddev|stdvar|topk|bottomk|quantile)\b(?!_)(.{0,30})", re.S)


def expressions() -> dict[str, str]:
    """Returns the expression of each alert, by name."""
    document, = deploy_test.documents(RULES)
    return {rule["alert"]: rule["expr"] for group in document["groups"] for rule in group["rules"]}


def kinds() -> dict[str, str]:
    """Returns the metric type of every series that docs/reference/metrics.md promises."""
    series = {}
    for name, (kind, _) in metrics_test.documented().items():
        endings = metrics_test.ENDINGS if kind == "histogram" else ("",)
        series |= {name + ending: kind for ending in endings}
    return series


class Alerts(harness.TestCase):
    def test_cases(self) -> None:
        self.assertIsNotNone(shutil.which("promtool"), "promtool is not installed: ./dev deps")
        files = sorted(glob.glob(CASES))
        self.assertTrue(files)
        done = subprocess.run(["promtool", "test", "rules", *files], capture_output=True, text=True, check=False)
        self.assertEqual(0, done.returncode, done.stdout + done.stderr)

    def test_every_rule_has_a_case_that_fires_and_one_that_is_silent(self) -> None:
        fires, silent = set(), set()
        for path in glob.glob(CASES):
            document, = deploy_test.documents(path)
            for case in (case for group in document["tests"] for case in group["alert_rule_test"]):
                (fires if case["exp_alerts"] else silent).add(case["alertname"])
        self.assertEqual(set(expressions()), fires)
        self.assertEqual(set(expressions()), silent)

    def test_every_alert_has_a_section_and_names_it(self) -> None:
        rules = [rule for path in (RULES, ORDER_RULES) for group in deploy_test.documents(path)[0]["groups"]
                 for rule in group["rules"]]
        with open(os.path.join(deploy_test.REPOSITORY, PAGE), encoding="utf-8") as file:
            sections = re.findall(r"^### (\w+)$", file.read(), re.M)
        self.assertCountEqual([rule["alert"] for rule in rules], sections)
        for rule in rules:
            self.assertEqual(f"{PAGE}#{rule['alert'].lower()}", rule["annotations"]["description"].split()[-1])

    def test_every_metric_is_documented(self) -> None:
        for alert, text in expressions().items():
            names = set(metrics_test.NAMES.findall(text))
            self.assertTrue(names or "up{" in text, alert)
            self.assertEqual(set(), names - set(kinds()), alert)

    def test_no_counter_is_compared_by_its_value(self) -> None:
        """A counter stays above 0 once it has risen, so such an alert would never clear."""
        counters = {name for name, kind in kinds().items() if kind != "gauge"}
        for alert, text in expressions().items():
            for name, behind in re.findall(r"\b(holdfast_[a-z0-9_]+)(?:\{[^}]*\})?(\[| offset )?", text):
                self.assertTrue(behind or name not in counters, f"{alert}: {name} without a range")

    def test_rules_and_panels_treat_shared_acquires_like_exclusive_ones(self) -> None:
        with open(os.path.join(deploy_test.REPOSITORY, "deploy", "grafana", "holdfast.json"), encoding="utf-8") as file:
            queries = [target["expr"] for panel in json.load(file)["panels"] for target in panel.get("targets", ())]
        selectors = re.findall(r'verb[=!]~?"([^"]*)"', " ".join([*queries, *expressions().values()]))
        self.assertTrue(selectors)
        for verbs in selectors:
            self.assertEqual(bool(re.fullmatch(verbs, "acquire")), bool(re.fullmatch(verbs, "acquire_shared")), verbs)

    def test_aggregations_keep_clusters_apart(self) -> None:
        for alert, text in expressions().items():
            for behind in AGGREGATION.findall(text):
                self.assertRegex(behind, r"^ (by \(cluster, namespace\)|"
                                         r"without \((verb|cause|outcome|verdict|listener|reason|, )+\)) ", alert)


if __name__ == "__main__":
    harness.main()
