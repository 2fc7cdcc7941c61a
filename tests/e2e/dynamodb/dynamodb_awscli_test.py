"""Tests `holdfast-dynamodb` with the unmodified AWS CLI. Each call starts an interpreter, so there are few calls."""

import json
import os
import subprocess

from lib import dynamodb
from lib import harness


class AwsCli(harness.TestCase):
    def setUp(self):
        super().setUp()
        self.server = dynamodb.Server("--memory")
        self.addCleanup(self.server.kill)

    def aws(self, *words, service="dynamodb", fails=False):
        done = subprocess.run(
            ["aws", service, *words, "--endpoint-url", self.server.url, "--output", "json"], text=True,
            env={**os.environ, **dynamodb.client_environment(self.folder)}, stdin=subprocess.DEVNULL,
            capture_output=True, timeout=harness.DEADLINE, check=False)
        self.assertEqual(done.returncode != 0, fails, f"{words}: {done.stdout}\n{done.stderr}")
        return done.stderr if fails else json.loads(done.stdout or "null")

    def test_the_lifecycle_of_an_orders_table(self):
        created = self.aws(
            "create-table", "--table-name", "orders", "--billing-mode", "PAY_PER_REQUEST",
            "--attribute-definitions", "AttributeName=id,AttributeType=S", "AttributeName=buyer,AttributeType=S",
            "--key-schema", "AttributeName=id,KeyType=HASH",
            "--global-secondary-indexes",
            "IndexName=by_buyer,KeySchema=[{AttributeName=buyer,KeyType=HASH}],Projection={ProjectionType=ALL}")
        self.assertEqual(created["TableDescription"]["TableStatus"], "CREATING")
        self.aws("wait", "table-exists", "--table-name", "orders")

        self.aws("update-time-to-live", "--table-name", "orders", "--time-to-live-specification",
                 "Enabled=true,AttributeName=end")

        # The items have no binary values, because versions 1 and 2 of the CLI read those differently.
        items = [{"id": {"S": "1"}, "buyer": {"S": "ann"}, "n": {"N": "1.5"}, "tags": {"SS": ["a", "b"]},
                  "more": {"M": {"x": {"L": [{"NULL": True}, {"BOOL": False}]}}}},
                 {"id": {"S": "2"}, "buyer": {"S": "ann"}},
                 {"id": {"S": "3"}, "buyer": {"S": "bob"}}]
        puts = {"orders": [{"PutRequest": {"Item": item}} for item in items]}
        self.assertEqual(self.aws("batch-write-item", "--request-items", json.dumps(puts)), {"UnprocessedItems": {}})
        found = self.aws("query", "--table-name", "orders", "--index-name", "by_buyer", "--page-size", "1",
                         "--key-condition-expression", "buyer = :b",
                         "--expression-attribute-values", '{":b":{"S":"ann"}}')
        self.assertEqual(sorted(found["Items"], key=lambda item: item["id"]["S"]), items[:2])

        failed = self.aws("put-item", "--table-name", "orders", "--item", '{"id":{"S":"1"}}',
                          "--condition-expression", "attribute_not_exists(id)", fails=True)
        self.assertIn("(ConditionalCheckFailedException)", failed)
        raised = {"Update": {"TableName": "orders", "Key": {"id": {"S": "1"}}, "UpdateExpression": "ADD n :n",
                             "ExpressionAttributeValues": {":n": {"N": "1"}}}}
        gone = {"Delete": {"TableName": "orders", "Key": {"id": {"S": "3"}},
                           "ConditionExpression": "attribute_exists(n)"}}
        failed = self.aws("transact-write-items", "--transact-items", json.dumps([raised, gone]), fails=True)
        self.assertIn("[None, ConditionalCheckFailed]", failed)
        self.assertEqual(self.aws("delete-table", "--table-name", "orders")["TableDescription"]["ItemCount"], 3)

    def test_a_stream_is_found_and_read(self):
        def streams(*words, fails=False):
            return self.aws(*words, service="dynamodbstreams", fails=fails)

        arn = self.aws(
            "create-table", "--table-name", "orders", "--billing-mode", "PAY_PER_REQUEST",
            "--attribute-definitions", "AttributeName=id,AttributeType=S",
            "--key-schema", "AttributeName=id,KeyType=HASH",
            "--stream-specification", "StreamEnabled=true,StreamViewType=NEW_IMAGE",
        )["TableDescription"]["LatestStreamArn"]
        item = {"id": {"S": "1"}, "n": {"N": "1.5"}}
        self.aws("put-item", "--table-name", "orders", "--item", json.dumps(item))

        self.assertEqual(streams("list-streams", "--table-name", "orders", "--query", "Streams[].StreamArn"), [arn])
        (shard,) = streams("describe-stream", "--stream-arn", arn)["StreamDescription"]["Shards"]
        iterator = streams("get-shard-iterator", "--stream-arn", arn, "--shard-id", shard["ShardId"],
                           "--shard-iterator-type", "TRIM_HORIZON")["ShardIterator"]
        page = streams("get-records", "--shard-iterator", iterator)
        self.assertEqual([(record["eventName"], record["dynamodb"]["NewImage"]) for record in page["Records"]],
                         [("INSERT", item)])

        self.server.admin("POST", "streams/expire-iterators", {"table": "orders"})
        self.assertIn("(ExpiredIteratorException)",
                      streams("get-records", "--shard-iterator", page["NextShardIterator"], fails=True))


if __name__ == "__main__":
    harness.main()
