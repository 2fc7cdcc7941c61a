"""Tests the embedded store of the order service: the hashes that later releases rely on, who can read its files, and
a full disk."""

import os
import pathlib
import subprocess
import unittest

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

    def readable_by_others(self, *names):
        paths = [path for name in names for top in [pathlib.Path(self.path(name))] for path in (top, *top.rglob("*"))]
        return [path for path in paths if path.stat().st_mode & 0o077]

    def test_only_the_owner_reads_the_store_its_backups_its_events_and_an_export(self):
        self.addCleanup(os.umask, os.umask(0o022))
        service = self.service("serve", "--data-dir", self.path("data"), "--events", self.path("events"))
        service.post("/v1/items/rope/receipts", {"quantity": 5})
        self.tool("backup", self.path("backup"), "--server", service.url)
        with open(self.path("ledger.csv"), "wb") as file:
            subprocess.run([orders.program(), "export", "--server", service.url], stdout=file, check=True,
                           env=self.environment())
        harness.wait_until(lambda: os.path.exists(self.path("events")), service.logged)
        self.assertEqual(service.stop(), 0)
        self.assertEqual(self.readable_by_others("data", "backup", "events", "ledger.csv"), [])

    def test_the_data_of_a_readable_store_becomes_private_when_it_is_opened(self):
        service = self.service("serve", "--data-dir", self.path("data"))
        service.post("/v1/items/rope/receipts", {"quantity": 5})
        self.assertEqual(service.stop(), 0)
        self.tool("check", "--data-dir", self.path("data"))
        self.assertTrue(list(pathlib.Path(self.path("data")).glob("*.sst")))
        subprocess.run(["chmod", "-R", "a+rX", self.path("data")], check=True)
        service.start()
        self.assertEqual([path for path in self.readable_by_others("data") if path.suffix in (".sst", ".log")], [])

    @unittest.skipUnless(os.geteuid() == 0, "needs another user")
    def test_root_does_not_lock_the_owner_out_of_a_store(self):
        self.assertEqual(self.service("serve", "--data-dir", self.path("data")).stop(), 0)
        subprocess.run(["chown", "-R", "65534", self.path("data")], check=True)
        refusal = self.tool("check", "--data-dir", self.path("data"), code=77)
        self.assertIn("sudo -u '#65534'", refusal["error"]["message"])
        self.assertEqual({path.stat().st_uid for path in pathlib.Path(self.path("data")).iterdir()}, {65534})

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
