"""Bills customers from the exports of a real server with default settings, whose date the test sets."""

import csv
import datetime
import functools
import http.client
import io

from clients import deployments
from lib import harness
from lib.quota_calls import TOKEN, Pool

# A spreadsheet leaves a UUID alone, even if it has only digits.
CUSTOMER = "12345678-1234-4123-8123-123456789012"


class Billing(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.site = deployments.Dated(self)
        self.holdfast = self.site.server
        self.month = Pool("month", functools.partial(http.client.HTTPConnection, self.holdfast.address))
        self.set_date("2031-01-15")
        self.quota("create month --per-key --limit 1000/month --allow-refund --store-keys")

    def set_date(self, day):
        self.site.fault_set_clock(datetime.datetime.fromisoformat(day + "T12:00+00:00"))

    def quota(self, line, code=0):
        answer = self.holdfast.run("quota", *line.split())
        self.assertEqual(answer.code, code, answer)
        return answer

    def export(self):
        return {row.pop("id"): tuple(row.values())
                for row in csv.DictReader(io.StringIO(self.quota("usage month --closed --csv").out))}

    def test_merged_exports_bill_a_cancelled_customer_once(self):
        self.quota(f"set month {CUSTOMER} --limit 100000 --start-day 15")
        window = self.month.allow(CUSTOMER, cost=80_000)[1]["window"]
        self.set_date("2031-02-15")
        first = self.export()
        self.assertEqual(self.month.allow(CUSTOMER, cost=5000)[0], 200)
        self.assertEqual(self.month.allow(CUSTOMER, cost=2.5, action="refund", window=window)[0], 200)
        self.quota(f"set month {CUSTOMER} --remove")
        self.assertEqual(self.month.allow(CUSTOMER)[0], 429)
        self.set_date("2031-03-20")
        self.assertEqual(self.month.allow(CUSTOMER)[1]["capacity"], 549)
        self.set_date("2031-04-02")
        self.assertIn("use --closed for billing", self.quota("usage month --csv").err)
        self.set_date("2031-05-02")
        last = self.export()
        self.assertLessEqual(first.items(), last.items())
        self.assertEqual(list(last.values()), [
            (CUSTOMER, "2031-01-15T00:00:00Z", "2031-02-15T00:00:00Z", "100000", "80000", "0", "false"),
            (CUSTOMER, "2031-02-15T00:00:00Z", "2031-03-15T00:00:00Z", "100000", "5000", "-2.5", "false"),
            (CUSTOMER, "2031-03-15T00:00:00Z", "2031-04-01T00:00:00Z", "549", "1", "0", "false")])
        self.assertRegex(min(last), r"^month/[0-9a-f]{30}/\d+$")
        periods = self.holdfast.json("quota", "usage", "month", CUSTOMER, "--closed")["periods"]
        self.assertEqual([(period["id"], period["adjustment_milli"]) for period in periods],
                         list(zip(last, (0, -2500, 0))))
        self.assertRegex(self.quota("usage month --closed").out, rf"100,000 +5,000 +-2\.5  - +{CUSTOMER}\n")
        self.quota("set month --no-store-keys")
        self.assertEqual({key: row[0] for key, row in self.export().items()}, dict.fromkeys(last, ""))

    def test_a_downgrade_leaves_at_worst_an_empty_bucket(self):
        self.quota("create rate --per-key --rate 60/h")
        self.quota("set rate acme --rate 5000/h")
        self.quota("take rate acme --cost 3000")
        self.quota("set rate acme --remove")
        self.assertLessEqual(self.holdfast.json("quota", "take", "rate", "acme", code=75)["retry_after_ms"], 60_000)

    def test_a_job_that_bills_the_previous_window_sees_a_cancelled_plan_once(self):
        self.quota("set month acme --limit 100000/month --start-day 15")
        self.quota("take month acme --cost 80000")
        bills = {}
        for day in ("2031-02-15", "2031-02-16", "2031-03-01", "2031-03-16"):
            self.set_date(day)
            for row in csv.DictReader(io.StringIO(self.quota("usage month --csv").out)):
                if float(row["previous_used"] or 0):
                    bills[row["previous_start"]] = row["previous_used"]
            if day == "2031-02-15":
                self.quota("set month acme --remove")
        self.assertEqual(bills, {"2031-01-15T00:00:00Z": "80000"})
        self.assertEqual(list(self.export().values()),
                         [("acme", "2031-01-15T00:00:00Z", "2031-02-15T00:00:00Z", "100000", "80000", "0", "false")])

    def test_a_limit_is_raised_over_http_without_moving_the_billing_day(self):
        self.quota("set month acme --limit 100000 --start-day 15")
        self.month.manage("set-plans", changes=[{"key": "acme", "plan": {"tokens": 500_000 * TOKEN},
                                                 "keep_start_day": True}])
        self.assertEqual(self.holdfast.json("quota", "usage", "month", "acme")["plan"],
                         {"tokens_milli": 500_000 * TOKEN, "start_day": 15})

    def test_the_response_to_a_charge_says_what_is_not_owed(self):
        self.assertNotIn("capped", self.month.allow("acme", cost=1500, action="charge")[1])
        response = self.month.allow("acme", cost=600.5, action="charge")[1]
        self.assertEqual((response["used"], response["capped"]), (2100.5, 100.5))


if __name__ == "__main__":
    harness.main()
