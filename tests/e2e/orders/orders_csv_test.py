"""`holdfast-orders import` and `export`, against a running service and on a store that they open themselves."""

import csv
import datetime
import hashlib
import http.server
import io
import json
import os
import pathlib
import re
import signal
import subprocess
import threading
import urllib.parse

from lib import harness
from lib import orders


class FailingProxy(http.server.ThreadingHTTPServer):
    """Forwards reads, and the first `writes` writes. The response to the last of those and to all later ones is 503."""

    def __init__(self, service, writes):
        self.service, self.writes = service, writes
        super().__init__(("127.0.0.1", harness.free_port()), self.Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.failing = threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            reply = self.server.service.get(self.path)
            self.reply(reply.status, reply.text)

        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            self.server.writes -= 1
            if self.server.writes >= 0:
                reply = self.server.service.post(self.path, body, key=self.headers["Idempotency-Key"])
            if self.server.writes > 0:
                self.reply(reply.status, reply.text)
            else:
                self.reply(503, "")
                self.server.failing.set()

        def reply(self, status, text):
            self.send_response(status)
            self.end_headers()
            self.wfile.write(text.encode())

        def log_message(self, *_):
            pass


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def digest(text):
    return hashlib.sha256(text.encode()).hexdigest()[:32]


class CsvCase(orders.TestCase):
    def setUp(self):
        super().setUp()
        self.shop = self.service("serve", "--data-dir", self.path("orders"))
        self.where = ("--server", self.shop.url)

    def save(self, text, encoding="utf-8"):
        with open(self.path("stock.csv"), "w", encoding=encoding, newline="") as file:
            file.write(text)
        return self.path("stock.csv")

    def load(self, text, *flags, encoding="utf-8", code=0):
        return self.tool("import", self.save(text, encoding), *self.where, *flags, code=code)

    def load_text(self, text, *flags):
        """Returns the lines that a person sees."""
        done = subprocess.run([orders.program(), "import", self.save(text), *self.where, *flags], text=True,
                              env=self.environment(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=harness.DEADLINE, check=False)
        return [line for line in done.stdout.splitlines() if "ing: " not in line or "warning: " in line]

    def deliver_as_released(self, rows, batch="", sent=None):
        """Books the first `sent` of the rows, each a name and a body, under the keys of release 0.2.0."""
        ordered = sorted(rows, key=lambda row: (row[0], compact(row[1])))
        content = compact({"add": True, "batch": batch}) + "".join(compact(sku) + compact(to) for sku, to in ordered)
        for sku, body in rows[:sent]:
            self.shop.post(f"/v1/items/{urllib.parse.quote(sku)}/receipts", body,
                           key=f"import-{digest(content)}-{ordered.index((sku, body)) + 1}")

    def interrupt(self, text, *flags, writes):
        """Runs an import that is stopped after so many writes, and returns its report."""
        proxy = FailingProxy(self.shop, writes)
        self.addCleanup(proxy.server_close)
        self.addCleanup(proxy.shutdown)
        command = [orders.program(), "import", self.save(text), *flags, "--server", proxy.url, "--concurrency", "1"]
        with subprocess.Popen([*command, "-o", "json"], env=self.environment(), text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL) as process:
            self.assertTrue(proxy.failing.wait(harness.DEADLINE))
            process.send_signal(signal.SIGINT)
            return json.loads(process.stdout.read())

    def assert_warns(self, report, text):
        self.assertIn(text, " ".join(warning["message"] for warning in report["warnings"]))

    def now(self):
        """Returns a time that lies between all earlier and all later entries of the ledger."""
        def read_clock():
            return datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")
        for _ in range(2):
            moment = read_clock()
            harness.wait_until(lambda before=moment: read_clock() > before, "the next millisecond")
        return moment

    def stock(self):
        return {item["item"]: item["available"] for item in self.shop.get("/v1/items?limit=1000").json["items"]}

    def export(self, *flags, code=0, stdout=subprocess.PIPE):
        done = subprocess.run([orders.program(), "export", *self.where, *flags], env=self.environment(), stdout=stdout,
                              stderr=subprocess.PIPE, timeout=harness.DEADLINE, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def rows(self, *flags, delimiter=","):
        text = self.export(*flags).stdout.decode("utf-8-sig")
        return list(csv.DictReader(io.StringIO(text, newline=""), delimiter=delimiter))


class Deliveries(CsvCase):
    def test_the_same_rows_are_received_once_however_they_are_saved(self):
        first = self.load('sku,quantity\nrope,"1,200"\n3/4" pipe?,5\nrope,1\nnail,0\n', "--add")
        self.assertEqual((first["imported"], first["skipped"], first["new_items"]), (3, 1, 2))
        resaved = 'Delivery\r\n\r\nQty\tSKU\r\n5,0\t"3/4"" pipe?"\r\n0\tnail\r\n1\trope\r\n1 200\trope\r\n'
        again = self.load(resaved, "--add", encoding="utf-16")
        self.assertEqual((again["imported"], again["imported_before"]), (0, 3))
        self.assertEqual(self.stock(), {"rope": 1201, '3/4" pipe?': 5})
        self.load(resaved, "--add", "--batch", "second")
        self.assertEqual(self.stock(), {"rope": 2402, '3/4" pipe?': 10})

    def test_a_bad_row_keeps_all_rows_from_being_sent(self):
        invalid = self.load("sku,quantity\nrope,1\nnail,l0\nhook,1.5\n", "--add", code=64)
        self.assertEqual([problem["message"] for problem in invalid["problems"]],
                         ['line 3: quantity "l0" is not a number', 'line 4: quantity "1.5" is not a whole number'])
        self.shop.post("/v1/items/hook/receipts", {"quantity": 1, "currency": "EUR"})
        refused = self.load("sku,quantity,currency\nrope,1,EUR\nhook,1,USD\n", "--add", code=75)
        self.assertEqual(refused["problems"], [{"message": 'line 3: "hook" is sold in EUR, not in USD'}])
        self.assertEqual(self.stock(), {"hook": 1})

    def test_an_interrupted_import_is_finished_by_the_same_command(self):
        text = "sku,quantity\n" + "".join(f"item-{number},7\n" for number in range(40))
        proxy = FailingProxy(self.shop, writes=10)
        self.addCleanup(proxy.server_close)
        self.addCleanup(proxy.shutdown)
        command = [orders.program(), "import", self.save(text), "--add", "--server", proxy.url, "--concurrency", "1"]
        with subprocess.Popen([*command, "-o", "json"], env=self.environment(), text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as process:
            self.assertTrue(proxy.failing.wait(harness.DEADLINE))
            progress = (json.loads(line) for line in process.stderr)
            self.assertIn({"step": "importing", "done": 9, "total": 40}, progress)
            process.send_signal(signal.SIGINT)
            report = json.loads(process.stdout.read())
        self.assertEqual((process.returncode, report["imported"], report["remaining"]), (-signal.SIGINT, 9, 31))
        rest = self.load(text, "--add")
        self.assertEqual((rest["imported_before"], rest["imported"]), (10, 30))
        self.assertEqual(list(self.stock().values()), [7] * 40)

    def test_both_commands_can_open_a_store_and_an_export_has_every_page(self):
        self.shop.kill()
        self.where = ("--data-dir", self.path("orders"))
        text = "sku;quantity\n" + "".join(f"größe-{number};{number}\n" for number in range(1, 602))
        self.assertIn("--encoding", self.load(text, "--add", encoding="cp1252", code=64)["error"]["message"])
        self.load(text, "--add", "--encoding", "windows-1252", encoding="cp1252")
        self.assertEqual(sorted((int(row["received"]), row["item"]) for row in self.rows()),
                         [(number, f"größe-{number}") for number in range(1, 602)])


class Batches(CsvCase):
    def deliver(self, rows, *flags, code=0):
        return self.load("sku,quantity\n" + rows, "--add", "--batch", "PO-7", *flags, code=code)

    def check_corrections(self):
        self.deliver("rope,30\nhook,1\nrope,5\n")
        refused = self.deliver("nail,2\nhook,10\nrope,5\nrope,30\n", code=75)
        self.assertIn("--correct", refused["error"]["message"])
        self.assertEqual(refused["problems"],
                         [{"message": 'line 3: this batch has booked 1 of "hook", but the file has 10'}])
        self.assertEqual(self.stock(), {"rope": 35, "hook": 1})
        for imported in (2, 0):
            self.assertEqual(self.deliver("nail,2\nhook,10\nrope,5\nrope,30\n", "--correct")["imported"], imported)
            self.assertEqual(self.stock(), {"rope": 35, "hook": 10, "nail": 2})
        self.deliver("nail,2\nnail,2\n", "--correct")
        self.deliver("rope,30\nhook,0\n", "--correct")
        self.assertEqual(self.stock(), {"rope": 30, "hook": 0, "nail": 4})
        self.shop.post("/v1/orders", orders.order("rope", 29))
        self.assertIn("only 1 are available", self.deliver("rope,3\n", "--correct", code=75)["problems"][0]["message"])

    def test_an_edited_delivery_books_only_what_has_changed(self):
        self.check_corrections()

    def test_the_same_on_dynamodb(self):
        self.shop = self.service("serve", *self.tables()[1])
        self.where = ("--server", self.shop.url)
        self.check_corrections()

    def test_a_user_can_correct_a_batch_after_a_restore_has_replayed_it(self):
        token, config = self.path("token"), self.path("orders.toml")
        pathlib.Path(token).write_text("the-token-of-the-till-0123456789abcdef")
        pathlib.Path(config).write_text(f"[[identity]]\nname = 'till'\nrole = 'user'\ntoken_file = '{token}'\n")
        self.tool("backup", self.path("backup"), *self.where)
        self.shop.kill()
        self.shop.start("--config", config, "--events", self.path("events"))
        self.where += ("--token-file", token)
        self.deliver("rope,30\nhook,1\n")
        self.deliver("rope,20\nhook,1\n", "--correct")
        events = pathlib.Path(self.path("events"))
        harness.wait_until(lambda: events.exists() and events.read_text().count("\n") == 3, "three events")
        self.shop.kill()
        self.tool("recover", "--data-dir", self.path("backup"), "--from", self.path("events"))
        self.shop = self.service("serve", "--data-dir", self.path("backup"), "--config", config)
        self.where = ("--server", self.shop.url, "--token-file", token)
        self.assertEqual(self.deliver("rope,20\nhook,4\n", "--correct", "--dry-run")["changes"],
                         [{"line": 3, "sku": "hook", "action": "add", "before": 1, "after": 4}])

    def test_another_file_under_a_used_name_is_refused_although_its_rows_are_the_same(self):
        self.deliver("rope,30\nhook,5\n")
        for rows in ("rope,30\nlamp,2\n", "rope,30\n", "rope,30\nhook,5\nhook,1\n"):
            self.assertRegex(self.deliver(rows, code=75)["error"]["message"], "--correct.*new --batch")
        self.assertEqual(self.stock(), {"rope": 30, "hook": 5})
        self.deliver("peg,1\n")
        for flags, imported in ((["--correct"], 1), ([], 0)):
            self.assertEqual(self.deliver("rope,30\nlamp,2\n", *flags)["imported"], imported)
        self.assertEqual(self.stock(), {"rope": 30, "hook": 5, "peg": 1, "lamp": 2})

    def test_an_interrupted_batch_is_finished_by_the_same_command(self):
        rows = "rope,1\nrope,1\nhook,2\n"
        self.interrupt("sku,quantity\n" + rows, "--add", "--batch", "PO-7", writes=1)
        self.assertEqual(self.deliver(rows)["imported"], 2)
        self.assertEqual(self.stock(), {"rope": 2, "hook": 2})

    def test_an_edited_count_needs_a_time_if_the_stock_of_an_unchanged_row_has_changed(self):
        def count(hooks, *flags, code=0):
            return self.load(f"sku,quantity\nrope,10\nhook,{hooks}\n", "--batch", "June", "--currency", "EUR", *flags,
                             code=code)
        count(1)
        self.assertEqual(count(2)["imported_before"], 1)
        counted = self.now()
        self.shop.post("/v1/orders", orders.order("rope", 3))
        self.assertEqual(count(2)["imported_before"], 2)
        for hooks in (1, 3):
            self.assertIn("--as-of", count(hooks, code=75)["error"]["message"])
        self.assertEqual(self.stock(), {"rope": 7, "hook": 2})
        count(3, "--as-of", counted)
        self.assertEqual(self.stock(), {"rope": 7, "hook": 3})

    def test_a_batch_of_release_0_2_0_is_recognized_only_in_the_same_file(self):
        self.deliver_as_released([(sku, {"quantity": 1}) for sku in ("rope", "hook", "nail")], "PO-7", sent=2)
        self.assertEqual(self.deliver("rope,1\nhook,1\nnail,1\n")["imported"], 1)
        refused = self.deliver("rope,1\nhook,2\nnail,1\n", "--correct", code=75)
        self.assertIn("nothing to correct", refused["error"]["message"])
        self.assertEqual(self.stock(), {"rope": 1, "hook": 1, "nail": 1})

    def deliver_as_release_0_3_0(self, sku, body):
        name = compact({"add": True, "batch": "PO-7", "sku": sku})
        self.shop.post(f"/v1/items/{sku}/receipts", body, key=f"batch-{digest(name)}-1")

    def test_a_batch_of_release_0_3_0_is_repeated_with_a_warning_and_continued_as_a_correction(self):
        self.deliver_as_release_0_3_0("rope", {"quantity": 30})
        self.assert_warns(self.deliver("rope,30\n"), "new --batch")
        self.deliver("rope,30\nhook,1\n", code=75)
        self.deliver("rope,30\nhook,1\n", "--correct")
        self.assertEqual(self.stock(), {"rope": 30, "hook": 1})

    def test_a_batch_that_both_releases_have_booked_is_not_corrected(self):
        self.deliver_as_released([("rope", {"quantity": 30}), ("hook", {"quantity": 1})], "PO-7")
        self.deliver_as_release_0_3_0("hook", {"quantity": 9, "metadata": {"import-" + digest(""): "same batch"}})
        self.assertIn("count the items", self.deliver("rope,30\nhook,10\n", "--correct", code=75)["error"]["message"])
        self.assertEqual(self.stock(), {"rope": 30, "hook": 10})

    def test_a_batch_that_another_caller_has_begun_is_not_booked_again(self):
        self.deliver("rope,30\n")
        self.shop.kill()
        self.where = ("--data-dir", self.path("orders"))
        self.assertIn("another caller", self.deliver("rope,30\n", code=75)["error"]["message"])

    def test_an_edited_delivery_without_a_name_is_booked_in_full(self):
        for hooks in (1, 10):
            self.load(f"sku,quantity\nrope,30\nhook,{hooks}\n", "--add")
        self.assertEqual(self.stock(), {"rope": 60, "hook": 11})

    def test_a_removed_item_is_not_taken_for_imported(self):
        self.deliver("rope,30\n")
        self.tool("remove", "rope", *self.where)
        self.assertIn("was removed", self.deliver("rope,30\n")["warnings"][0]["message"])

    def test_only_a_batch_that_has_booked_something_can_be_corrected(self):
        self.load("sku,quantity\nrope,30\n", "--add")
        self.load("sku,quantity\nhook,1\n", "--add", "--batch", "PO-77")
        for rows in ("rope,31\n", "hook,2\n"):
            self.assertIn("nothing to correct", self.deliver(rows, "--correct", code=75)["error"]["message"])
        self.assertEqual(self.stock(), {"rope": 30, "hook": 1})

    def test_a_correction_is_not_booked_on_top_of_a_later_count(self):
        self.load("sku,quantity\npeg,2\n", "--currency", "EUR")
        self.deliver("rope,1\nhook,9\npeg,1\n")
        self.load("sku,quantity\nrope,10\nhook,5\nnail,4\n", "--currency", "EUR")
        report = self.deliver("rope,10\nhook,5\nnail,4\npeg,3\n", "--correct")
        self.assert_warns(report, "count it again (line 2 and 2 more)")
        self.assertEqual(self.stock(), {"rope": 10, "hook": 5, "nail": 4, "peg": 5})

    def test_a_removal_has_taken_back_a_misspelled_item(self):
        self.deliver("hok,5\n")
        self.tool("remove", "hok", *self.where)
        self.assertEqual(self.deliver("hok,0\nhook,5\n", "--correct")["warnings"], [])
        self.shop.post("/v1/items/hok/receipts", {"quantity": 7})
        self.deliver("hok,0\nhook,5\n", "--correct")
        self.assertEqual(self.stock(), {"hook": 5, "hok": 7})

    def test_only_a_run_with_nothing_to_do_mentions_a_new_batch(self):
        def mentions(rows, *flags):
            return "new --batch" in self.load_text("sku,quantity\n" + rows, "--add", "--batch", "PO-7", *flags)[-1]
        self.deliver("rope,1\n")
        self.assertFalse(mentions("rope,1\nhook,1\n", "--correct"))
        self.assertFalse(mentions("rope,1\nhook,2\n", "--correct"))
        self.assertTrue(mentions("rope,1\nhook,2\n"))


class AccidentalNames(CsvCase):
    def test_sums_and_dates_are_refused_unless_such_an_item_exists(self):
        names = ("Summe", "Gesamtergebnis:", "01. Feb", "3-Mar", "12. Mär")
        text = "sku;quantity\n" + "".join(f"{name};1\n" for name in (*names, "10-MAR", "2-set", "Feb-01"))
        self.assertEqual(len(self.load(text, "--add", code=75)["problems"]), len(names))
        for name in names:
            self.shop.post(f"/v1/items/{urllib.parse.quote(name)}/receipts", {"quantity": 1})
        self.assert_warns(self.load(text, "--add"), "made of its SKU (line 9)")
        self.assertEqual(self.stock()["Summe"], 2)


class Apostrophes(CsvCase):
    def test_a_number_loses_its_apostrophe_unless_an_item_has_it(self):
        self.shop.post("/v1/items/'7002/receipts", {"quantity": 1})
        report = self.load("sku,quantity\n'7001,5\n'7002,5\n'90s-shirt,5\n", "--add")
        self.assertIn("keeps being used (line 3)", report["warnings"][0]["message"])
        self.assertEqual(self.stock(), {"7001": 5, "'7002": 6, "'90s-shirt": 5})

    def test_an_import_that_the_release_began_books_nothing_twice(self):
        for batch in ("", "PO-7"):
            self.deliver_as_released([(sku, {"quantity": 5}) for sku in ("rope", "'7001", "'7002")], batch, sent=2)
            for imported in (1, 0):
                report = self.load("sku,quantity\nrope,5\n'7001,5\n'7002,5\n", "--add", "--batch", batch)
                self.assertEqual(report["imported"], imported)
        self.assertEqual(self.stock(), {"rope": 10, "'7001": 10, "7002": 10})


def sample(name):
    with open(os.path.join(orders.REPOSITORY, "examples", "stock", name + ".csv"), encoding="utf-8") as file:
        return file.read()


class ShopExports(CsvCase):
    def test_each_sample_imports_also_as_a_spreadsheet_saves_it(self):
        stock = {"rope-60": 12, "rope-70": 0, "4160": 1200}
        for name, flags, expected, skipped in (
                ("shopify-products", (), stock, {"no_sku": 1, "unpublished": 2, "not_tracked": 1, "no_item": 1}),
                ("shopify-products-new-headers", (), stock, {"unpublished": 2, "no_item": 1}),
                ("shopify-inventory-all-states", ("--location", "Warehouse"), stock, {"other_location": 3}),
                ("shopify-inventory-available", ("--location", "all"), stock | {"rope-60": 14, "rope-70": 3}, {}),
                ("woocommerce-products", (), stock | {"chalk": 8},
                 {"parent": 1, "stock_of_parent": 1, "not_tracked": 1, "unpublished": 2, "no_item": 1})):
            with self.subTest(name):
                flags += ("--currency", "EUR", "--batch", name)
                report = self.load(sample(name), *flags)
                self.assertEqual(self.stock(), expected)
                self.assertEqual({row["reason"]: row["rows"] for row in report["skipped_rows"]}, skipped)
                self.assertEqual(report["rows"], report["imported"] + report["skipped"])
                header, *rows = csv.reader(io.StringIO(sample(name).lstrip("\ufeff").replace("'", "")))
                saved = io.StringIO()
                csv.writer(saved, delimiter=";").writerows([["Stock in June"], header, *reversed(rows)])
                again = self.load(saved.getvalue(), *flags, encoding="utf-16")
                self.assertEqual((again["import"], again["imported"]), (report["import"], 0))

    def test_the_first_line_says_what_to_do_or_what_was_done(self):
        self.assertIn("--location", self.load_text(sample("shopify-inventory-available"))[0])
        self.assertIn("--currency EUR", self.load_text(sample("woocommerce-products"))[0])
        lines = self.load_text("sku,quantity,price,color,size\nrope,1,2,red,S\n", "--currency", "eur")
        self.assertEqual(lines[0].split(), ["imported", "1"])
        self.assertEqual([line for line in lines if "column" in line],
                         ['holdfast-orders: ignored the column "price" and 2 more'])

    def test_the_currency_of_an_existing_item_stays(self):
        self.shop.post("/v1/items/rope/receipts", {"quantity": 1, "currency": "CHF"})
        self.load("sku,quantity\nrope,5\nhook,5\n", "--currency", "EUR")
        self.assertEqual([self.shop.get("/v1/items/" + sku).json["currency"] for sku in ("rope", "hook")],
                         ["CHF", "EUR"])

    def test_an_export_does_not_sell_again_what_was_sold_or_reserved_since(self):
        text = sample("shopify-products")
        self.load(text, "--currency", "EUR")
        exported = self.shop.post("/v1/orders", orders.order("rope-60", 3)).json["at"]
        self.shop.post("/v1/reservations", orders.order("rope-60", 2))
        self.assertIn("--as-of", self.load(text, "--batch", "again", code=75)["error"]["message"])
        self.load(text, "--batch", "again", "--as-of", "2200-01-01", code=64)
        self.assertEqual(self.load(text, "--batch", "again", "--as-of", exported)["subtracted"], 3)
        self.assertEqual(self.stock()["rope-60"], 7)
        self.assertEqual(self.load(text, "--batch", "again")["imported"], 0)
        self.load(text, "--batch", "later", "--as-of", "now")
        self.assertEqual(self.stock()["rope-60"], 10)

    def sync(self, mugs, *flags, status="active"):
        return self.load("Handle,Variant SKU,Variant Inventory Qty,Status\n"
                         f"mug,mug,{mugs},{status}\ncap,cap,4,active\n", "--currency", "EUR", *flags)

    def test_an_export_as_of_now_is_always_a_new_count(self):
        for flags in (("--as-of", "now"), ("--as-of", "now", "--batch", "nightly")):
            for mugs in (5, 0, 0, 5):
                self.assertEqual(self.sync(mugs, *flags)["imported"], 2)
                self.assertEqual(self.stock(), {"mug": mugs, "cap": 4})
                self.shop.post("/v1/items/mug/receipts", {"quantity": 3})

    def test_an_export_that_equals_an_older_one_is_counted_only_with_a_time(self):
        self.sync(10)
        self.sync(0)
        self.assert_warns(self.sync(10), "pass its time as --as-of (line 2 and 1 more)")
        self.assertEqual(self.stock()["mug"], 0)
        exported = self.now()
        self.sync(10, "--as-of", exported)
        self.shop.post("/v1/orders", orders.order("mug", 1))
        self.assertEqual(self.sync(10, "--as-of", exported)["imported"], 0)
        self.assertEqual(self.stock()["mug"], 9)

    def test_an_export_with_fewer_units_than_are_reserved_leaves_none_available(self):
        self.sync(10)
        self.shop.post("/v1/reservations", orders.order("mug", 4))
        self.assert_warns(self.sync(0), "none are left available")
        self.assertEqual(self.stock()["mug"], 0)

    def test_a_draft_that_is_on_sale_here_causes_a_warning(self):
        self.assertEqual(self.sync(3, status="draft")["warnings"], [])
        self.sync(3)
        self.assert_warns(self.sync(3, status="archived"), "on sale here (line 2)")

    def test_whatever_an_export_marks_as_not_for_sale_causes_a_warning_if_it_has_units(self):
        for sku, text, *flags in (
                ("lamp", "ID,Type,SKU,Published,In stock?,Stock,Parent\n1,simple,lamp,1,0,,\n2,simple,hook,1,1,2,\n"),
                ("vase", "Handle,SKU,COO,Depot,Shop\nv,vase,,not stocked,9\nh,hook,,3,1\n", "--location", "Depot")):
            self.assertNotIn("not for sale", str(self.load(text, "--currency", "EUR", *flags)["warnings"]))
            self.shop.post(f"/v1/items/{sku}/receipts", {"quantity": 9})
            self.assert_warns(self.load(text, *flags), "on sale here (line 2)")
        chosen = "ID,SKU,Published,Stock\n1,coat,-1,7\n2,cap,-1,0\n3,hook,1,4\n"
        for _ in range(2):
            self.assert_warns(self.load(chosen, "--currency", "EUR"), "on sale here (line 2)")


class CountsWithATime(CsvCase):
    def count(self, rows, *flags):
        return self.load("sku,quantity\n" + rows, "--currency", "EUR", *flags)

    def check_later_entries(self):
        self.count("rope,10\nhook,10\nnail,10\npeg,0\nsame,10\n")
        counted = self.now()
        self.shop.post("/v1/items/rope/counts", {"quantity": 2})
        self.shop.post("/v1/items/same/counts", {"quantity": 10})
        self.tool("remove", "hook", *self.where)
        for sku in ("nail", "peg"):
            self.shop.post(f"/v1/items/{sku}/receipts", {"quantity": 5})
        for imported in (2, 0):
            report = self.count("rope,10\nhook,10\nnail,8\npeg,5\nsame,12\n", "--as-of", counted)
            self.assertEqual([(row["reason"], row["rows"]) for row in report["skipped_rows"]], [("overtaken", 3)])
            self.assertEqual(report["imported"], imported)
            self.assertEqual(self.stock(), {"rope": 2, "nail": 13, "peg": 5, "same": 10})
        self.count("nail,7\n", "--as-of", counted)
        self.assertEqual(self.stock()["nail"], 12)

    def test_a_later_count_or_removal_wins_and_a_later_receipt_stays(self):
        self.check_later_entries()

    def test_the_same_on_dynamodb(self):
        self.shop = self.service("serve", *self.tables()[1])
        self.where = ("--server", self.shop.url)
        self.check_later_entries()

    def test_another_time_is_a_new_count_and_the_same_time_is_a_repeat(self):
        for sku, flags in (("rope", ()), ("hook", ("--batch", "June"))):
            for _ in range(3):
                counted = self.now()
                self.assertEqual(self.count(f"{sku},10\n", "--as-of", counted, *flags)["imported"], 1)
                self.shop.post("/v1/orders", orders.order(sku, 3))
                for time in (("--as-of", counted), ()):
                    again = self.count(f"{sku},10\n", *time, *flags)
                    self.assertEqual((again["imported_before"], self.stock()[sku]), (1, 7))

    def test_an_interrupted_count_as_of_now_names_the_time_that_finishes_it(self):
        rows = "rope,10\nhook,10\n"
        report = self.interrupt("sku,quantity\n" + rows, "--currency", "EUR", "--as-of", "now", writes=1)
        self.shop.post("/v1/orders", orders.order("rope", 3))
        self.count(rows, "--as-of", re.findall(r"--as-of (\S+)", report["error"]["message"])[0])
        self.assertEqual(self.stock(), {"rope": 7, "hook": 10})

    def test_a_row_that_the_service_has_refused_is_imported_with_a_later_time(self):
        self.count("rope,10\n")
        held = self.shop.post("/v1/reservations", orders.order("rope", 8)).json["operation"]
        text = "sku,quantity\nrope,5\n"
        key = f"import-{self.load(text, code=75)['import']}-1"
        self.assertEqual(self.shop.post("/v1/items/rope/counts", {"quantity": 5}, key=key).status, 422)
        self.shop.post(f"/v1/reservations/{held}/release")
        self.assertIn("a later --as-of", self.load(text, code=75)["error"]["message"])
        self.load(text, "--as-of", self.now())
        self.assertEqual(self.stock(), {"rope": 5})

    def test_a_repeat_without_a_time_warns_of_units_that_were_received_since(self):
        self.count("rope,5\nhook,5\n")
        self.shop.post("/v1/orders", orders.order("rope", 1))
        self.shop.post("/v1/items/hook/receipts", {"quantity": 1})
        self.assert_warns(self.count("rope,5\nhook,5\n"), "pass its time as --as-of (line 3)")
        self.assertEqual(self.stock(), {"rope": 4, "hook": 6})

    def test_a_plain_count_without_a_time_is_never_repeated_but_names_the_remedies(self):
        self.count("rope,0\n")
        self.count("rope,10\n")
        report = self.load("sku,quantity\nrope,0\n", "--currency", "CHF")
        self.assert_warns(report, "pass its time as --as-of")
        self.assert_warns(report, "the column currency")
        self.assertEqual(self.stock(), {"rope": 10})


class Counts(CsvCase):
    def setUp(self):
        super().setUp()
        self.shop.post("/v1/items/rope/receipts", {"quantity": 10, "currency": "EUR"})
        self.shop.post("/v1/reservations", orders.order("rope", 3))

    def test_a_count_includes_reserved_units_and_is_not_repeated_after_a_sale(self):
        text = "sku,quantity,currency,reference\nrope,8,,R-1\nhook,0,EUR,\n"
        self.assertEqual(self.load(text, "--dry-run")["changes"],
                         [{"line": 2, "sku": "rope", "action": "set", "before": 10, "after": 8},
                          {"line": 3, "sku": "hook", "action": "create", "before": 0, "after": 0,
                           "new_currency": "EUR"}])
        self.assertEqual(self.stock(), {"rope": 7})
        self.load(text)
        self.assertEqual(self.stock(), {"rope": 5, "hook": 0})
        self.shop.post("/v1/orders", orders.order("rope", 1))
        self.assertEqual(self.load(text)["imported_before"], 2)
        self.assertEqual([(row["kind"], row["available"], row["reference"]) for row in self.rows("--item", "rope")],
                         [("receive", "10", ""), ("reserve", "-3", ""), ("count", "-2", "R-1"), ("buy", "-1", "")])

    def test_a_count_of_an_item_with_sales_repeats_the_rule_for_unshipped_units(self):
        self.assertEqual(self.load("sku,quantity\nrope,12\n", "--dry-run")["warnings"], [])
        self.shop.post("/v1/orders", orders.order("rope", 4))
        self.assertRegex(self.load_text("sku,quantity\nrope,10\n")[0], "warning: .*not yet shipped.*adds 4 ")

    def test_a_count_below_the_reserved_units_can_be_repeated_once_they_are_released(self):
        held = self.shop.post("/v1/reservations", orders.order("rope", 4)).json["operation"]
        text = "sku,quantity,currency\nhook,1,EUR\nrope,5,\n"
        self.assertEqual(self.load(text, code=75)["problems"],
                         [{"message": 'line 3: 5 of "rope" counted, but 7 are reserved: include them in the count, '
                                      'or release the reservations first'}])
        self.assertEqual(self.stock(), {"rope": 3})
        self.shop.post(f"/v1/reservations/{held}/release")
        self.load(text)
        self.assertEqual(self.stock(), {"rope": 2, "hook": 1})


class Exports(CsvCase):
    def test_since_and_until_divide_the_ledger(self):
        for number in range(10):
            self.shop.post(f"/v1/items/item-{number}/receipts", {"quantity": 1})
        rows = self.rows()
        self.assertEqual([row["time"] for row in rows], sorted(row["time"] for row in rows))
        middle = rows[5]["time"]
        self.assertEqual(self.rows("--until", middle), [row for row in rows if row["time"] < middle])
        self.assertEqual(self.rows("--since", middle), [row for row in rows if row["time"] >= middle])
        self.assertEqual(self.export("--since", "01/02/2026", code=64).stdout, b"")

    def test_the_columns_sum_to_the_stock_and_the_accounts(self):
        self.shop.post("/v1/items/rope/receipts", {"quantity": 10, "shards": 4})
        self.shop.post("/v1/orders", orders.order("rope", 6))
        cancelled = self.shop.post("/v1/orders", orders.order("rope", 1)).json["operation"]
        self.shop.post(f"/v1/orders/{cancelled}/cancel")
        rows = self.rows("--separator", "semicolon", delimiter=";")
        item = self.shop.get("/v1/items/rope").json
        for counter in ("received", "available", "reserved", "sold", "returned"):
            self.assertEqual(sum(int(row[counter] or 0) for row in rows), item[counter])
        self.assertEqual(sum(int(row["amount"]) for row in rows if row["account"] == "sales"), -1500)
        self.assertEqual(sum(int(row["amount"] or 0) for row in rows), 0)

    def test_text_does_not_become_a_formula(self):
        self.shop.post("/v1/items/=A1/receipts", {"quantity": 1})
        self.shop.post("/v1/orders", orders.order("=A1", customer="@SUM(A1)", note='+1,"x"\n-2'))
        row, = (row for row in self.rows("--item", "=A1") if row["kind"] == "buy")
        self.assertEqual([row[name] for name in ("item", "customer", "note", "available")],
                         ["'=A1", "'@SUM(A1)", "'+1,\"x\"\n'-2", "-1"])

    def test_a_full_disk_is_an_error(self):
        with open("/dev/full", "wb") as full:
            self.assertIn(b"the export is incomplete", self.export(stdout=full, code=69).stderr)


if __name__ == "__main__":
    harness.main()
