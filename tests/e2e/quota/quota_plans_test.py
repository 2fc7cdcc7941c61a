"""Tests the commands for plans and usage, on a real server."""

import concurrent.futures
import csv
import datetime
import hashlib
import io
import signal
from typing import Any

from lib import harness
from lib.rpc_classes import grpc, messages_of

LONG_KEY = "customer-with-a-long-name"
# The months begin on a day that is not near, so that no window ends while a test runs.
FAR_DAY = 15 if not 13 <= datetime.datetime.now(datetime.timezone.utc).day <= 16 else 1


class PlansCase(harness.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.holdfast = self.server()
        self.quota(f"create plan --per-key --limit 100/month --window-offset {FAR_DAY - 1}d --allow-refund")

    def quota(self, line: str, *words: str, code: int = 0) -> dict:
        return self.holdfast.json("quota", *line.split(), *words, code=code)

    def run_quota(self, line: str, *words: str) -> harness.Answer:
        return self.holdfast.run("quota", *line.split(), *words)

    def file(self, text: str, encoding: str = "utf-8") -> str:
        with open(self.path("plans.csv"), "w", encoding=encoding, newline="") as file:
            file.write(text)
        return file.name

    def plans(self, pool: str = "plan") -> dict:
        return {row["key"]: row["plan"] for row in self.quota(f"usage {pool} --plans")["keys"]}


class OneKey(PlansCase):
    def test_a_key_keeps_its_count_through_every_change(self) -> None:
        self.quota("take plan acme --cost 80")
        first = self.run_quota("set plan --key acme --limit 10/month")
        self.assertRegex(first.out, r"(?m)^plan +10/month$")
        self.assertEqual(first.err, "")
        self.quota("take plan acme", code=75)
        self.quota("take plan other --cost 50")
        changed = self.quota(f"set plan acme --start-day {FAR_DAY}")
        self.assertEqual(changed["change"], "changed")
        self.assertEqual(changed["plan"], {"tokens_milli": 10_000, "start_day": FAR_DAY})
        self.quota("set plan --limit 200/month")
        bucket = self.quota("get plan acme")
        self.assertEqual((bucket["used_milli"], bucket["limit_milli"], bucket["plans"]), (80_000, 10_000, 1))
        self.assertEqual(self.quota("set plan acme --remove")["change"], "removed")
        self.assertEqual(self.quota("take plan acme")["remaining_milli"], 119_000)

    def test_a_plain_number_is_a_limit_in_the_window_of_the_pool(self) -> None:
        self.quota("create hourly --per-key --limit 5/h")
        for pool, unit in (("plan", "month"), ("hourly", "h")):
            self.assertRegex(self.run_quota(f"set {pool} acme --limit 5000").out, rf"(?m)^plan +5,000/{unit}$")
            self.assertRegex(self.run_quota(f"set {pool} --limit 2k").out, rf"(?m)^limit +2,000/{unit}$")
        self.quota("create bucket --per-key --rate 5/s")
        for line in ("set bucket acme", "set bucket"):
            self.assert_error(self.run_quota(line, "--limit", "5", "--json"), 64, contains="token bucket")

    def test_a_mistake_names_its_field_and_changes_nothing(self) -> None:
        self.quota("create bucket --per-key --rate 5/s")
        self.quota("create plain --limit 5/h")
        for line, field, contains in (
                ("set plan a --limit 5/d", "limit", "5/d has another window than the pool, which admits 100/month"),
                ("set plan a --rate 5/s", "rate", "100/month"), ("set bucket a --limit 5/h", "limit", "5/s"),
                ("set plan a --start-day 32", "start_day", "32"), ("set bucket a --start-day 2", "start_day", "months"),
                ("set plan a --shadow", "key", "whole pool"), ("set plan a", "key", "no option"),
                ("set plan a --remove --start-day 2", "key", "at once"), ("set plan --remove", "key", "name the key"),
                ("set plain a --limit 1/h", "key", "not per key"), ("set plain --store-keys", "store_keys", "per key"),
                ("usage plan a --plans", "plans", "all keys"), ("usage plan --csv", "csv", "both")):
            with self.subTest(line):
                self.assert_error(self.run_quota(line, "--json"), 64, field=field, contains=contains)
        for empty_key in ([""], ["--key", ""]):
            self.assert_error(self.run_quota("set plan --limit 0/month --json", *empty_key), 64, contains="empty")
        self.assertEqual(self.quota("set plan a --remove")["change"], "none")
        self.quota("set plan --no-store-keys")

    def test_a_limit_of_zero_refuses_everything(self) -> None:
        self.quota("create closed --per-key --rate 0/s")
        self.quota("set closed paying --rate 5/s")
        self.quota("take closed paying")
        self.quota("set plan banned --limit 0/month")
        for bucket in ("closed other", "plan banned"):
            refused = self.quota(f"take {bucket}", code=75)
            self.assertEqual((refused["reason"], refused["limit_milli"]), ("EMPTY", 0))
            self.assertIn("the limit is 0", self.quota(f"explain {bucket}")["why"])
        for line in ("list", "top --once", "get closed", "usage closed"):
            self.assertEqual(self.run_quota(line).code, 0, line)

    def test_a_kept_burst_gets_a_warning(self) -> None:
        self.quota("create bucket --per-key --rate 1000/min")
        self.assertNotIn("warning", self.quota("set bucket acme --rate 5000/min"))
        self.assertIn("--burst 10 ", self.quota("set bucket --rate 10/min")["warning"])
        self.assertIn("--burst 50 ", self.quota("set bucket acme --rate 50/min")["warning"])

    def test_a_month_can_begin_on_the_31st(self) -> None:
        self.quota("create late --limit 10/month --window-offset 30d")
        self.quota("set plan acme --start-day 31")
        for bucket in ("late", "plan acme"):
            start = datetime.datetime.fromtimestamp(self.quota(f"take {bucket}")["window_start"], datetime.timezone.utc)
            self.assertEqual((start + datetime.timedelta(days=1)).day, 1)

    def test_a_secret_key_is_hashed_by_every_command(self) -> None:
        hashed = "sha256:" + hashlib.sha256(b"secret").hexdigest()[:32]
        self.quota("import plan --hash-key", self.file("key,limit\nsecret,7\n"))
        self.assertEqual(self.quota("set plan secret --hash-key --limit 8/month")["change"], "changed")
        self.assertEqual(self.quota("take plan secret --hash-key")["key"], hashed)
        self.assertEqual(self.quota("get plan --key secret --hash-key")["remaining_milli"], 7000)
        self.assertEqual(self.quota("usage plan secret --hash-key")["current"]["used_milli"], 1000)
        self.assertEqual(list(self.plans()), [hashed])


class Usage(PlansCase):
    def test_overage_is_counted(self) -> None:
        self.quota("charge plan acme --cost 350")
        self.quota("charge plan acme --cost 0.30000000000000004")
        self.quota("charge plan acme --cost 1e-7")
        answer = self.run_quota("usage plan acme --json")
        self.assertEqual(answer.err, "")
        current = answer.json["current"]
        self.assertEqual((current["used_milli"], current["limit_milli"], current["remaining_milli"]),
                         (350_301, 100_000, 0))
        self.assertEqual(self.quota("get plan acme")["used_milli"], 350_301)

    def test_a_refund_corrects_the_window_that_it_names(self) -> None:
        self.quota("create short --limit 100/3s --allow-refund")
        window = self.quota("take short --cost 40")["window_start"]
        self.quota(f"refund short --cost 5 --window {window - 3600}")
        self.quota(f"refund short --cost 15 --window {window}")

        def previous() -> dict | None:
            usage = self.quota("usage short")
            return usage["previous"] if usage["current"]["window_start"] > window else None

        self.assertEqual(harness.wait_until(previous, "the next window"), {
            "used_milli": 25_000, "limit_milli": 100_000, "remaining_milli": 75_000, "window_start": window,
            "window_end": window + 3})

    def test_an_export_marks_a_period_that_may_have_been_billed(self) -> None:
        page = messages_of("proto", "holdfast/v1/central_quota.proto")["holdfast.v1.ListKeyUsageResponse"](keys=[
            {"key": "acme", "closed": [{"used": 7000, "start": 0, "end": 86400, "maybe_billed": True},
                                       {"used": 9000, "start": 86400, "end": 172800}]}]).SerializeToString()
        relay = Relay(self, lambda method, request, _, forward: page if method == "ListKeyUsage" else forward(request))
        as_json = relay.words("usage plan --closed")
        as_text = [word for word in as_json if word != "--json"]
        self.assertEqual([period["maybe_billed"] for period in harness.run(*as_json).json["periods"]], [True, False])
        self.assertEqual([row[-1] for row in csv.reader(io.StringIO(harness.run(*as_text, "--csv").out))],
                         ["maybe_billed", "true", "false"])
        self.assertEqual([line.split()[-2] for line in harness.run(*as_text).out.splitlines()],
                         ["maybe_billed", "yes", "-"])

    def test_a_refund_accepts_the_window_of_an_export(self) -> None:
        seconds = self.quota("take plan acme --cost 40")["window_start"]
        exported = next(csv.DictReader(io.StringIO(self.run_quota("usage plan --csv").out)))["window_start"]
        for window, contains in ((f"{seconds}000", "milliseconds"), ("2999-01-01T00:00:00Z", "future"),
                                 ("yesterday", "neither"), (exported[:-1], "neither")):
            self.assert_error(self.run_quota("refund plan acme --json --window", window), 64, field="window",
                              contains=contains)
        self.assertEqual(self.quota("refund plan acme --cost 15 --window", exported)["used_milli"], 25_000)
        self.assertEqual(self.quota("refund plan acme --window 2020-01-01T01:00:00+01:00")["used_milli"], 25_000)

    def test_long_keys_are_listed_once_they_are_stored(self) -> None:
        self.quota("take plan", LONG_KEY)
        listed = self.run_quota("usage plan --json")
        self.assertEqual(listed.json["keys"][0]["key_hash"], hashlib.sha256(LONG_KEY.encode()).hexdigest()[:30])
        self.assertEqual(listed.err.count("--store-keys"), 1)
        self.quota("set plan --store-keys")
        self.quota("set plan --limit 50/month")
        self.quota("take plan", LONG_KEY)
        self.assertRegex(self.run_quota("usage plan").out, rf"(?m)^ +2 +50 +48 .* {LONG_KEY}$")
        self.quota("set plan --no-store-keys")
        self.assertFalse(self.quota("get plan")["store_keys"])

    def test_keys_stay_text_and_an_export_can_be_imported(self) -> None:
        for key in ("=1+1", "+49", "-1", "@a", "\ta", "\r=a", "007", "'a", "\x1b[2J", "a,\"b\"", "\u00e4"):
            self.assertEqual(self.run_quota("set plan --limit 1.234/month --start-day 30 --", key).code, 0)
        self.assertNotRegex(self.run_quota("usage plan").out, "[\x1b\t]")
        for line in ("usage plan --csv", "usage plan --csv --plans"):
            exported = self.run_quota(line).out
            rows = list(csv.DictReader(io.StringIO(exported)))
            self.assertEqual([(row["key"][0] in "=+-@\t\r", float(row["limit"])) for row in rows],
                             [(False, 1.234)] * 11)
        self.quota("create copy --per-key --limit 5/month")
        self.quota("import copy", self.file(exported))
        self.assertEqual(self.plans("copy"), self.plans())


class Import(PlansCase):
    def test_a_file_is_counted_and_then_applied(self) -> None:
        for key in ("same", "raised", "gone", "unlisted"):
            self.quota(f"set plan {key} --limit 5/month --start-day 31")
        path = self.file("Key;Limit;Notes\r\nsame;5;x\r\n\r\nraised;1.000,5\r\ngone;remove\r\nnew;2k/month\r\n",
                         "utf-16")
        counts = {"outcome": "OK", "pool": "plan", "rows": 4, "added": 1, "changed": 1, "removed": 1, "unchanged": 1,
                  "lowered": 0}
        self.assertEqual(self.quota("import plan --dry-run", path), {**counts, "dry_run": True})
        with open(path, "rb") as file:
            answer = harness.run("quota", "import", "plan", "-", "--json", "--endpoints", self.holdfast.address,
                                 stdin=file)
        self.assertEqual(answer.json, counts)
        self.assertIn("Notes", answer.err)
        kept = {"tokens_milli": 5000, "start_day": 31}
        self.assertEqual(self.plans(), {"same": kept, "unlisted": kept, "new": {"tokens_milli": 2_000_000},
                                        "raised": {"tokens_milli": 1_000_500, "start_day": 31}})

    def test_no_limit_is_lowered_unnoticed(self) -> None:
        self.quota("import plan", self.file("Customer ID,limit\npro,5000\nteam,9000\nbig,Unlimited\n"))
        before = self.plans()
        self.assertEqual(before["big"], {"tokens_milli": 10**15})
        answer = self.run_quota("import plan", self.file("customer_id,limit,start_day\nteam,7000,\npro,,15\n"))
        self.assertEqual((answer.code, self.plans()), (64, before))
        self.assertIn("line 3: the limit is empty, but the key has one of its own", answer.err)
        answer = self.run_quota("import plan --json", self.file(
            "customer_id,limit,start_day\nteam,7000,\npro,default,15\nnew,,3\nbig,unlimited/month,\n"))
        self.assertEqual((answer.json["lowered"], self.plans()["pro"]), (2, {"start_day": 15}))
        self.assertRegex(answer.err, r"that of the pool, in line 4.*\n.*lowers a key's limit, in lines 2, 3")
        self.quota("import plan", self.file("key,limit\npro,default\n"))
        self.assertEqual(self.plans()["pro"], {"start_day": 15})
        self.assertIn("start_day takes a key's own away, in line 2",
                      self.run_quota("import plan", self.file("key,limit,start_day\npro,5000,\n")).err)
        self.quota("create bucket --per-key --rate 5/s")
        self.quota("import bucket", self.file("key,rate\nbig,unlimited\n"))
        self.quota("take bucket big --cost 1G")
        self.assertEqual(self.quota("set plan team --limit unlimited")["plan"], before["big"])

    def test_one_bad_row_stops_the_whole_file(self) -> None:
        rows = "".join(f"k{number},5\n" for number in range(600))
        answer = self.run_quota("import plan", self.file(f"key,limit\n{rows}k7,6\n1.2E+15,5\n"))
        self.assertEqual(answer.code, 64)
        self.assertRegex(answer.err, r"line 602: .*line 9.*\n.*line 603: .*rounded.*\n.*nothing was imported")
        self.quota("import plan --dry-run", self.file(f"key,limit\n{rows}"))
        self.assertEqual(self.plans(), {})

    def test_many_rows_take_several_calls_and_pages(self) -> None:
        days = {f"k{number}": number % 31 + 1 for number in range(2300)}
        path = self.file("key,limit,start_day\n" + "".join(f"{key},5,{day}\n" for key, day in days.items()))
        self.assertEqual(self.quota("import plan", path)["added"], 2300)
        path = self.file("key,limit\n" + "".join(f"{key},6\n" for key in days))
        self.assertEqual(self.quota("import plan", path)["changed"], 2300)
        self.assertEqual(self.plans(), {key: {"tokens_milli": 6000, "start_day": day} for key, day in days.items()})
        self.assertEqual(len(self.run_quota("usage plan --csv").out.splitlines()), 2301)


class Relay(grpc.GenericRpcHandler):
    """Forwards calls to a server. `edit` gets the method, the request, the context and a function that forwards."""

    def __init__(self, test: PlansCase, edit: Any) -> None:
        self.channel, self.edit = grpc.insecure_channel(test.holdfast.address), edit
        self.address = f"127.0.0.1:{harness.free_port()}"
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [self])
        server.add_insecure_port(self.address)
        server.start()
        test.addCleanup(self.channel.close)
        test.addCleanup(server.stop, None)

    def service(self, details: Any) -> Any:
        forward = self.channel.unary_unary(details.method)
        return grpc.unary_unary_rpc_method_handler(
            lambda request, context: self.edit(details.method.rpartition("/")[2], request, context, forward))

    def words(self, line: str) -> list[str]:
        return ["quota", *line.split(), "--endpoints", self.address, "--json"]


class Interrupted(PlansCase):
    def import_with(self, on_call: Any, name: str = "SetKeyPlans", number: int = 2) -> harness.Answer:
        calls = []

        def edit(method: str, request: bytes, context: Any, forward: Any) -> bytes:
            calls.append(method)
            if method == name and calls.count(method) == number:
                on_call(context, command)
            return forward(request)

        path = self.file("key,limit\n" + "".join(f"k{number},5\n" for number in range(20_000)))
        command = harness.Background(Relay(self, edit).words(f"import plan {path}"))
        self.addCleanup(command.close)
        answer = command.wait()
        self.assertEqual(answer.json["next_line"] - 2, self.quota("get plan")["plans"])
        return answer

    def test_a_failure_says_how_far_the_import_got(self) -> None:
        answer = self.import_with(lambda context, _: context.abort(grpc.StatusCode.PERMISSION_DENIED, "revoked"))
        self.assertEqual((answer.code, answer.json["added"]), (77, 500))

    def test_so_does_a_signal(self) -> None:
        answer = self.import_with(lambda _, command: command.send(signal.SIGINT))
        self.assertEqual((answer.code, answer.json["outcome"]), (75, "CANCELLED"))

    def test_an_import_that_ends_before_its_first_rows_says_so(self) -> None:
        answer = self.import_with(lambda _, command: command.send(signal.SIGINT), "DescribeCentralPool", 1)
        self.assertEqual((answer.code, answer.json["note"]), (75, "nothing was imported"))


if __name__ == "__main__":
    harness.main()
