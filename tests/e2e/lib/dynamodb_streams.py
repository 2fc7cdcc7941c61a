"""Provides the fixture for tests that use the streams of `holdfast-dynamodb` through boto3."""

import functools
import os
import unittest.mock

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

from lib import dynamodb
from lib import harness

TABLE = "orders"
KEY_SCHEMA = [{"AttributeName": "p", "KeyType": "HASH"}]
# Without retries, a test sees every error, and no write is applied twice.
CONFIG = Config(retries={"total_max_attempts": 1}, read_timeout=harness.DEADLINE)


@functools.cache
def session():
    """Returns one session for all tests, because each session loads the service models again."""
    return boto3.session.Session()


def item(key, **numbers):
    """Returns an item with this partition key and these numeric attributes."""
    return {"p": {"S": key}, **{name: {"N": str(number)} for name, number in numbers.items()}}


def specification(view):
    """Returns the StreamSpecification that enables this view type, or that disables the stream for None."""
    return {"StreamEnabled": True, "StreamViewType": view} if view else {"StreamEnabled": False}


def key_of(record):
    return record["dynamodb"]["Keys"]["p"]["S"]


def keys_of(records):
    return [key_of(record) for record in records]


def sequence_number(record):
    return record["dynamodb"]["SequenceNumber"]


def list_shards(streams, arn):
    """Returns all shards of a stream. The pages are small, so that most callers need several."""
    shards, start = [], {}
    while True:
        page = streams.describe_stream(StreamArn=arn, Limit=3, **start)["StreamDescription"]
        shards += page["Shards"]
        if "LastEvaluatedShardId" not in page:
            return shards
        start = {"ExclusiveStartShardId": page["LastEvaluatedShardId"]}


class TestCase(harness.TestCase):
    """After start(), `tables` is a client of the DynamoDB API and `streams` is a client of the streams API."""

    def setUp(self):
        super().setUp()
        patched = unittest.mock.patch.dict(os.environ, dynamodb.client_environment(self.folder))
        patched.start()
        self.addCleanup(patched.stop)

    def start(self, *options, key=("any", "any")):
        self.store = dynamodb.Server(*options)
        self.addCleanup(self.store.kill)
        self.tables = self.connect("dynamodb", key)
        self.streams = self.connect("dynamodbstreams", key)

    def connect(self, service, key):
        client = session().client(service, endpoint_url=self.store.url, region_name=dynamodb.REGION, config=CONFIG,
                                  aws_access_key_id=key[0], aws_secret_access_key=key[1])
        self.addCleanup(client.close)
        return client

    def create_table(self, name=TABLE, view="NEW_AND_OLD_IMAGES", **more):
        """Creates a table and returns the ARN of its stream, or None if it has no stream."""
        return self.tables.create_table(**{
            "TableName": name, "BillingMode": "PAY_PER_REQUEST", "KeySchema": KEY_SCHEMA,
            "AttributeDefinitions": [{"AttributeName": "p", "AttributeType": "S"}],
            "StreamSpecification": specification(view), **more})["TableDescription"].get("LatestStreamArn")

    def set_stream(self, view):
        """Enables or disables the table's stream, and returns the table's description."""
        return self.tables.update_table(TableName=TABLE, StreamSpecification=specification(view))["TableDescription"]

    def put(self, *keys, **numbers):
        for key in keys:
            self.tables.put_item(TableName=TABLE, Item=item(key, **numbers))

    def describe(self, arn):
        return self.streams.describe_stream(StreamArn=arn)["StreamDescription"]

    def iterator(self, arn, kind="TRIM_HORIZON", number=None, shard=None):
        """Returns an iterator of the given shard. By default, the stream must have exactly one shard."""
        if shard is None:
            (shard,) = (one["ShardId"] for one in list_shards(self.streams, arn))
        return self.streams.get_shard_iterator(StreamArn=arn, ShardId=shard, ShardIteratorType=kind,
                                               **({"SequenceNumber": number} if number else {}))["ShardIterator"]

    def read_pages(self, iterator, **options):
        """Reads until a page is empty or the shard ends. Returns the pages with records, and the next iterator."""
        pages = []
        while iterator:
            page = self.streams.get_records(ShardIterator=iterator, **options)
            iterator = page.get("NextShardIterator")
            if not page["Records"]:
                break
            pages.append(page["Records"])
        return pages, iterator

    def read(self, iterator):
        return [record for page in self.read_pages(iterator)[0] for record in page]

    def records(self, arn, *position, **options):
        """Returns the records from the position that iterator() selects with the same arguments."""
        return self.read(self.iterator(arn, *position, **options))

    def advance(self, duration):
        self.store.admin("POST", "clock", {"advance": duration})

    def split(self, **options):
        return self.store.admin("POST", "streams/split", {"table": TABLE, **options})

    def assert_invalid(self, call, *arguments, **request):
        """Asserts a ValidationException, for which the service models have no type, and returns its message."""
        return self.assert_code("ValidationException", call, *arguments, **request)

    def assert_code(self, code, call, *arguments, **request):
        with self.assertRaises(ClientError) as raised:
            call(*arguments, **request)
        response = raised.exception.response
        self.assertEqual((response["Error"]["Code"], response["ResponseMetadata"]["HTTPStatusCode"]), (code, 400),
                         raised.exception)
        return response["Error"]["Message"]
