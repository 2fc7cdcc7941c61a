"""Tests which commands of `holdfast-orders` upgrade a store of an earlier format, and that it opens whole.

`stores/` has the records that release 98848d7 wrote in format 1, and release 0.2.0 in format 2, as one [table, item]
per line. Never change them, because no later release can write them again.
"""

import json
import pathlib
import shutil
import subprocess

from lib import dynamodb
from lib import dynamodb_model
from lib import harness
from lib import orders

STORES = pathlib.Path(__file__).parent / "stores"
ENTRIES = {1: 13, 2: 22}  # By format.
SEAL = {"pk": {"S": "store"}, "sk": {"S": "seal"}}
# Both stores have this order under the idempotency key `buy`.
BOUGHT = {"customer": "c-17", "currency": "EUR", "lines": [{"item": "rope", "quantity": 2, "unit_price": 1999}],
          "note": "gift"}
REASON = ("--reason", "a test")


class Case(orders.TestCase):
    def load(self, store, number):
        """Creates the tables of a format in `store`, and fills them with its recorded records."""
        ids = ""
        for table, resource in self.tool("setup", "--cloudformation")["Resources"].items():
            definition = resource["Properties"]
            definition.pop("TimeToLiveSpecification", None)
            if number == 1 and table == "ledger":
                del definition["GlobalSecondaryIndexes"], definition["AttributeDefinitions"][1:]
            if number > 1 or table != "movements":
                created = dynamodb_model.call(store, "CreateTable", **definition)["TableDescription"]
                ids += "" if table == "movements" else created["TableId"] + " "
        for line in (STORES / f"format-{number}.jsonl").read_text("utf-8").splitlines():
            table, item = json.loads(line)
            if table == "audit":
                item["tables"] = {"S": ids}  # With other ids, the tables would count as restored.
            dynamodb_model.call(store, "PutItem", TableName=f"holdfast-{table}", Item=item)

    def seal_in(self, store):
        return dynamodb_model.call(store, "GetItem", TableName="holdfast-audit", Key=SEAL)["Item"]

    def assert_whole(self, service, number):
        """Checks that the service has upgraded a recorded store, and has all of its entries."""
        self.assertEqual(3, service.get("/v1/status").json["format"])
        records = map(json.loads, (STORES / f"format-{number}.jsonl").read_text("utf-8").splitlines())
        recorded = {item["pk"]["S"] for table, item in records if table == "ledger"}
        self.assertEqual(ENTRIES[number], len(recorded))
        by_time = service.get("/v1/ledger?sort=oldest&limit=100").json["entries"]
        self.assertLessEqual(recorded, {entry["operation"] for entry in by_time})
        of_rope = {entry["operation"] for entry in by_time for change in entry["changes"] if change["item"] == "rope"}
        by_item = service.get("/v1/ledger?item=rope&sort=oldest&limit=100").json["entries"]
        self.assertLessEqual(of_rope, {entry["operation"] for entry in by_item})
        self.assertEqual([], self.tool("check", "--server", service.url)["flaws"])

    def assert_one_order_for_each_key(self, service):
        before = service.get("/v1/items/rope").json["sold"]
        replies = [service.post("/v1/orders", BOUGHT, key=key) for key in ('"buy";try=2', "k", '"k";try=2')]
        self.assertEqual([(201, "true"), (201, None), (201, "true")],
                         [(reply.status, reply.headers["Idempotent-Replayed"]) for reply in replies])
        self.assertEqual(replies[1].json["operation"], replies[2].json["operation"])
        self.assertEqual(2, len({reply.json["operation"] for reply in replies}))
        self.assertEqual(before + 2, service.get("/v1/items/rope").json["sold"])


class Embedded(Case):
    def directory(self, number, name="store"):
        """Makes a data directory with the recorded records of a format, and returns the options that select it."""
        store = dynamodb.Server("--data-dir", self.path(name))
        self.addCleanup(store.kill)
        self.load(store, number)
        store.stop()
        return "--data-dir", self.path(name)

    def seal(self, options):
        store = dynamodb.Server(*options)
        self.addCleanup(store.kill)
        seal = self.seal_in(store)
        store.stop()
        return seal

    def test_a_new_store_has_format_3(self):
        self.assertEqual(3, self.service("serve", "--data-dir", self.path("new")).get("/v1/status").json["format"])

    def test_serving_upgrades_it_and_a_key_with_parameters_makes_no_second_order(self):
        for number in ENTRIES:
            with self.subTest(number):
                service = self.service("serve", *self.directory(number, f"format-{number}"))
                self.assert_whole(service, number)
                self.assert_one_order_for_each_key(service)
                self.assertEqual(0, service.get("/v1/status").json["epoch"])

    def test_commands_that_only_read_leave_the_format(self):
        pathlib.Path(self.path("stock.csv")).write_text("sku,quantity\nrope,5\n", "utf-8")
        for number, entries in ENTRIES.items():
            with self.subTest(number):
                store = self.directory(number, f"format-{number}")
                before = self.seal(store)
                report = self.tool("check", *store)
                self.assertEqual((True, entries), (report["balanced"], report["entries"]))
                self.tool("show", self.tool("list", "operations", *store)["rows"][0]["id"], *store)
                self.tool("reconcile", "--dry-run", *store)
                self.tool("import", "stock.csv", "--add", "--batch", "PO-7", "--dry-run", *store)
                self.tool("backup", self.path(f"backup-{number}"), *store)
                self.tool("follow", "--from", store[1], "--data-dir", f"mirror-{number}")
                self.tool("compare", store[1], f"mirror-{number}")
                export = subprocess.run([orders.program(), "export", *store], env=self.environment(), text=True,
                                        capture_output=True, timeout=harness.DEADLINE, check=True)
                self.assertIn(f"exported {entries} entries", export.stderr)
                self.assertEqual(({"N": str(number)}, before), (before["format"], self.seal(store)))

    def test_commands_that_write_upgrade_it(self):
        self.directory(1)
        pathlib.Path(self.path("stock.csv")).write_text("sku,quantity\nrope,50\n", "utf-8")
        for words in (["setup"], ["setup", "--upgrade"], ["repair"], ["recover"], ["import", "stock.csv"]):
            with self.subTest(words):
                store = "--data-dir", shutil.copytree(self.path("store"), self.path("-".join(words)))
                self.tool(*words, *store)
                seal = self.seal(store)
                self.assertEqual(({"N": "3"}, {"N": "1"}), (seal["format"], seal["indexed"]))

    def test_follow_upgrades_a_mirror_but_no_home(self):
        store = self.directory(1)
        self.tool("follow", *store, "--listen", f"127.0.0.1:{harness.free_port()}", code=64)
        self.tool("demote", *store, *REASON)
        self.assertEqual({"N": "1"}, self.seal(store)["format"])
        self.assert_whole(self.service("follow", *store), 1)

    def test_a_backup_from_before_the_upgrade_begins_an_epoch(self):
        self.tool("backup", self.path("backup"), *self.directory(1))
        service = self.service("serve", "--data-dir", self.path("backup"))
        self.assert_whole(service, 1)
        self.assertGreater(service.get("/v1/status").json["epoch"], 0)


class OnDynamoDb(Case):
    def setUp(self):
        super().setUp()
        self.proxy = dynamodb_model.checked_store(self)
        self.store = self.proxy.store
        self.options = ("--store", "dynamodb", "--endpoint", self.proxy.url)

    def refusal(self, code):
        """Returns the message with which `serve` exits."""
        listen = f"127.0.0.1:{harness.free_port()}"
        return self.tool("serve", *self.options, "--listen", listen, code=code)["error"]["message"]

    def assert_needs_setup(self, number):
        before = self.seal_in(self.store)
        self.assertIn("run `holdfast-orders setup`", self.refusal(64))
        self.tool("reconcile", *self.options, code=64)
        self.assertEqual(ENTRIES[number], self.tool("check", *self.options)["entries"])
        self.assertEqual(before, self.seal_in(self.store))
        # The upgrade waits for the operations of other instances, for as long as those are retried.
        pathlib.Path(self.path("setup.toml")).write_text("retry_timeout = '1s'\n", "utf-8")
        self.assertEqual(3, self.tool("setup", *self.options, "--config", "setup.toml")["format"])
        service = self.service("serve", *self.options)
        self.assert_whole(service, number)
        self.assert_one_order_for_each_key(service)

    def test_format_1_needs_setup(self):
        self.load(self.store, 1)
        self.assert_needs_setup(1)

    def test_an_interrupted_setup_must_be_repeated(self):
        self.load(self.store, 2)
        dynamodb_model.call(self.store, "UpdateItem", TableName="holdfast-audit", Key=SEAL,
                            UpdateExpression="REMOVE #i", ExpressionAttributeNames={"#i": "indexed"})
        self.assert_needs_setup(2)

    def test_serving_upgrades_format_2(self):
        self.load(self.store, 2)
        self.assert_whole(self.service("serve", *self.options), 2)
        self.assertEqual([], self.proxy.seen("CreateTable") + self.proxy.seen("UpdateTable"))

    def test_recover_upgrades_format_1(self):
        self.load(self.store, 1)
        self.tool("recover", *self.options)
        self.assert_whole(self.service("serve", *self.options), 1)

    def test_serve_names_a_missing_right_and_changes_nothing(self):
        def deny(exchange):
            exchange.status = 400
            exchange.response_body = b'{"__type":"com.amazon.coral.service#AccessDeniedException","Message":"no"}'
            del exchange.response_headers["x-amz-crc32"]

        self.load(self.store, 2)
        self.proxy.once["BatchGetItem"] = deny
        self.assertIn("must allow dynamodb:BatchGetItem", self.refusal(77))
        self.assertEqual({"N": "2"}, self.seal_in(self.store)["format"])


if __name__ == "__main__":
    harness.main()
