"""Tests the transaction guarantees that programs rely on for orders, stock and payments. Each test checks one guarantee
and its exact result through boto3."""

import concurrent.futures
import os
import unittest.mock

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

from lib import dynamodb
from lib import harness

ITEM_MAX = 409_600
CLIENTS = 64


def text(value):
    return {"S": value}


def number(value):
    return {"N": str(value)}


class Scenario(harness.TestCase):
    options = ("--memory",)

    @classmethod
    def setUpClass(cls):
        cls.server = dynamodb.Server(*cls.options)
        cls.addClassCleanup(cls.server.kill)

    def setUp(self):
        super().setUp()
        self.connect(self.server)
        self.name = self.id().rsplit(".", 1)[-1]
        self.create(self.name, "S")

    def connect(self, server):
        patched = unittest.mock.patch.dict(os.environ, dynamodb.client_environment(self.folder))
        patched.start()
        self.addCleanup(patched.stop)
        # Requests that boto3 itself would reject must reach the server too.
        config = Config(parameter_validation=False, max_pool_connections=CLIENTS)
        self.client = boto3.session.Session().client("dynamodb", endpoint_url=server.url, config=config)
        self.addCleanup(self.client.close)

    def create(self, name, key_type):
        self.client.create_table(TableName=name, BillingMode="PAY_PER_REQUEST",
                                 AttributeDefinitions=[{"AttributeName": "p", "AttributeType": key_type}],
                                 KeySchema=[{"AttributeName": "p", "KeyType": "HASH"}])

    # These helpers build transaction actions and read stored items.

    def put(self, key, **attributes):
        return {"Put": {"TableName": self.name, "Item": {"p": text(key), **attributes}}}

    def update(self, key, expression, condition=None, **values):
        update = {"TableName": self.name, "Key": {"p": text(key)}, "UpdateExpression": expression,
                  "ExpressionAttributeValues": {f":{name}": value for name, value in values.items()}}
        if condition:
            update["ConditionExpression"] = condition
        return {"Update": update}

    def delete(self, key):
        return {"Delete": {"TableName": self.name, "Key": {"p": text(key)}}}

    def write(self, *actions, **more):
        return self.client.transact_write_items(TransactItems=list(actions), **more)

    def store(self, key, **attributes):
        return self.client.put_item(**self.put(key, **attributes)["Put"])

    def item(self, key, name=None):
        return self.client.get_item(TableName=name or self.name, Key={"p": text(key)},
                                    ConsistentRead=True).get("Item")

    def refused(self, code, call, *words, **request):
        with self.assertRaises(ClientError) as raised:
            call(*words, **request)
        self.assertEqual(raised.exception.response["Error"]["Code"], code, raised.exception)
        return raised.exception.response

    def invalid(self, message, call, *words, **request):
        response = self.refused("ValidationException", call, *words, **request)
        self.assertEqual(response["Error"]["Message"], message)

    def canceled(self, reasons, *actions, **more):
        response = self.refused("TransactionCanceledException", self.write, *actions, **more)
        self.assertEqual(response["CancellationReasons"], reasons)


class Tokens(Scenario):
    def test_a_repeated_transaction_runs_once(self):
        increment = self.update("a", "ADD n :one", one=number(1))
        once = {"ClientRequestToken": "t", "ReturnConsumedCapacity": "TOTAL"}
        first = self.write(increment, **once)["ConsumedCapacity"]
        self.assertEqual(first, [{"TableName": self.name, "CapacityUnits": 2.0, "WriteCapacityUnits": 2.0}])
        second = self.write(increment, **once)["ConsumedCapacity"]
        self.assertEqual(second, [{"TableName": self.name, "CapacityUnits": 2.0, "ReadCapacityUnits": 2.0}])
        self.assertEqual(self.item("a")["n"], number(1))

    def test_a_token_belongs_to_one_request(self):
        self.write(self.update("a", "ADD n :n", n=number(1)), ClientRequestToken="mine")
        response = self.refused("IdempotentParameterMismatchException", self.write,
                                self.update("a", "ADD n :n", n=number(2)), ClientRequestToken="mine")
        self.assertEqual(response["ResponseMetadata"]["RetryAttempts"], 0)
        self.assertEqual(self.item("a")["n"], number(1))

    def test_a_token_lasts_for_ten_minutes_after_the_transaction(self):
        def again():
            self.write(self.update("a", "ADD n :n", n=number(1)), ClientRequestToken="late")
            return self.item("a")["n"]["N"]
        self.assertEqual(again(), "1")
        self.server.admin("POST", "clock", {"advance": "590s"})
        self.assertEqual(again(), "1")
        self.server.admin("POST", "clock", {"advance": "11s"})
        self.assertEqual(again(), "2")

    def test_a_response_that_is_lost_after_the_commit(self):
        rule = self.server.admin("POST", "faults", {"rule": f"drop-after table={self.name} times=1"})
        response = self.write(self.put("order"), self.update("stock", "ADD sold :n", n=number(1)))
        self.assertEqual(response["ResponseMetadata"]["RetryAttempts"], 1)
        self.assertEqual(self.item("stock")["sold"], number(1))
        self.server.admin("DELETE", f"faults/{rule['id']}")


class Killed(Scenario):
    def setUp(self):
        harness.TestCase.setUp(self)
        self.server = dynamodb.Server("--data-dir", self.path("data"))
        self.addCleanup(lambda: self.server.kill())  # pylint: disable=unnecessary-lambda
        self.connect(self.server)
        self.name = "killed"
        self.create(self.name, "S")

    def test_a_server_that_is_killed_before_it_answers(self):
        """Whatever the server had done, a retry with the same token takes effect exactly once."""
        for rule in ("drop-after", "drop"):
            with self.subTest(rule):
                token = {"ClientRequestToken": rule}
                increment = self.update(rule, "ADD n :n", n=number(1))
                self.server.admin("POST", "faults", {"rule": f"hold token={rule} times=1"})
                with concurrent.futures.ThreadPoolExecutor(1) as background:
                    pending = background.submit(self.write, increment, **token)
                    harness.wait_until(lambda: self.server.admin("GET", "held")["held"], "a held transaction")
                    if rule == "drop-after":
                        self.server.admin("POST", "held/release")
                        pending.result()
                    self.server.kill()
                    self.server.start()
                    pending.result()
                self.write(increment, **token)
                self.assertEqual(self.item(rule)["n"], number(1))

    def test_acknowledged_writes_survive(self):
        for key in range(20):
            self.store(str(key), n=number(key))
        self.server.kill()
        self.server.start()
        scanned = self.client.scan(TableName=self.name)["Items"]
        self.assertEqual(sorted(int(item["n"]["N"]) for item in scanned), list(range(20)))


class Contention(Scenario):
    def test_the_last_unit_is_sold_once(self):
        self.store("sku", stock=number(1000))
        take = self.update("sku", "SET stock = stock - :q", "stock >= :q", q=number(1))["Update"]

        def buy_until_sold_out(_):
            bought = 0
            while True:
                try:
                    self.client.update_item(**take)
                except self.client.exceptions.ConditionalCheckFailedException:
                    return bought
                bought += 1
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as clients:
            bought = sum(clients.map(buy_until_sold_out, range(CLIENTS)))
        self.assertEqual((bought, self.item("sku")["stock"]), (1000, number(0)))

    def test_writes_beside_a_transaction(self):
        """Until a transaction ends, its items are closed to other requests, except for single-item reads."""
        self.store("a", n=number(1))
        rule = self.server.admin("POST", "faults", {"rule": f"hold table={self.name} times=1"})
        self.addCleanup(self.server.admin, "DELETE", f"faults/{rule['id']}")
        reason = {"Code": "TransactionConflict", "Message": "Transaction is ongoing for the item."}
        get = {"Get": {"TableName": self.name, "Key": {"p": text("a")}}}
        with concurrent.futures.ThreadPoolExecutor(1) as background:
            change = background.submit(self.write, self.put("a", n=number(2)), self.put("b"))
            self.addCleanup(self.server.admin, "POST", "held/release")
            harness.wait_until(lambda: self.server.admin("GET", "held")["held"], "a held transaction")
            conflict = self.refused("TransactionConflictException", self.store, "a", n=number(3))
            self.assertEqual(conflict["Error"]["Message"], "Transaction is ongoing for the item")
            self.assertEqual(self.item("a")["n"], number(1))
            self.canceled([{"Code": "None"}, reason], self.put("c"), self.put("a"))
            read = self.refused("TransactionCanceledException", self.client.transact_get_items, TransactItems=[get])
            self.assertEqual(read["CancellationReasons"], [reason])
            self.server.admin("POST", "held/release")
            change.result()
        self.assertEqual(self.client.transact_get_items(TransactItems=[get])["Responses"],
                         [{"Item": {"p": text("a"), "n": number(2)}}])
        self.store("a", n=number(3))
        self.assertEqual((self.item("a")["n"], self.item("c")), (number(3), None))


class Limits(Scenario):
    def test_a_hundred_actions(self):
        puts = [self.put(str(key)) for key in range(101)]
        response = self.refused("ValidationException", self.write, *puts)
        self.assertRegex(response["Error"]["Message"],
                         "^1 validation error detected: Value .* at '[tT]ransactItems' failed to satisfy "
                         "constraint: Member must have length less than or equal to 100$")
        self.write(*puts[:100])
        self.assertEqual(self.client.scan(TableName=self.name)["Count"], 100)
        self.invalid("1 validation error detected: Value '[]' at 'transactItems' failed to satisfy constraint: "
                     "Member must have length greater than or equal to 1", self.write)

    def test_an_item_comes_once(self):
        check = {"ConditionCheck": {"TableName": self.name, "Key": {"p": text("a")},
                                    "ConditionExpression": "attribute_not_exists(p)"}}
        numbers = f"{self.name}.numbers"
        self.create(numbers, "N")
        one, also_one = ({"Put": {"TableName": numbers, "Item": {"p": {"N": key}}}} for key in ("1", "1.0"))
        for pair in ([self.put("a"), self.put("a")], [self.put("a"), check], [check, check], [one, also_one]):
            with self.subTest(pair):
                self.invalid("Transaction request cannot include multiple operations on one item",
                             self.write, *pair)
        self.assertEqual(self.client.scan(TableName=self.name)["Count"], 0)

    def test_the_largest_item(self):
        largest = "x" * (ITEM_MAX - len("pax"))
        self.write(self.put("a", x=text(largest)))
        self.store("a", x=text(largest))
        too_large = text(largest + "x")
        self.invalid("Item size has exceeded the maximum allowed size", self.write, self.put("a", x=too_large))
        self.invalid("Item size has exceeded the maximum allowed size", self.store, "a", x=too_large)
        for key in "ab":  # an existing item and a new one
            self.canceled([{"Code": "ValidationError",
                            "Message": "Item size to update has exceeded the maximum allowed size"}],
                          self.update(key, "SET x = :x", x=too_large))

    def test_the_largest_transaction(self):
        """The limit applies to the size of the request, not to the size of the stored items."""
        puts = [self.put(str(key), x=text("x" * 100_000)) for key in range(50)]
        response = self.refused("ValidationException", self.write, *puts)
        self.assertIn("size cannot exceed", response["Error"]["Message"])
        self.write(*puts[:30])
        self.write(*puts[30:])
        self.write(*[self.delete(str(key)) for key in range(50)])
        self.assertEqual(self.client.scan(TableName=self.name)["Count"], 0)


class Faults(Scenario):
    def test_a_failed_condition_shows_the_item(self):
        self.store("a", x=number(42))
        change = self.update("a", "SET x = :new", "x = :old", new=number(1), old=number(43))
        change["Update"]["ReturnValuesOnConditionCheckFailure"] = "ALL_OLD"
        failed = {"Code": "ConditionalCheckFailed", "Message": "The conditional request failed"}
        self.canceled([{**failed, "Item": {"p": text("a"), "x": number(42)}}, {"Code": "None"}],
                      change, self.put("b"))
        change["Update"]["Key"]["p"] = text("none")
        self.canceled([failed, {"Code": "None"}], change, self.put("b"))
        change["Update"]["ReturnValuesOnConditionCheckFailure"] = "all_old"
        self.refused("ValidationException", self.write, change)
        self.assertIsNone(self.item("b"))

    def test_numbers_are_exact_decimals(self):
        for sent, stored in {"9" * 38: "9" * 38, "9.9e125": "99" + "0" * 124, "1e-130": "0." + "0" * 129 + "1",
                             "0.1e126": "1" + "0" * 125, "-0": "0", "0042.1200": "42.12"}.items():
            self.store("n", x={"N": sent})
            self.assertEqual(self.item("n")["x"]["N"], stored)
        refusals = {
            "1" * 39: "Attempting to store more than 38 significant digits in a Number",
            "1e126": "Number overflow. Attempting to store a number with magnitude larger than supported range",
            "1e-131": "Number underflow. Attempting to store a number with magnitude smaller than supported range",
            **{sent: f"The parameter cannot be converted to a numeric value: {sent}"
               for sent in ("abc", " 1", "NaN", "0x10")}}
        for sent, message in refusals.items():
            with self.subTest(sent):
                self.invalid(f"1 validation error detected: {message}", self.store, "n", x={"N": sent})
                self.invalid(message, self.write, self.put("n", x={"N": sent}))
        self.store("sum", x=number("0.1"), y=number("9" * 38))
        self.write(self.update("sum", "SET x = x + :x, y = y + :y", x=number("0.2"), y=number(1)))
        self.assertEqual(self.item("sum"), {"p": text("sum"), "x": number("0.3"), "y": number("1" + "0" * 38)})

    def test_what_may_be_empty(self):
        fine = {"s": text(""), "m": {"M": {}}, "l": {"L": []}, "ss": {"SS": ["a"]}}
        self.store("a", **fine)
        self.assertEqual(self.item("a"), {"p": text("a"), **fine})
        self.client.update_item(**self.update("a", "DELETE ss :a", a={"SS": ["a"]})["Update"])
        self.assertNotIn("ss", self.item("a"))
        key = "One or more parameter values are not valid. The AttributeValue for a key attribute cannot " \
              "contain an empty string value. Key: p"
        self.invalid(key, self.store, "")
        self.invalid(key, self.write, self.put(""))
        for value in ({"SS": []}, {"SS": ["a", "a"]}, {"NULL": False}, {"N": ""}, {}):
            with self.subTest(value):
                self.refused("ValidationException", self.store, "b", x=value)
                self.refused("ValidationException", self.write, self.put("b", x=value))
        self.assertIsNone(self.item("b"))


if __name__ == "__main__":
    harness.main()
