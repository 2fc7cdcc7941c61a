"""Tests the embedded store of the order service: the hashes that later releases rely on, and a full disk."""

import os

from lib import harness
from lib import orders
from lib.orders import order


class Disk(orders.TestCase):
    def test_keys_and_requests_hash_as_the_stored_ones(self):
        service = self.service("serve", "--data-dir", self.path("data"))
        service.post("/v1/items/rope/receipts", {"quantity": 5})
        service.post("/v1/orders", order("rope"), key="k")
        operation = service.get("/v1/operations?idempotency_key=k").json
        self.assertEqual(("11c9f881690727d847505ca84e6ac153", "be023fb7b04d47d5712ea324d5ad545c"),
                         (operation["operation"][:-16], operation["fingerprint"]))

    def test_full_disk_commits_nothing_partly_and_recovers(self):
        disk = self.path("disk")
        os.mkdir(disk)
        self.enterContext(harness.mounted(disk, "-t", "tmpfs", "-o", "size=16m", "none"))
        service = self.service("serve", "--data-dir", disk + "/data", "--retry-timeout", "500ms",
                               "--reconcile-after", "1s")
        service.post("/v1/items/rope/receipts", {"quantity": 100000})
        with open(disk + "/filler", "wb", buffering=0) as filler, self.assertRaises(OSError):
            while filler.write(bytes(4096)):
                pass
        last = next(n for n in range(1, 20000) if service.post("/v1/orders", order("rope"), key=str(n)).status != 201)
        os.remove(disk + "/filler")
        harness.wait_until(lambda: service.post("/v1/orders", order("rope"), key=str(last)).status == 201,
                           service.logged)
        books = service.get("/v1/books").json
        self.assertEqual((True, last), (books["balanced"], books["orders"]))


if __name__ == "__main__":
    harness.main()
