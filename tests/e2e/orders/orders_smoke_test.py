"""The smoke test of `holdfast-orders` in the fast tier. It needs nothing but the program."""

from lib import harness
from lib import orders


class Smoke(orders.TestCase):
    def test_an_order_that_is_retried_after_a_crash_takes_its_stock_once(self):
        service = self.service("serve", "--data-dir", self.path("orders"))
        self.assertEqual(service.post("/v1/items/rope/receipts", {"quantity": 3}).status, 201)
        first = service.post("/v1/orders", orders.order("rope", 2), key="cart-1")
        self.assertEqual(first.status, 201, first)
        service.kill()
        service.start()
        self.assertEqual(service.post("/v1/orders", orders.order("rope", 2), key="cart-1").json, first.json)
        self.assertEqual(service.get("/v1/items/rope").json["available"], 1)


if __name__ == "__main__":
    harness.main()
