"""Tests operations that finish after others, and sold-out items, with two instances on holdfast-dynamodb."""

import pathlib

from lib import harness
from lib.orders import order
from orders import orders_openapi as openapi

# The first instance gives up soon, and neither finishes anything unless the test runs `reconcile`.
HASTY = ("--retry-timeout", "2s")
QUIET = ("--poll-interval", "10m", "--reconcile-after", "10m")
TOKEN = "the-token-of-the-checkout-0123456789abcdef"


class Case(openapi.TestCase):
    def setUp(self):
        super().setUp()
        self.store, self.options = self.tables()
        self.first = self.instance(*HASTY)
        self.api = self.instance()

    def instance(self, *words):
        return self.service("serve", *self.options, *QUIET, *words, kind=openapi.Service)

    def accept(self, path, body, **more):
        """Posts to the first instance while the store throttles transactions, and returns the operation's id."""
        self.store.admin("POST", "faults", {"rule": "throttle op=TransactWriteItems"})
        operation = self.assert_reply(self.first.post(path, body, **more), 202)["operation"]
        self.store.admin("DELETE", "faults")
        return operation

    def finish(self, operation, **members):
        """Kills the instance that has accepted the operation, and lets a reconciler finish it."""
        self.first.kill()
        self.tool("reconcile", *self.options, "--reconcile-after", "1ms")
        self.assert_read("/v1/operations/" + operation, **members)
        self.assert_read("/v1/books", balanced=True)


class Counts(Case):
    def test_a_count_subtracts_what_was_sold_while_it_was_pending(self):
        self.receive("rope", 12, shards=4)
        count = self.accept("/v1/items/rope/counts", {"quantity": 10})
        self.commit("/v1/orders", order("rope", 10))
        self.finish(count, state="COMMITTED")
        self.assert_reply(self.api.post("/v1/orders", order("rope")), 422, reason="OUT_OF_STOCK")

    def test_a_count_fails_if_a_delivery_came_while_it_was_pending(self):
        self.receive("rope", 10)
        count = self.accept("/v1/items/rope/counts", {"quantity": 9}, key="count")
        self.receive("rope", 50)
        self.finish(count, state="FAILED")
        self.assert_reply(self.api.post("/v1/items/rope/counts", {"quantity": 9}, "count"), 422, reason="OVERTAKEN")
        self.assert_read("/v1/items/rope", available=60)

    def test_a_delivery_fails_if_it_was_counted_while_it_was_pending(self):
        self.receive("rope", 10)
        receipt = self.accept("/v1/items/rope/receipts", {"quantity": 50})
        self.assert_reply(self.api.post("/v1/items/rope/counts", {"quantity": 60}), 201)
        self.finish(receipt, state="FAILED")
        self.assert_read("/v1/items/rope", available=60)


class Reservations(Case):
    def test_a_stored_confirmation_wins_over_the_expiry(self):
        self.receive("rope", 1)

        def confirm_in_time():
            # The hold is short, so on a slow machine the confirmation can come too late, which is refused.
            held = self.commit("/v1/reservations", order("rope", hold_seconds=2))
            self.store.admin("POST", "faults", {"rule": "throttle op=TransactWriteItems"})
            reply = self.first.post(f"/v1/reservations/{held}/confirm", {})
            self.store.admin("DELETE", "faults")
            if reply.status != 202:
                self.assert_reply(self.api.post(f"/v1/reservations/{held}/release", {}))
            return reply.status == 202 and held

        held = harness.wait_until(confirm_in_time, "a confirmation is accepted")
        self.first.kill()
        # This instance expires reservations, but would leave the confirmation pending for ten minutes.
        self.service("serve", *self.options, "--poll-interval", "50ms", "--reconcile-after", "10m")
        harness.wait_until(lambda: self.assert_read("/v1/orders/" + held)["state"] != "HELD", "the hold ends")
        self.assert_read("/v1/orders/" + held, state="SOLD")
        self.assert_reply(self.api.post("/v1/orders", order("rope")), 422, reason="OUT_OF_STOCK")

    def test_a_confirmation_follows_the_change_of_another_principal(self):
        self.receive("rope", 5)
        held = self.commit("/v1/reservations", order("rope"))
        pathlib.Path(self.path("token")).write_text(TOKEN, "utf-8")
        identity = f"[[identity]]\nname = 'checkout'\ntoken_file = '{self.path('token')}'\n"
        self.first = self.instance(*HASTY, "--config", self.write("orders.toml", identity))
        self.accept(f"/v1/reservations/{held}/change", {"lines": order("rope", 3)["lines"]},
                    headers={"Authorization": "Bearer " + TOKEN})
        self.assert_reply(self.api.post(f"/v1/reservations/{held}/confirm", {}))
        self.assert_read("/v1/items/rope", sold=3, reserved=0)


class SoldOut(Case):
    def setUp(self):
        super().setUp()
        self.receive("ticket", 64, shards=64)
        self.commit("/v1/orders", order("ticket", 64))

    def refuse(self):
        self.assert_reply(self.api.post("/v1/orders", order("ticket")), 422, reason="OUT_OF_STOCK")

    def test_a_refusal_needs_at_most_five_store_requests(self):
        def count_requests():
            return sum(self.api.metric("store_answers_total", cause=cause)
                       for cause in ("begin", "plan", "commit", "fail"))

        before = count_requests()
        for _ in range(20):
            self.refuse()
        self.assertTrue(3 * 20 <= count_requests() - before <= 5 * 20, count_requests() - before)

    def test_nobody_is_refused_after_another_instance_has_acknowledged_a_delivery(self):
        other = self.instance()
        for _ in range(10):
            self.refuse()
            self.assert_reply(other.post("/v1/items/ticket/receipts", {"quantity": 1}), 201)
            self.commit("/v1/orders", order("ticket"))


if __name__ == "__main__":
    harness.main()
