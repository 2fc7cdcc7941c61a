"""Tests the DynamoDB Streams API of `holdfast-dynamodb` with unmodified boto3."""

import time

from lib import dynamodb
from lib import dynamodb_streams
from lib import harness
from lib.dynamodb_streams import KEY_SCHEMA, TABLE, item, keys_of, sequence_number, specification

UNKNOWN_SHARD = "shardId-00000000000000000001-0123abcd"


def change(record):
    """Returns the event name, the old image and the new image. An absent image is None."""
    return record["eventName"], record["dynamodb"].get("OldImage"), record["dynamodb"].get("NewImage")


class InMemory(dynamodb_streams.TestCase):
    def setUp(self):
        super().setUp()
        self.start("--memory")
        self.errors = self.streams.exceptions

    def changes(self, arn):
        return [change(record) for record in self.records(arn)]

    def listed(self, **request):
        return [stream["StreamArn"] for stream in self.streams.list_streams(**request)["Streams"]]


class Records(InMemory):
    def test_a_record_has_the_documented_members(self):
        arn = self.create_table()
        before = int(time.time())
        self.tables.put_item(TableName=TABLE, Item={"p": {"S": "a"}, "text": {"S": "hello"}})
        (record,) = self.records(arn)
        self.assertEqual(self.records(arn), [record])
        self.assertRegex(record.pop("eventID"), r"^[0-9a-f]{32}$")
        self.assertRegex(record["dynamodb"].pop("SequenceNumber"), r"^\d{21,40}$")
        created = record["dynamodb"].pop("ApproximateCreationDateTime").timestamp()
        self.assertIn(created, range(before, int(time.time()) + 1))
        self.assertEqual(record, {
            "eventName": "INSERT", "eventVersion": "1.1", "eventSource": "aws:dynamodb", "awsRegion": dynamodb.REGION,
            "dynamodb": {"Keys": item("a"), "NewImage": {"p": {"S": "a"}, "text": {"S": "hello"}},
                         "SizeBytes": len("pa") + len("patexthello"), "StreamViewType": "NEW_AND_OLD_IMAGES"}})

    def test_the_view_type_selects_the_images(self):
        first, second = item("a", n=1), item("a", n=2)
        for view, has_old, has_new in (("KEYS_ONLY", None, None), ("OLD_IMAGE", True, None),
                                       ("NEW_IMAGE", None, True), ("NEW_AND_OLD_IMAGES", True, True)):
            with self.subTest(view):
                arn = self.create_table(view, view)
                self.tables.put_item(TableName=view, Item=first)
                self.tables.put_item(TableName=view, Item=second)
                self.tables.delete_item(TableName=view, Key=item("a"))
                self.assertEqual(self.changes(arn), [("INSERT", None, has_new and first),
                                                     ("MODIFY", has_old and first, has_new and second),
                                                     ("REMOVE", has_old and second, None)])
                self.assertEqual([(record["dynamodb"]["Keys"], record["dynamodb"]["StreamViewType"])
                                  for record in self.records(arn)], [(item("a"), view)] * 3)

    def test_images_and_keys_keep_every_type(self):
        arn = self.create_table(
            KeySchema=[*KEY_SCHEMA, {"AttributeName": "c", "KeyType": "RANGE"}],
            AttributeDefinitions=[{"AttributeName": "p", "AttributeType": "B"},
                                  {"AttributeName": "c", "AttributeType": "N"}])
        key = {"p": {"B": b"\x00\xff"}, "c": {"N": "-1.5"}}
        written = {**key, "s": {"S": 'ü"\n'}, "ss": {"SS": ["a"]}, "ns": {"NS": ["1"]}, "bs": {"BS": [b"\x01"]},
                   "m": {"M": {"l": {"L": [{"NULL": True}, {"BOOL": False}, {"S": ""}]}}}}
        self.tables.put_item(TableName=TABLE, Item=written)
        (record,) = self.records(arn)
        self.assertEqual((record["dynamodb"]["Keys"], record["dynamodb"]["NewImage"]), (key, written))

    def test_an_update_inserts_or_modifies(self):
        arn = self.create_table()
        for name in "n", "m":
            self.tables.update_item(TableName=TABLE, Key=item("a"), UpdateExpression=f"ADD {name} :one",
                                    ExpressionAttributeValues={":one": {"N": "1"}})
        self.assertEqual(self.changes(arn),
                         [("INSERT", None, item("a", n=1)), ("MODIFY", item("a", n=1), item("a", n=1, m=1))])

    def test_a_write_that_changes_nothing_has_no_record(self):
        arn = self.create_table()
        first = {**item("a", n=1), "m": {"M": {"x": {"N": "1"}, "y": {"N": "2"}}}, "ss": {"SS": ["a", "b"]}}
        same = {"ss": {"SS": ["b", "a"]}, "m": {"M": {"y": {"N": "2"}, "x": {"N": "1"}}}, **item("a", n="1.0")}
        self.tables.put_item(TableName=TABLE, Item=first)
        iterator = self.iterator(arn, "LATEST")
        self.tables.put_item(TableName=TABLE, Item=same)
        self.tables.update_item(TableName=TABLE, Key=item("a"), UpdateExpression="SET m = :m REMOVE absent",
                                ExpressionAttributeValues={":m": same["m"]})
        self.tables.delete_item(TableName=TABLE, Key=item("absent"))
        self.tables.batch_write_item(RequestItems={
            TABLE: [{"PutRequest": {"Item": same}}, {"DeleteRequest": {"Key": item("absent")}}]})
        self.tables.transact_write_items(TransactItems=[
            {"Put": {"TableName": TABLE, "Item": same}}, {"Delete": {"TableName": TABLE, "Key": item("absent")}}])
        with self.assertRaises(self.tables.exceptions.ConditionalCheckFailedException):
            self.tables.put_item(TableName=TABLE, Item=item("a"), ConditionExpression="attribute_not_exists(p)")
        self.put("last")
        self.assertEqual(keys_of(self.read(iterator)), ["last"])

    def test_a_batch_has_one_record_per_item(self):
        arn, other = self.create_table(), self.create_table("other")
        self.put("a", "b")
        self.tables.batch_write_item(RequestItems={
            TABLE: [{"PutRequest": {"Item": item("a", n=1)}}, {"DeleteRequest": {"Key": item("b")}},
                    {"PutRequest": {"Item": item("c")}}],
            "other": [{"PutRequest": {"Item": item("d")}}]})
        self.assertCountEqual(self.changes(arn)[2:], [("MODIFY", item("a"), item("a", n=1)),
                                                      ("REMOVE", item("b"), None), ("INSERT", None, item("c"))])
        self.assertEqual(self.changes(other), [("INSERT", None, item("d"))])

    def test_only_a_committed_transaction_has_records(self):
        arn, other = self.create_table(), self.create_table("other")
        self.create_table("plain", None)
        self.put("a", "b", "checked")

        def transact(condition, token):
            self.tables.transact_write_items(ClientRequestToken=token, TransactItems=[
                {"Update": {"TableName": TABLE, "Key": item("a"), "UpdateExpression": "ADD n :one",
                            "ExpressionAttributeValues": {":one": {"N": "1"}}}},
                {"Delete": {"TableName": TABLE, "Key": item("b")}},
                {"Put": {"TableName": "other", "Item": item("c")}},
                {"Put": {"TableName": "plain", "Item": item("d")}},
                {"ConditionCheck": {"TableName": TABLE, "Key": item("checked"), "ConditionExpression": condition}}])

        with self.assertRaises(self.tables.exceptions.TransactionCanceledException):
            transact("attribute_not_exists(p)", "cancelled")
        self.assertEqual((self.changes(arn)[3:], self.changes(other)), ([], []))
        for _ in range(2):  # The second call is a replay.
            transact("attribute_exists(p)", "committed")
            self.assertCountEqual(self.changes(arn)[3:],
                                  [("MODIFY", item("a"), item("a", n=1)), ("REMOVE", item("b"), None)])
            self.assertEqual(self.changes(other), [("INSERT", None, item("c"))])

    def test_only_an_expiry_names_the_service_as_its_user(self):
        arn = self.create_table()
        self.tables.update_time_to_live(TableName=TABLE,
                                        TimeToLiveSpecification={"AttributeName": "expires", "Enabled": True})
        expires = int(time.time()) + 3600
        self.put("deleted", "expired", expires=expires)
        self.tables.delete_item(TableName=TABLE, Key=item("deleted"))
        self.advance("2h")
        records = self.records(arn)
        self.assertEqual([record.get("userIdentity") for record in records],
                         [None, None, None, {"Type": "Service", "PrincipalId": "dynamodb.amazonaws.com"}])
        self.assertEqual(change(records[-1]), ("REMOVE", item("expired", expires=expires), None))


class Reading(InMemory):
    def test_each_iterator_type_starts_at_its_position(self):
        arn = self.create_table()
        self.put("a", "b", "c")
        numbers = [sequence_number(record) for record in self.records(arn)]
        iterators = [self.iterator(arn), self.iterator(arn, "AT_SEQUENCE_NUMBER", numbers[1]),
                     self.iterator(arn, "AFTER_SEQUENCE_NUMBER", numbers[1]),
                     self.iterator(arn, "AFTER_SEQUENCE_NUMBER", numbers[2]), self.iterator(arn, "LATEST")]
        self.put("d")
        self.assertEqual(["".join(keys_of(self.read(one))) for one in iterators], ["abcd", "bcd", "cd", "d", "d"])

    def test_iterators_of_an_empty_shard_see_the_first_write(self):
        arn = self.create_table()
        start = self.describe(arn)["Shards"][0]["SequenceNumberRange"]["StartingSequenceNumber"]
        pages = [self.streams.get_records(ShardIterator=self.iterator(arn, *position))
                 for position in (["TRIM_HORIZON"], ["LATEST"], ["AT_SEQUENCE_NUMBER", start])]
        self.assertEqual([page["Records"] for page in pages], [[]] * 3)
        self.put("a")
        self.assertEqual([keys_of(self.read(page["NextShardIterator"])) for page in pages], [["a"]] * 3)

    def test_a_page_has_at_most_the_limit_or_1000_records(self):
        arn = self.create_table(view="KEYS_ONLY")
        keys = [str(number) for number in range(1025)]
        for start in range(0, len(keys), 25):
            self.tables.batch_write_item(
                RequestItems={TABLE: [{"PutRequest": {"Item": item(key)}} for key in keys[start:start + 25]]})
        self.assertEqual([len(page) for page in self.read_pages(self.iterator(arn))[0]], [1000, 25])
        pages, _ = self.read_pages(self.iterator(arn), Limit=410)
        self.assertEqual([len(page) for page in pages], [410, 410, 205])
        records = sum(pages, [])
        self.assertCountEqual(keys_of(records), keys)
        self.assertEqual(len({record["eventID"] for record in records}), len(keys))
        numbers = [sequence_number(record) for record in records]
        self.assertEqual(numbers, sorted(set(numbers)))
        self.assertEqual(numbers, sorted(numbers, key=int))

    def test_a_page_has_at_most_one_megabyte(self):
        arn = self.create_table()
        for key in "abcde":
            self.tables.put_item(TableName=TABLE, Item={**item(key), "text": {"S": "x" * 300_000}})
        self.assertEqual(["".join(keys_of(page)) for page in self.read_pages(self.iterator(arn))[0]], ["abc", "de"])

    def test_streams_are_listed_in_pages_while_tables_are_deleted(self):
        arns = [self.create_table(f"table{number}") for number in range(5)]
        self.create_table("plain", None)
        self.assertEqual((self.listed(TableName="table3"), self.listed(TableName="plain")), ([arns[3]], []))
        pages, start = [], {}
        for _ in range(3):
            page = self.streams.list_streams(Limit=2, **start)
            pages.append([stream["StreamArn"] for stream in page["Streams"]])
            self.tables.delete_table(TableName=page["Streams"][-1]["TableName"])
            start = {"ExclusiveStartStreamArn": page.get("LastEvaluatedStreamArn")}
        self.assertNotIn("LastEvaluatedStreamArn", page)
        self.assertCountEqual(sum(pages, []), arns)

    def test_malformed_requests_are_invalid(self):
        arn = self.create_table()
        self.put("a")
        number = sequence_number(self.records(arn)[0])
        self.assert_invalid(self.streams.list_streams, Limit=101)
        self.assert_invalid(self.streams.list_streams, ExclusiveStartStreamArn="x" * 40)
        self.assert_invalid(self.streams.describe_stream, StreamArn="x" * 40)
        self.assert_invalid(self.iterator, "x" * 40, shard=UNKNOWN_SHARD)
        for position in (["OLDEST"], ["AT_SEQUENCE_NUMBER"], ["AFTER_SEQUENCE_NUMBER"], ["LATEST", number],
                         ["TRIM_HORIZON", number], ["AT_SEQUENCE_NUMBER", "x" * 21]):
            with self.subTest(position):
                self.assert_invalid(self.iterator, arn, *position)
        self.assert_invalid(self.streams.get_records, ShardIterator="not an iterator")
        self.assert_invalid(self.streams.get_records, ShardIterator=self.iterator(arn), Limit=1001)

    def test_unknown_streams_and_shards_are_not_found(self):
        arn = self.create_table()
        shard = self.describe(arn)["Shards"][0]["ShardId"]
        for unknown in arn.replace(TABLE, "absent"), arn.rpartition("/")[0] + "/2020-01-01T00:00:00.000":
            self.assertRaises(self.errors.ResourceNotFoundException, self.describe, unknown)
            self.assertRaises(self.errors.ResourceNotFoundException, self.iterator, unknown, shard=shard)
        self.assertRaises(self.errors.ResourceNotFoundException, self.iterator, arn, shard=UNKNOWN_SHARD)


class Lifecycle(InMemory):
    def test_the_table_and_the_stream_describe_each_other(self):
        arn = self.create_table(view="NEW_IMAGE")
        self.tables.update_table(TableName=TABLE, TableClass="STANDARD_INFREQUENT_ACCESS")
        table = self.tables.describe_table(TableName=TABLE)["Table"]
        label = table["LatestStreamLabel"]
        self.assertRegex(label, r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}$")
        self.assertEqual(arn, f"{table['TableArn']}/stream/{label}")
        self.assertEqual((table["LatestStreamArn"], table["StreamSpecification"]), (arn, specification("NEW_IMAGE")))
        summary = {"StreamArn": arn, "TableName": TABLE, "StreamLabel": label}
        self.assertEqual(self.streams.list_streams()["Streams"], [summary])

        stream = self.describe(arn)
        self.assertAlmostEqual(stream.pop("CreationRequestDateTime").timestamp(), time.time(), delta=60)
        (shard,) = stream.pop("Shards")
        self.assertEqual(stream, {**summary, "StreamStatus": "ENABLED", "StreamViewType": "NEW_IMAGE",
                                  "KeySchema": KEY_SCHEMA})
        self.assertRegex(shard["ShardId"], r"^shardId-\d{20}-[0-9a-f]{8}$")
        self.assertNotIn("ParentShardId", shard)
        self.assertEqual(list(shard["SequenceNumberRange"]), ["StartingSequenceNumber"])

    def test_enabling_again_starts_a_new_stream(self):
        self.assertIsNone(self.create_table(view=None))
        self.put("before")
        first = self.set_stream("NEW_IMAGE")["LatestStreamArn"]
        iterator = self.iterator(first)
        self.put("a")
        self.set_stream(None)
        self.put("between")
        second = self.set_stream("KEYS_ONLY")["LatestStreamArn"]
        self.put("b")

        self.assertCountEqual(self.listed(TableName=TABLE), [first, second])
        self.assertEqual([(stream["StreamStatus"], stream["StreamViewType"])
                          for stream in map(self.describe, (first, second))],
                         [("DISABLED", "NEW_IMAGE"), ("ENABLED", "KEYS_ONLY")])
        self.assertIn("EndingSequenceNumber", self.describe(first)["Shards"][0]["SequenceNumberRange"])
        for old in iterator, self.iterator(first):
            pages, following = self.read_pages(old)
            self.assertEqual((keys_of(sum(pages, [])), following), (["a"], None))
        self.assertEqual(keys_of(self.records(second)), ["b"])

    def test_a_stream_is_not_enabled_or_disabled_twice(self):
        self.create_table(view="NEW_IMAGE")
        for view in "NEW_IMAGE", "KEYS_ONLY":
            self.assertIn("already has an enabled stream", self.assert_invalid(self.set_stream, view))
        self.set_stream(None)
        self.assertIn("no stream to disable", self.assert_invalid(self.set_stream, None))
        self.assert_invalid(self.set_stream, "EVERYTHING")

    def test_a_closed_stream_stays_readable_for_24_hours(self):
        disabled = self.create_table()
        self.put("a")
        self.set_stream(None)
        deleted = self.set_stream("KEYS_ONLY")["LatestStreamArn"]
        self.put("b")
        self.tables.delete_table(TableName=TABLE)
        current = self.create_table()
        self.advance("1430m")
        self.put("c")
        self.assertEqual([keys_of(self.records(arn)) for arn in (disabled, deleted, current)], [["a"], ["b"], ["c"]])
        self.assertEqual(self.describe(deleted)["StreamStatus"], "DISABLED")
        self.assertIsNone(self.read_pages(self.iterator(deleted))[1])
        self.advance("20m")
        self.assertEqual(self.listed(), [current])
        for arn in disabled, deleted:
            self.assertRaises(self.errors.ResourceNotFoundException, self.describe, arn)

    def test_a_reset_deletes_the_streams(self):
        iterator = self.iterator(self.create_table())
        self.put("a")
        self.store.admin("POST", "reset")
        self.assertEqual(self.listed(), [])
        arn = self.create_table()
        self.put("b")
        self.assertEqual(keys_of(self.records(arn)), ["b"])
        self.assertRaises(self.errors.ResourceNotFoundException, self.read, iterator)


class Expiry(InMemory):
    def test_an_iterator_expires_after_15_minutes(self):
        arn = self.create_table()
        first = self.iterator(arn)
        self.advance("14m")
        second = self.streams.get_records(ShardIterator=first)["NextShardIterator"]
        self.advance("2m")
        self.put("a")
        self.assertRaises(self.errors.ExpiredIteratorException, self.read, first)
        self.assertEqual(keys_of(self.read(second)), ["a"])

    def test_records_are_trimmed_after_24_hours(self):
        arn = self.create_table()
        self.put("a", "b")
        self.advance("1435m")
        self.put("c")
        iterator = self.iterator(arn)
        records = self.read(iterator)
        self.assertEqual(keys_of(records), ["a", "b", "c"])
        self.advance("10m")
        self.assertRaises(self.errors.TrimmedDataAccessException, self.read, iterator)
        self.assertRaises(self.errors.TrimmedDataAccessException,
                          self.iterator, arn, "AT_SEQUENCE_NUMBER", sequence_number(records[0]))
        self.assertEqual(self.records(arn), records[2:])

    def test_the_admin_api_expires_the_iterators_of_one_stream(self):
        arn = self.create_table()
        expired, other = self.iterator(arn), self.iterator(self.create_table("other"))
        self.put("a")
        self.assertEqual(self.store.admin("POST", "streams/expire-iterators", {"stream": arn}), {})
        self.assertRaises(self.errors.ExpiredIteratorException, self.read, expired)
        self.assertEqual((keys_of(self.records(arn)), self.read(other)), (["a"], []))

    def test_the_admin_api_trims_records(self):
        arn = self.create_table()
        self.put("a", "b", "c", "d")
        a, b, c, _ = map(sequence_number, self.records(arn))
        behind, ahead = self.iterator(arn), self.iterator(arn, "AT_SEQUENCE_NUMBER", c)
        self.assertEqual(self.store.admin("POST", "streams/trim", {"table": TABLE, "through": b}), {})
        trimmed = self.errors.TrimmedDataAccessException
        self.assertRaises(trimmed, self.read, behind)
        self.assertRaises(trimmed, self.iterator, arn, "AFTER_SEQUENCE_NUMBER", a)
        self.assertRaises(trimmed, self.iterator, arn, "AT_SEQUENCE_NUMBER", b)
        for iterator in ahead, self.iterator(arn), self.iterator(arn, "AFTER_SEQUENCE_NUMBER", b):
            self.assertEqual(keys_of(self.read(iterator)), ["c", "d"])

        latest = self.iterator(arn, "LATEST")
        self.store.admin("POST", "streams/trim", {"table": TABLE})
        self.put("e")
        self.assertEqual((keys_of(self.read(latest)), keys_of(self.records(arn))), (["e"], ["e"]))

    def test_the_admin_api_rejects_wrong_requests(self):
        arn = self.create_table()
        (closed,) = self.split()["closed"]
        for status, route, body in (
                (400, "split", {"children": 2}), (400, "split", {"table": TABLE, "children": 3}),
                (400, "trim", {"table": TABLE, "through": "yesterday"}), (400, "expire-iterators", {"table": 1}),
                (404, "split", {"table": "absent"}), (404, "split", {"table": TABLE, "shard": UNKNOWN_SHARD}),
                (404, "trim", {"stream": arn.replace(TABLE, "absent")}), (404, "expire-iterators", {"table": "absent"}),
                (409, "split", {"table": TABLE, "shard": closed})):
            with self.subTest(route=route, body=body):
                actual, response = self.store.admin_response("POST", "streams/" + route, body)
                self.assertEqual(actual, status, response)
                self.assertTrue(response["detail"])
        self.assertEqual(len(self.describe(arn)["Shards"]), 3)


class Faults(InMemory):
    def add_fault(self, rule):
        self.store.admin("POST", "faults", {"rule": rule})

    def test_throttling_affects_the_readers_of_one_table(self):
        iterator, other = self.iterator(self.create_table()), self.iterator(self.create_table("other"))
        self.add_fault(f"throttle op=GetRecords table={TABLE} times=1")
        self.put("a")
        self.assertEqual(self.read(other), [])
        self.assertRaises(self.errors.LimitExceededException, self.read, iterator)
        self.assertEqual(keys_of(self.read(iterator)), ["a"])

    def test_each_operation_can_fail(self):
        arn = self.create_table()
        shard, iterator = self.describe(arn)["Shards"][0]["ShardId"], self.iterator(arn)
        for operation, call in (("ListStreams", lambda: self.listed(TableName=TABLE)),
                                ("DescribeStream", lambda: self.describe(arn)),
                                ("GetShardIterator", lambda: self.iterator(arn, shard=shard)),
                                ("GetRecords", lambda: self.read(iterator))):
            with self.subTest(operation):
                self.add_fault(f"error op={operation} table={TABLE} times=1")
                self.assertRaises(self.errors.InternalServerError, call)

    def test_a_failed_write_has_a_record_only_if_it_was_applied(self):
        arn = self.create_table()
        for fault in "error", "error-after":
            self.add_fault(f"{fault} op=PutItem times=1")
            self.assertRaises(self.tables.exceptions.InternalServerError, self.put, fault)
        self.assertEqual(keys_of(self.records(arn)), ["error-after"])


class Options(dynamodb_streams.TestCase):
    def test_access_keys_protect_streams_and_their_admin_routes(self):
        self.start("--memory", "--access-key", "reader:secret", key=("reader", "secret"))
        arn = self.create_table()
        self.put("a")
        iterator = self.iterator(arn)
        shard = self.describe(arn)["Shards"][0]["ShardId"]
        for key, code in ((("reader", "wrong"), "InvalidSignatureException"),
                          (("stranger", "secret"), "UnrecognizedClientException")):
            client = self.connect("dynamodbstreams", key)
            self.assert_code(code, client.list_streams)
            self.assert_code(code, client.describe_stream, StreamArn=arn)
            self.assert_code(code, client.get_shard_iterator, StreamArn=arn, ShardId=shard, ShardIteratorType="LATEST")
            self.assert_code(code, client.get_records, ShardIterator=iterator)

        def statuses(secret):
            return [self.store.admin_response("POST", "streams/" + route, {"table": TABLE}, secret)[0]
                    for route in ("split", "expire-iterators", "trim")]

        self.assertEqual(statuses(None) + statuses("wrong"), [401] * 6)
        self.assertEqual((keys_of(self.read(iterator)), len(self.describe(arn)["Shards"])), (["a"], 1))
        self.assertEqual(statuses("secret"), [200] * 3)

    def test_ignore_streams_leaves_the_stream_disabled(self):
        self.start("--memory", "--ignore-streams")
        self.assertIsNone(self.create_table())
        self.put("a")
        created = self.tables.describe_table(TableName=TABLE)["Table"]
        for table in created, self.set_stream("KEYS_ONLY"), self.set_stream("NEW_IMAGE"):
            self.assertEqual(table["StreamSpecification"], {"StreamEnabled": False})
            self.assertNotIn("LatestStreamArn", table)
        for _ in range(2):
            self.assertNotIn("StreamSpecification", self.set_stream(None))


if __name__ == "__main__":
    harness.main()
