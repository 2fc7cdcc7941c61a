"""Tests `holdfast-dynamodb` with unmodified boto3: that of Debian 12, or a newer one earlier on the path."""

import datetime
import decimal
import os
import unittest.mock
import zlib

import boto3
from boto3.dynamodb.conditions import Attr, Key
from boto3.dynamodb.types import Binary
from botocore.exceptions import ClientError

from lib import dynamodb
from lib import harness

KEYS = [{"AttributeName": "p", "KeyType": "HASH"}, {"AttributeName": "c", "KeyType": "RANGE"}]
DEFINITIONS = [{"AttributeName": "p", "AttributeType": "S"}, {"AttributeName": "c", "AttributeType": "N"}]
INDEX = {"IndexName": "by_group", "KeySchema": [{"AttributeName": "g", "KeyType": "HASH"}],
         "Projection": {"ProjectionType": "ALL"}}


class Boto3(harness.TestCase):
    def setUp(self):
        super().setUp()
        patched = unittest.mock.patch.dict(os.environ, dynamodb.client_environment(self.folder))
        patched.start()
        self.addCleanup(patched.stop)
        session = boto3.session.Session()
        self.resource = session.resource("dynamodb", endpoint_url=self.server.url)
        self.client = self.resource.meta.client
        self.addCleanup(self.client.close)
        self.name = self.id().rsplit(".", 1)[-1]

    @classmethod
    def setUpClass(cls):
        cls.server = dynamodb.Server("--memory")
        cls.addClassCleanup(cls.server.kill)

    def table(self, **more):
        table = self.resource.create_table(**{
            "TableName": self.name, "KeySchema": KEYS, "AttributeDefinitions": DEFINITIONS,
            "BillingMode": "PAY_PER_REQUEST", **more})
        table.wait_until_exists()
        return table

    def refused(self, code, call, **request):
        with self.assertRaises(ClientError) as raised:
            call(**request)
        self.assertEqual(raised.exception.response["Error"]["Code"], code, raised.exception)
        return raised.exception.response


class Tables(Boto3):
    def test_lifecycle_of_a_table(self):
        table = self.table(Tags=[{"Key": "team", "Value": "orders"}])
        self.assertEqual(table.table_status, "CREATING")  # This is the status in the response.
        table.reload()
        self.assertEqual(table.table_status, "ACTIVE")
        self.assertEqual(table.table_arn, f"arn:aws:dynamodb:{dynamodb.REGION}:{dynamodb.ACCOUNT}:table/{self.name}")
        age = datetime.datetime.now(datetime.timezone.utc) - table.creation_date_time
        self.assertLess(abs(age.total_seconds()), 60)
        self.assertEqual(self.client.list_tags_of_resource(ResourceArn=table.table_arn)["Tags"],
                         [{"Key": "team", "Value": "orders"}])
        self.refused("ResourceInUseException", self.table)
        table.delete()
        table.wait_until_not_exists()
        self.refused("ResourceNotFoundException", self.client.describe_table, TableName=self.name)

    def test_tables_come_in_pages(self):
        names = [f"{self.name}-{number}" for number in range(5)]
        for name in names:
            self.table(TableName=name)
        pages = self.client.get_paginator("list_tables").paginate(PaginationConfig={"PageSize": 2})
        listed = [name for page in pages for name in page["TableNames"]]
        self.assertEqual([name for name in listed if name in names], names)

    def test_an_index_is_backfilled(self):
        table = self.table()
        with table.batch_writer() as batch:
            for number in range(40):
                batch.put_item({"p": "a", "c": number, "g": "even" if number % 2 == 0 else "odd"})
        self.client.update_table(
            TableName=self.name, AttributeDefinitions=[{"AttributeName": "g", "AttributeType": "S"}],
            GlobalSecondaryIndexUpdates=[{"Create": INDEX}])

        def status():
            table.reload()
            return table.global_secondary_indexes[0]["IndexStatus"] == "ACTIVE"
        harness.wait_until(status, "a filled index")
        found = table.query(IndexName="by_group", KeyConditionExpression=Key("g").eq("odd"))
        self.assertEqual(sorted(item["c"] for item in found["Items"]), list(range(1, 40, 2)))

    def test_kinesis_destination(self):
        self.table()
        arn = f"arn:aws:kinesis:{dynamodb.REGION}:{dynamodb.ACCOUNT}:stream/changes"
        for change, status in ((self.client.enable_kinesis_streaming_destination, "ACTIVE"),
                               (self.client.disable_kinesis_streaming_destination, "DISABLED")):
            change(TableName=self.name, StreamArn=arn)
            described = self.client.describe_kinesis_streaming_destination(TableName=self.name)
            self.assertEqual(described["KinesisDataStreamDestinations"],
                             [{"StreamArn": arn, "DestinationStatus": status}])

    def test_time_to_live(self):
        table = self.table()
        specification = {"AttributeName": "end", "Enabled": True}
        self.client.update_time_to_live(TableName=self.name, TimeToLiveSpecification=specification)
        described = self.client.describe_time_to_live(TableName=self.name)["TimeToLiveDescription"]
        self.assertEqual(described, {"AttributeName": "end", "TimeToLiveStatus": "ENABLED"})
        now = int(datetime.datetime.now().timestamp())
        table.put_item(Item={"p": "a", "c": 1, "end": now - 60})
        table.put_item(Item={"p": "a", "c": 2, "end": now + 86400 * 365})
        self.server.admin("POST", "clock", {"advance": "1s"})
        self.assertEqual([item["c"] for item in table.scan()["Items"]], [2])


class Items(Boto3):
    def test_all_types(self):
        table = self.table()
        item = {"p": "ключ 🔑", "c": decimal.Decimal("-12.50"), "text": "", "bytes": Binary(b"\x00\xff"),
                "yes": True, "no": False, "null": None, "texts": {"a", "b"},
                "numbers": {decimal.Decimal("1"), decimal.Decimal("2.5")},
                "blobs": {Binary(b"x"), Binary(b"")}, "list": [1, "a", [], {}],
                "map": {"deep": {"er": [None, {"x": decimal.Decimal("1E+30")}]}}}
        table.put_item(Item=item)
        self.assertEqual(table.get_item(Key={"p": item["p"], "c": item["c"]})["Item"], item)
        self.assertEqual(table.scan()["Items"], [item])

    def test_responses_have_the_right_checksum(self):
        """boto3 retries a request if the checksum of the response is wrong."""
        table = self.table()
        table.put_item(Item={"p": "a", "c": 1, "text": "x" * 20000})
        bodies = []
        self.client.meta.events.register(
            "response-received.dynamodb.GetItem",
            lambda response_dict, **_: bodies.append(response_dict["body"]))
        got = table.get_item(Key={"p": "a", "c": 1})["ResponseMetadata"]
        self.assertEqual(got["RetryAttempts"], 0)
        self.assertEqual(got["HTTPHeaders"]["x-amz-crc32"], str(zlib.crc32(bodies[0])))

    def test_conditional_writes(self):
        table = self.table()
        new = Attr("p").not_exists()
        table.put_item(Item={"p": "a", "c": 1, "stock": 5}, ConditionExpression=new)
        self.refused("ConditionalCheckFailedException", table.put_item, Item={"p": "a", "c": 1},
                     ConditionExpression=new)
        take = {"Key": {"p": "a", "c": 1}, "UpdateExpression": "SET stock = stock - :n",
                "ConditionExpression": "stock >= :n", "ExpressionAttributeValues": {":n": 3}}
        self.assertEqual(table.update_item(**take, ReturnValues="UPDATED_NEW")["Attributes"], {"stock": 2})
        # Debian 12's botocore cannot ask for the old item here. dynamodb_js/client.mjs tests that.
        failed = self.refused("ConditionalCheckFailedException", table.update_item, **take)
        self.assertEqual(failed["Error"]["Message"], "The conditional request failed")
        self.assertNotIn("Item", failed)
        old = table.delete_item(Key={"p": "a", "c": 1}, ReturnValues="ALL_OLD")["Attributes"]
        self.assertEqual(old, {"p": "a", "c": 1, "stock": 2})

    def test_a_transaction_tells_why_it_failed(self):
        self.table().put_item(Item={"p": "a", "c": 1, "stock": 5})
        put = {"Put": {"TableName": self.name, "Item": {"p": "b", "c": 1}}}
        check = {"ConditionCheck": {
            "TableName": self.name, "Key": {"p": "a", "c": 1}, "ConditionExpression": "stock > :n",
            "ExpressionAttributeValues": {":n": 5}, "ReturnValuesOnConditionCheckFailure": "ALL_OLD"}}
        failed = self.refused("TransactionCanceledException", self.client.transact_write_items,
                              TransactItems=[put, check])
        self.assertEqual(failed["Error"]["Message"],
                         "Transaction cancelled, please refer cancellation reasons for specific reasons "
                         "[None, ConditionalCheckFailed]")
        self.assertEqual(failed["CancellationReasons"][0], {"Code": "None"})
        reason = failed["CancellationReasons"][1]
        self.assertEqual((reason["Code"], reason["Message"]),
                         ("ConditionalCheckFailed", "The conditional request failed"))
        self.assertIn("stock", reason["Item"])
        check["ConditionCheck"]["ExpressionAttributeValues"][":n"] = 4
        self.client.transact_write_items(TransactItems=[put, check])
        both = self.client.transact_get_items(TransactItems=[
            {"Get": {"TableName": self.name, "Key": {"p": key, "c": 1}}} for key in "bxa"])["Responses"]
        self.assertEqual(both, [{"Item": {"p": "b", "c": 1}}, {}, {"Item": {"p": "a", "c": 1, "stock": 5}}])

    def test_pages_and_batches(self):
        table = self.table(AttributeDefinitions=[*DEFINITIONS, {"AttributeName": "g", "AttributeType": "S"}],
                           GlobalSecondaryIndexes=[INDEX])
        with table.batch_writer() as batch:  # It sends 25 items per request.
            for number in range(60):
                batch.put_item({"p": f"p{number % 3}", "c": number, "g": "one", "more": "x" * 100})
        self.assertEqual(len(self.all_items("scan", 7, TableName=self.name)), 60)
        condition = {"KeyConditionExpression": "p = :p AND c BETWEEN :a AND :b", "ScanIndexForward": False,
                     "ExpressionAttributeValues": {":p": "p1", ":a": 10, ":b": 40}}
        found = self.all_items("query", 4, TableName=self.name, **condition)
        self.assertEqual([item["c"] for item in found], list(range(40, 9, -3)))
        found = self.all_items("query", 13, TableName=self.name, IndexName="by_group",
                               KeyConditionExpression="g = :g", ExpressionAttributeValues={":g": "one"})
        self.assertEqual(sorted(item["c"] for item in found), list(range(60)))
        keys = [{"p": f"p{number % 3}", "c": number} for number in range(50, 70)]
        got = self.resource.batch_get_item(RequestItems={self.name: {"Keys": keys, "ProjectionExpression": "c"}})
        self.assertEqual(sorted(item["c"] for item in got["Responses"][self.name]), list(range(50, 60)))
        self.assertEqual(got["UnprocessedKeys"], {})

    def all_items(self, operation, size, **request):
        pages = self.client.get_paginator(operation).paginate(**request, PaginationConfig={"PageSize": size})
        return [item for page in pages for item in page["Items"]]


if __name__ == "__main__":
    harness.main()
