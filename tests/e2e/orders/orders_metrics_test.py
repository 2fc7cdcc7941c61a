"""Checks the metrics of `holdfast-orders` against their table, the dashboard, the alert rules and the page at /."""

import html
import json
import pathlib
import re
import subprocess
import urllib.parse

from packaging import deploy_test
from lib import dynamodb_model
from lib import harness
from lib import orders

REPOSITORY = pathlib.Path(orders.REPOSITORY)
RULES = str(REPOSITORY / "deploy/prometheus/orders.yml")
PREFIX = "holdfast_orders_"
LABEL = re.compile(r'(\w+)=~?"((?:[^"\\]|\\.)*)"')
ITEM = '<img src=x alt="ü">&amp;\\'

# Each alert has cases: whether it fires after 10 minutes, and the input series with one value per minute.
REJECTED = 'store_answers_total{cause="commit",answer="rejected"}'
CASES = {
    "OrdersStoreDown": [(True, {"store_up": "1x6 0x3"}), (False, {"store_up": "1x8 0 0"})],
    "OrdersStoreRejects": [
        (True, {REJECTED: "0x8 1 1"}),
        (False, {REJECTED: "0 1x9", 'store_answers_total{cause="commit",answer="conflict"}': "0+9x10"})],
    "OrdersStayOpen": [(True, {"oldest_open_seconds": "0+60x10"}), (False, {"oldest_open_seconds": "120x10"})],
    "OrdersNeedPeople": [(True, {"attention": "1x10", "refused_events": "0x10"}),
                         (True, {"attention": "0x10", "refused_events": "1x10"}),
                         (False, {"attention": "0x9 1", "refused_events": "0x10"})],
    "OrdersOutboxLags": [(True, {"outbox_lag_seconds": "0+60x10"}), (False, {"outbox_lag_seconds": "300x10"})],
    "OrdersDestinationInactive": [
        (True, {'destination_active{instance="a"}': "1x3 0x6", 'destination_active{instance="b"}': "0x10"}),
        (False, {'destination_active{instance="a"}': "0x10", 'destination_active{instance="b"}': "1x10"})],
    "OrdersDrift": [(True, {"drift_units": "0x9 1"}), (False, {"drift_units": "1x9 0"})],
    "OrdersExpiryPaused": [(True, {"expiry_paused": "0x3 1x6"}), (False, {"expiry_paused": "1x9 0"})],
    "OrdersTokenMismatch": [
        (True, {'mismatches_total{of="token"}': "0 1x9"}),
        (False, {'mismatches_total{of="token"}': "0x10", 'mismatches_total{of="key"}': "0+1x10"})],
}


def rows(pattern):
    return re.findall(pattern, (REPOSITORY / "docs/reference/metrics.md").read_text("utf-8"), re.M)


def quoted(cell):
    return set(re.findall(r"`(\w+)`", cell))


def documented():
    """Returns the type and labels of each documented metric, by name."""
    return {name: (kind, quoted(labels)) for name, kind, labels in rows(rf"^\| `({PREFIX}\w+)` \| (\w+) \|(.*?)\|")}


def documented_values(name, label):
    cell, = rows(rf"^\| `{name}` \| `{label}` \|(.*)\|$")
    return quoted(cell)


def scraped(text):
    """Returns the type and labels of each metric in a scrape, by name."""
    families = {name: (kind, set()) for name, kind in re.findall(r"^# TYPE (\w+) (\w+)$", text, re.M)}
    for name, labels in re.findall(r"^(\w+)(.*) \S+$", text, re.M):
        family = name if name in families else re.sub("_(bucket|sum|count)$", "", name)
        families[family][1].update(label for label, _ in LABEL.findall(labels) if label != "le")
    return families


class Case(orders.TestCase):
    def assert_promtool(self, *words, text=""):
        done = subprocess.run(["promtool", *words], input=text, capture_output=True, encoding="utf-8",
                              timeout=harness.DEADLINE, check=False)
        self.assertEqual(0, done.returncode, done.stdout + done.stderr)


class Live(Case):
    def setUp(self):
        super().setUp()
        self.proxy = dynamodb_model.checked_store(self)
        options = ("--store", "dynamodb", "--endpoint", self.proxy.url, "--store-timeout", "25s")
        self.tool("setup", *options)
        self.api = self.service("serve", *options, "--events", self.path("events"), "--poll-interval", "300ms")

    def meet_a_conflict_and_a_throttle(self):
        def throttle(exchange):  # the store has no fault that throttles a single record
            exchange.response_body = exchange.response_body.replace(b"TransactionConflict", b"ThrottlingError")
            del exchange.response_headers["x-amz-crc32"]

        self.proxy.store.admin("POST", "faults", {"rule": "conflict table=holdfast-stock times=2"})
        self.proxy.once["TransactWriteItems"] = throttle
        reply = self.api.post(f"/v1/items/{urllib.parse.quote(ITEM)}/receipts", {"quantity": 1})
        self.assertIn(reply.status, (200, 201), reply)

    def test_a_scrape_is_what_the_table_says(self):
        """It also covers the labels of rare events, which the generator of the page cannot see."""
        self.meet_a_conflict_and_a_throttle()
        self.assertEqual(201, self.api.post("/v1/reservations", orders.order(ITEM, hold_seconds=1)).status)
        harness.wait_until(lambda: '"expire"' in pathlib.Path(self.path("events")).read_text("utf-8"), "the expiry")
        self.tool("check", "--server", self.api.url)
        text = self.api.get("/metrics").text
        self.assertEqual(documented(), scraped(text))
        self.assert_promtool("check", "metrics", text=text)
        for name, label in (("store_answers_total", "answer"), ("store_answers_total", "cause"),
                            ("replays_total", "layer"), ("mismatches_total", "of"), ("capacity_units_total", "kind")):
            self.assertEqual(documented_values(name, label),
                             set(re.findall(rf'{PREFIX}{name}{{.*{label}="(\w+)"', text)))
        for name in ("conflicts_total", "throttles_total"):
            self.assertIn(f"{name}{{key={json.dumps(f'stock/{ITEM}/0', ensure_ascii=False)}}} 1\n", text)

    def test_what_is_not_known_is_missing(self):
        before = scraped(self.api.get("/metrics").text).keys()
        self.assertFalse({PREFIX + "drift_units", PREFIX + "checked_timestamp_seconds"} & before)
        dynamodb_model.call(self.proxy.store, "DeleteTable", TableName="holdfast-operations")
        text = self.api.get("/metrics").text
        self.assertIn(f"\n{PREFIX}store_up 0\n", text)
        self.assertEqual({"open_operations", "oldest_open_seconds", "attention", "unsent_events", "refused_events",
                          "outbox_lag_seconds", "destination_active", "destination_unsent_events",
                          "destination_refused_events", "destination_lag_seconds"},
                         {name.removeprefix(PREFIX) for name in before - scraped(text).keys()})
        self.assert_promtool("check", "metrics", text=text)

    def test_the_page_escapes_the_text_of_users(self):
        self.meet_a_conflict_and_a_throttle()
        page = self.api.get("/")
        self.assertEqual("text/html; charset=utf-8", page.headers["Content-Type"])
        self.assertIn("default-src 'none'", page.headers["Content-Security-Policy"])
        self.assertNotIn("<img", page.text)
        self.assertIn(f"<td>stock/{ITEM}/0<td>", html.unescape(page.text))


class Deployed(Case):
    def file(self, content):
        """Writes the content as JSON, which is valid YAML, and returns the path."""
        pathlib.Path(self.path("file.yml")).write_text(json.dumps(content), "utf-8")
        return self.path("file.yml")

    def assert_documented(self, expression, legend=""):
        series = {name + ending: labels | ({"le"} if ending == "_bucket" else set())
                  for name, (kind, labels) in documented().items()
                  for ending in (("_bucket", "_sum", "_count") if kind == "histogram" else ("",))}
        grouping = r"\b(?:by|without) \((.*?)\)"
        names = set(re.findall(r"\b[a-z]\w+\b(?!\s*\()", re.sub(grouping + r"|\{.*?\}|\[.*?\]", "", expression)))
        self.assertTrue(names, expression)
        self.assertLessEqual(names, series.keys(), expression)
        used = {label for label, _ in LABEL.findall(expression)} | set(re.findall(r"{{(\w+)}}", legend))
        used.update(re.findall(r"\w+", " ".join(re.findall(grouping, expression))))
        self.assertLessEqual(used, {"instance"}.union(*(series[name] for name in names)), expression)

    def test_dashboard(self):
        dashboard = json.loads((REPOSITORY / "deploy/grafana/orders.json").read_bytes())
        rules = []
        for target in (target for panel in dashboard["panels"] for target in panel["targets"]):
            self.assert_documented(target["expr"], target["legendFormat"])
            rules.append({"record": f"target:{len(rules)}", "expr": target["expr"].replace("$__rate_interval", "5m")})
        self.assertTrue(rules)
        self.assert_promtool("check", "rules", self.file({"groups": [{"name": "dashboard", "rules": rules}]}))
        for variable in dashboard["templating"]["list"]:
            if variable["type"] == "query":
                self.assert_documented(re.fullmatch(r"label_values\((.*), instance\)", variable["query"])[1])

    def test_each_alert_fires_and_is_silent(self):
        document, = deploy_test.documents(RULES)
        rules = [rule for group in document["groups"] for rule in group["rules"]]
        self.assertCountEqual(CASES, [rule["alert"] for rule in rules])
        tests = []
        for rule in rules:
            self.assert_documented(rule["expr"])
            self.assertEqual({True, False}, {fires for fires, _ in CASES[rule["alert"]]})
            alert = {"exp_labels": rule["labels"], "exp_annotations": rule["annotations"]}
            tests += [{"interval": "1m",
                       "input_series": [{"series": PREFIX + name, "values": values} for name, values in series.items()],
                       "alert_rule_test": [{"eval_time": "10m", "alertname": rule["alert"],
                                            "exp_alerts": [alert] if fires else []}]}
                      for fires, series in CASES[rule["alert"]]]
        self.assert_promtool("test", "rules", self.file({"rule_files": [RULES], "tests": tests}))


if __name__ == "__main__":
    harness.main()
