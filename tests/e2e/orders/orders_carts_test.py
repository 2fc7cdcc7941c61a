"""Tests charges, partial operations, refunds, changes of reservations and stock counts, on the embedded store and on
holdfast-dynamodb."""

import collections
import csv
import io
import random
import subprocess

from lib import harness
from lib.orders import KEYS, program
from orders import orders_openapi as openapi
from orders.orders_openapi import at_once, line

COUNTS = ("received", "available", "reserved", "sold", "returned")


def cart(*lines, **more):
    """Returns the body of a guest's order."""
    return {"currency": "EUR", "lines": list(lines)} | more


def part(item="rope", quantity=1, **more):
    return {"item": item, "quantity": quantity} | more


def charge(kind, amount, **more):
    return {"type": kind, "amount": amount} | more


def postings(entry):
    return {one["account"]: one["amount"] for one in entry["postings"] if one["amount"]}


def quantities(order):
    return {one["item"]: one["quantity"] for one in order["lines"]}


def outcomes(replies):
    return collections.Counter((reply.status, reply.json.get("reason")) for reply in replies)


class Case(openapi.TestCase):
    def setUp(self):
        super().setUp()
        self.serve("--poll-interval", "50ms")
        self.receive("rope", 12, currency="EUR", shards=4)
        self.receive("tent", 3, currency="EUR")

    def tearDown(self):
        """Adds up the ledger independently of the service's own check, and compares it with every shard."""
        sums = collections.defaultdict(collections.Counter)
        for entry in self.assert_read("/v1/ledger?limit=1000", next_page=None)["entries"]:
            self.assertEqual(0, sum(postings(entry).values()), entry)
            for change in entry["changes"]:
                sums[change["item"], change["shard"]].update({name: change.get(name, 0) for name in COUNTS})
        for item in self.assert_read("/v1/items")["items"]:
            for shard in item["shards"]:
                received, available, reserved, sold, returned = counts = [shard[name] for name in COUNTS]
                self.assertEqual([sums[item["item"], shard["shard"]][name] for name in COUNTS], counts, item)
                self.assertEqual(received, available + reserved + sold - returned, item)
                self.assertGreaterEqual(min(counts), 0, item)
        self.assert_read("/v1/books", balanced=True, drift=0, flaws=[])

    def run_twice(self, path, body=None, status=200, **members):
        """Posts an operation and retries it with its key, which must give the same response. Returns the body."""
        key = next(KEYS)
        first, again = (self.api.post("/v1/" + path, body, key) for _ in range(2))
        self.assert_reply(first, status, **members)
        self.assertEqual((status, first.text, "true"), (again.status, again.text, again.headers["Idempotent-Replayed"]))
        return first.json

    def create(self, path, body):
        return self.run_twice(path, body, 201)["operation"]

    def assert_fails(self, path, body, reason):
        self.run_twice(path, body, 422, state="FAILED", reason=reason)

    def pay_back(self, path, body):
        """Posts a refund of any kind, and returns the amount to pay back."""
        return -postings(self.run_twice(path, body)).get("receivable", 0)

    def refund_in_every_way(self):
        """Sells for 90.00, and pays back all but a fee of 3.00. Returns the path of the order."""
        sale = "orders/" + self.create("orders", cart(line("tent", 1, 6000), line("rope", 2, 2000),
                                                      charges=[charge("discount", 1000)], share_discount=True))
        entry = self.run_twice(sale + "/refunds", {"amount": 1000}, kind="refund", changes=[])
        self.assertEqual({"receivable": -1000, "allowance": 1000}, postings(entry))
        entry = self.run_twice(sale + "/returns", {"lines": [part("tent")], "restock": True, "restocking_fee": 500})
        self.assertEqual({"receivable": -4900, "sales": 6000, "discount": -600, "restocking_fee": -500},
                         postings(entry))
        self.assert_read("/v1/" + sale, state="SOLD", refunded=5900, allowance=1000, restocking_fee=500)
        self.assertEqual(2600, self.pay_back(sale + "/cancel", {}))
        self.assert_fails(sale + "/refunds", {"amount": 501}, "EXCEEDS_ORDER")
        self.assertEqual(200, self.pay_back(sale + "/refunds", {"amount": 200}))
        self.assert_read("/v1/" + sale, state="BACK", closed_reason="refunded", refunded=8700, allowance=None,
                         restocking_fee=300)
        return "/v1/" + sale

    def export(self):
        done = subprocess.run([program(), "export", "--server", self.api.url, "--no-bom"], env=self.environment(),
                              capture_output=True, text=True, timeout=harness.DEADLINE, check=True)
        return list(csv.DictReader(io.StringIO(done.stdout)))


class Carts(Case):
    def test_a_cart_from_its_reservation_to_its_return_reaches_the_mirror(self):
        mirror = self.follow()
        self.api.restart("--events", mirror.url + "/v1/events")
        held = self.create("reservations", cart(line(quantity=2), reference="web-1", metadata={"gift": "für \"Zoë\""}))
        reservation, sale = "reservations/" + held, "orders/" + held
        self.run_twice(reservation + "/extend", {"hold_seconds": 3600}, changes=[], postings=[])
        self.run_twice(reservation + "/change", {"lines": [line(quantity=9), line("tent", 2, 9000)]}, postings=[])
        self.assert_read("/v1/items/rope", available=3, reserved=9)
        charges = [charge("shipping", 490), charge("tax", 2000, name="VAT"), charge("discount", 1000)]
        entry = self.run_twice(reservation + "/confirm", {"lines": [part(quantity=8), part("tent")],
                                                          "charges": charges, "reference": "pay-1"}, reference="pay-1")
        self.assert_has(entry["order"], state="SOLD", total=12490, customer="", reference="web-1")
        self.assertEqual({"receivable": 12490, "sales": -11000, "shipping": -490, "tax": -2000, "discount": 1000},
                         postings(entry))
        self.assert_read("/v1/items/tent", available=2, reserved=0, sold=1)
        entry = self.run_twice(sale + "/cancel", {"lines": [part(quantity=4)],
                                                  "charges": [charge("tax", 190), charge("discount", -100)]})
        self.assertEqual({"receivable": -1090, "sales": 1000, "tax": 190, "discount": -100}, postings(entry))
        self.run_twice(sale + "/returns", {"lines": [part("tent")], "restock": False, "metadata": {"why": "torn"}},
                       metadata={"why": "torn"})
        self.assert_read("/v1/items/tent", received=2, available=2, returned=1)
        self.assert_read("/v1/" + sale, state="SOLD", refunded=10090, metadata={"gift": "für \"Zoë\""})
        self.assertEqual(-2400, postings(self.run_twice(sale + "/returns", {"restock": True}))["receivable"])
        order = self.assert_read("/v1/" + sale, state="BACK", total=12490, refunded=12490, seq=7)
        self.assert_read("/v1/items/rope", available=12, sold=8, returned=8)
        self.assertEqual({"0"}, {one["balance"] for one in self.assert_read("/v1/books")["accounts"]})
        self.assertEqual(["reserve", "extend", "change", "confirm", "cancel", "return", "return"],
                         [one["kind"] for one in self.assert_read("/v1/ledger?order=" + held)["entries"]])
        self.create("items/rope/counts", {"quantity": 5, "currency": "CHF", "shards": 6})

        harness.wait_until(lambda: self.assert_read("/v1/status", refused=0)["unsent"] == 0, self.api.logged)
        self.assert_has(self.tool("compare", self.api.url, mirror.url), equal=True)
        self.assert_reply(mirror.get("/v1/books"), balanced=True)
        self.assert_reply(mirror.get("/v1/orders?item=tent"), orders=[order])
        for path in ("items/rope", "items/tent", "ledger?order=" + held, "ledger?sort=oldest", "ledger?item=tent"):
            self.assertEqual(self.assert_read("/v1/" + path), mirror.get("/v1/" + path).json)

    def test_the_last_refundable_unit_and_amount_are_refunded_once(self):
        sale = "/v1/orders/" + self.create("orders", cart(line(quantity=3), line("tent"), charges=[charge("fee", 10)]))
        replies = at_once(lambda: self.api.post(sale + "/returns", {"lines": [part()], "restock": True}), 8)
        self.assertEqual({(200, None): 3, (422, "EXCEEDS_ORDER"): 5}, outcomes(replies))
        replies = at_once(lambda: self.api.post(sale + "/cancel", {"charges": [charge("fee", 6)]}), 8)
        self.assertEqual({(200, None): 1, (422, "EXCEEDS_ORDER"): 7}, outcomes(replies))
        self.assert_read(sale, state="SOLD", refunded=756)
        self.assertEqual({(200, None): 1, (422, "WRONG_STATE"): 7},
                         outcomes(at_once(lambda: self.api.post(sale + "/cancel"), 8)))
        self.assert_read(sale, state="BACK", refunded=1010)
        self.assert_read("/v1/items/rope", available=12, returned=3)

    def test_a_change_takes_all_of_its_units_or_none(self):
        path = "reservations/" + self.create("reservations", cart(line(quantity=5), line("tent")))
        before = self.assert_read("/v1/" + path)
        self.assert_fails(path + "/change", {"lines": [line(), line("tent", 4)]}, "OUT_OF_STOCK")
        self.assert_reply(self.api.post(f"/v1/{path}/change", {"lines": [line("lamp")]}), 400, field="lines[0].item")
        self.assertEqual(before, self.assert_read("/v1/" + path))
        changed = self.run_twice(path + "/change", {"lines": [line("tent", 3, 100)]})["order"]
        self.assert_has(changed, total=300, expires=before["expires"])
        self.assertEqual({"tent": 3}, quantities(changed))
        self.assert_read("/v1/items/rope", available=12, reserved=0)
        self.run_twice(path + "/release")
        self.assert_read("/v1/items/tent", available=3, reserved=0)

    def test_a_count_includes_the_reserved_units(self):
        held = self.create("reservations", cart(line(quantity=4)))
        self.create("orders", cart(line(quantity=2)))
        for counted in (20, 20, 7, 4):
            self.create("items/rope/counts", {"quantity": counted})
            self.assert_read("/v1/items/rope", available=counted - 4, reserved=4, sold=2)
        self.assert_fails("items/rope/counts", {"quantity": 3}, "BELOW_RESERVED")
        self.run_twice(f"reservations/{held}/confirm")
        self.create("items/lamp/counts", {"quantity": 0})
        self.assert_fails("orders", cart(line("lamp")), "OUT_OF_STOCK")

    def test_concurrent_counts_do_not_add_up(self):
        self.assertEqual({(201, None): 8},
                         outcomes(at_once(lambda: self.api.post("/v1/items/rope/counts", {"quantity": 30}), 8)))
        self.assert_read("/v1/items/rope", available=30)

    def test_a_count_corrects_the_currency(self):
        self.receive("lamp", 5, currency="USD")
        held = self.create("reservations", cart(line("lamp"), currency="USD"))
        self.assert_reply(self.api.post("/v1/orders", cart(line("lamp"))), 400, field="currency")
        entry = self.run_twice("items/lamp/counts", {"quantity": 5, "currency": "EUR"}, 201)
        self.assert_has(entry["item"], currency="EUR", revision=1)
        self.create("orders", cart(line("lamp")))
        self.assert_reply(self.api.post("/v1/orders", cart(line("lamp"), currency="USD")), 400, field="currency")
        self.assert_has(self.run_twice(f"reservations/{held}/confirm")["order"], currency="USD")


class CartsOnDynamoDb(Carts):
    on_dynamodb = True


class Refunds(Case):
    def test_a_promoted_mirror_continues_the_refunds(self):
        home, mirror = self.api, self.follow()
        home.restart("--events", mirror.url + "/v1/events")
        sale = self.refund_in_every_way()
        harness.wait_until(lambda: self.assert_read("/v1/status", refused=0)["unsent"] == 0, home.logged)
        self.assert_has(self.tool("compare", home.url, mirror.url), equal=True)
        self.assertEqual(self.assert_read(sale), mirror.get(sale).json)
        self.assert_has(self.tool("check", "--server", mirror.url), balanced=True,
                        accounts=self.assert_read("/v1/books")["accounts"])
        mirror.kill()
        self.tool("promote", "--data-dir", self.path("mirror"))
        self.api = self.service("serve", "--data-dir", self.path("mirror"), kind=openapi.Service)
        self.assertEqual(300, self.pay_back(sale.removeprefix("/v1/") + "/refunds", {"amount": 300}))
        self.assertEqual({"0"}, {one["balance"] for one in self.assert_read("/v1/books")["accounts"]})

    def test_concurrent_refunds_and_returns_pay_the_order_once(self):
        sale = "/v1/orders/" + self.create("orders", cart(line(quantity=4)))
        requests = [("/refunds", {"amount": 300}), ("/returns", {"lines": [part()], "restock": True})] * 4

        def post_next():
            path, body = requests.pop()
            return self.api.post(sale + path, body)

        entries = [reply.json for reply in at_once(post_next, 8) if reply.status == 200]
        self.assertEqual(-1000, sum(postings(entry).get("receivable", 0) for entry in entries))
        self.assert_read(sale, state="BACK", refunded=1000)

    def test_an_order_that_is_refunded_in_one_step_shows_the_amount(self):
        body = cart(line("rope", 2, 1000), charges=[charge("shipping", 500)])
        for path, refund in (("cancel", {}), ("returns", {"restock": True})):
            sale = "orders/" + self.create("orders", body)
            for shown in (self.run_twice(f"{sale}/{path}", refund)["order"], self.assert_read("/v1/" + sale)):
                self.assertEqual((2500, 2, 500),
                                 (shown["refunded"], shown["lines"][0]["refunded"], shown["charges"][0]["refunded"]))
        self.run_twice(f"reservations/{self.create('reservations', body)}/release")
        self.assertEqual(5000, sum(one.get("refunded", 0) for one in self.assert_read("/v1/orders")["orders"]))

    def test_an_amount_is_kept_from_a_later_return_as_the_guide_says(self):
        charges = [charge("shipping", 500), charge("discount", 600), charge("tax", 1180)]
        rope = {"lines": [part()], "charges": [charge("tax", 360)], "share_discount": True, "restock": False}
        sale = "orders/" + self.create("orders", cart(line("rope", 3, 2000), charges=charges))
        self.assertEqual([2160, 2160], [self.pay_back(sale + "/returns", rope) for _ in range(2)])
        self.assertEqual(500, self.pay_back(sale + "/refunds", {"amount": 500}))
        self.assertEqual(1660, self.pay_back(sale + "/returns", rope | {"restocking_fee": 500}))

    def test_a_closed_order_says_why(self):
        body = cart(line(), customer="c")
        ids = {"expired": self.create("reservations", body | {"hold_seconds": 1}),
               "released": self.create("reservations", body), "refunded": self.create("orders", body),
               None: self.create("orders", body)}
        self.run_twice(f"reservations/{ids['released']}/release")
        self.run_twice(f"orders/{ids['refunded']}/cancel")
        harness.wait_until(lambda: self.assert_read("/v1/orders/" + ids["expired"])["state"] == "BACK", "expiry")
        for reason, order in ids.items():
            for path in ("/v1/orders/", "/v1/reservations/"):
                self.assert_read(path + order, state="BACK" if reason else "SOLD", closed_reason=reason)
        for path in ("/v1/orders", "/v1/orders?customer=c", "/v1/orders?item=rope"):
            self.assertEqual(ids, {one.get("closed_reason"): one["id"] for one in self.assert_read(path)["orders"]})
        self.assertEqual({(reason, order) for reason, order in ids.items() if reason},
                         {(row["closed_reason"], row["order"]) for row in self.export() if row["closed_reason"]})


class RefundsOnDynamoDb(Refunds):
    on_dynamodb = True


class Rules(Case):
    def test_refunds_are_rolled_forward_into_an_older_backup(self):
        self.api.restart("--events", self.path("events"))
        self.tool("backup", self.path("backup"), "--server", self.api.url)
        sale = self.refund_in_every_way()
        harness.wait_until(lambda: self.assert_read("/v1/status")["unsent"] == 0, self.api.logged)
        before = self.assert_read(sale)
        self.tool("recover", "--data-dir", self.path("backup"), "--from", self.path("events"))
        self.api = self.service("serve", "--data-dir", self.path("backup"), kind=openapi.Service)
        self.assertEqual(before, self.assert_read(sale))

    def test_the_export_of_random_returns_adds_up_in_each_currency(self):
        draw = random.Random(1)
        self.receive("lamp", 100)
        decimals = {"JPY": "0", "EUR": "2", "KWD": "3", "CLF": "4", "XAU": "", "PTS": ""}
        totals = {}
        for currency in decimals:
            lines = [line("lamp", draw.randint(1, 4), price) for price in draw.sample(range(1000, 9999), 3)]
            order = self.run_twice("orders", cart(*lines, currency=currency, share_discount=True, charges=[
                charge("discount", draw.randint(1, 999), name=name) for name in "ab"]), 201)["order"]
            totals[currency] = order["total"]
            units = [part("lamp", unit_price=one["unit_price"]) for one in lines for _ in range(one["quantity"])]
            draw.shuffle(units)
            self.assertEqual(order["total"], sum(self.pay_back(f"orders/{order['id']}/cancel", {"lines": [unit]})
                                                 for unit in units))
        rows = [row for row in self.export() if row["account"] == "receivable" and row["kind"] == "cancel"]
        self.assertEqual(set(decimals.items()), {(row["currency"], row["decimals"]) for row in rows})
        self.assertEqual(totals, {currency: -sum(int(row["amount"]) for row in rows if row["currency"] == currency)
                                  for currency in decimals})

    def test_a_late_retry_of_a_count_does_not_undo_a_sale(self):
        first = self.commit("/v1/items/rope/counts", {"quantity": 10}, key="count")
        self.create("orders", cart(line()))
        self.assertEqual(first, self.commit("/v1/items/rope/counts", {"quantity": 10}, key="count"))
        self.assert_read("/v1/items/rope", available=9)

    def test_each_new_member_is_part_of_the_request(self):
        path = f"/v1/orders/{self.create('orders', cart(line(quantity=3), charges=[charge('tax', 9)]))}/returns"
        body = {"lines": [part()], "restock": True, "metadata": {"a": "1", "b": "2"}}
        first = self.assert_reply(self.api.post(path, body, "k"))
        self.assertEqual(first, self.api.post(path, body | {"metadata": {"b": "2", "a": "1"}}, "k").json)
        for other in ({"restock": False}, {"lines": [part(quantity=2)]}, {"charges": [charge("tax", 1)]},
                      {"reference": "r"}, {"metadata": {"a": "1"}}, {"restocking_fee": 1}, {"share_discount": True}):
            self.assert_reply(self.api.post(path, body | other, "k"), 422, reason="KEY_REUSED")

    def test_a_refund_stays_within_what_was_charged(self):
        self.assert_fails("orders", cart(line(), charges=[charge("discount", 251)]), "INVALID_TOTAL")
        sold = self.create("orders", cart(line(quantity=2), charges=[charge("discount", 400)]))
        for body in ({"lines": [part(quantity=3)]}, {"lines": [part("tent")]}, {"lines": [part(unit_price=1)]},
                     {"lines": [part()]}, {"charges": [charge("discount", 1)]}, {"charges": [charge("tax", 1)]}):
            self.assert_fails(f"orders/{sold}/cancel", body, "EXCEEDS_ORDER")
        for state in ("SOLD", "BACK"):
            entry = self.run_twice(f"orders/{sold}/cancel", {"lines": [part()], "charges": [charge("discount", 200)]})
            self.assertEqual((state, -50), (entry["order"]["state"], postings(entry)["receivable"]))

    def test_an_item_at_two_prices_needs_the_price(self):
        path = "reservations/" + self.create("reservations", cart(line(quantity=2), line(unit_price=0)))
        self.assert_fails(path + "/confirm", {"lines": [part()]}, "AMBIGUOUS_LINE")
        self.assert_fails(path + "/confirm", {"lines": [part(quantity=2, unit_price=0)]}, "EXCEEDS_ORDER")
        self.assert_has(self.run_twice(path + "/confirm", {"lines": [part(unit_price=250)]})["order"], total=250)
        self.assert_read("/v1/items/rope", available=11, reserved=0)

    def test_a_change_keeps_what_it_does_not_name(self):
        body = cart(line(), charges=[charge("fee", 5)], reference="a", metadata={"k": "v"})
        path = f"reservations/{self.create('reservations', body)}/change"
        self.assert_has(self.run_twice(path, {"reference": "b"})["order"],
                        reference="b", metadata={"k": "v"}, total=255)
        self.assert_has(self.run_twice(path, {"charges": [], "metadata": {}})["order"],
                        reference="b", metadata=None, charges=None, total=250)

    def test_an_extension_outlasts_the_first_expiry_and_never_shortens(self):
        extended, forgotten = (self.commit("/v1/reservations", cart(line(), hold_seconds=2)) for _ in range(2))
        expires = self.run_twice(f"reservations/{extended}/extend", {"hold_seconds": 600})["order"]["expires"]
        self.assert_has(self.run_twice(f"reservations/{extended}/extend", {"hold_seconds": 1})["order"],
                        expires=expires)
        harness.wait_until(lambda: self.assert_read("/v1/orders/" + forgotten)["state"] == "BACK", "expiry")
        self.assert_fails(f"orders/{extended}/returns", {"restock": True}, "WRONG_STATE")
        self.run_twice(f"reservations/{extended}/confirm")
        self.assert_fails(f"reservations/{extended}/extend", {"hold_seconds": 600}, "WRONG_STATE")

    def test_an_order_with_200_entries_can_still_be_finished(self):
        held = self.create("reservations", cart(line(quantity=2)))
        for _ in range(199):
            self.assert_reply(self.api.post(f"/v1/reservations/{held}/extend", {"hold_seconds": 60}))
        self.assert_fails(f"reservations/{held}/extend", {"hold_seconds": 60}, "TOO_MANY_CHANGES")
        self.run_twice(f"reservations/{held}/confirm")
        self.assert_fails(f"orders/{held}/cancel", {"lines": [part()]}, "TOO_MANY_CHANGES")
        self.run_twice(f"orders/{held}/cancel")
        self.assertEqual(list(range(1, 203)),
                         [one["order"]["seq"] for one in self.assert_read("/v1/ledger?order=" + held)["entries"]])


if __name__ == "__main__":
    harness.main()
