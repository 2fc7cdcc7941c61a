"""Tests that a stream consumer gets every change once and in order, across shard splits, crashes and restores."""

import collections
import concurrent.futures
import contextlib
import itertools
import random
import subprocess
import threading

import botocore.exceptions

from lib import dynamodb
from lib import dynamodb_streams
from lib import harness
from lib.dynamodb_streams import TABLE, item, key_of, keys_of, list_shards, sequence_number

KEYS = [f"key{number}" for number in range(24)]
WRITERS = 3
CONNECTION_ERRORS = (botocore.exceptions.ConnectionError, botocore.exceptions.HTTPClientError,
                     botocore.exceptions.IncompleteReadError)


class Consumer:
    """Rebuilds a table from its stream. It finishes each shard before it starts the shard's children."""

    def __init__(self, streams, arn):
        self.streams = streams
        self.arn = arn
        self.items = {}
        self.records = []
        self.iterators = {}
        self.checkpoints = {}  # The last sequence number that was applied, by shard ID.
        self.finished = set()

    def poll(self):
        """Reads one page of each shard that is ready. Returns whether that made progress."""
        before = len(self.records), len(self.finished)
        for shard in list_shards(self.streams, self.arn):
            parent = shard.get("ParentShardId")
            if shard["ShardId"] not in self.finished and (parent is None or parent in self.finished):
                self.read_page(shard["ShardId"])
        return before != (len(self.records), len(self.finished))

    def catch_up(self):
        while self.poll():
            pass

    def read_page(self, shard):
        try:
            page = self.streams.get_records(ShardIterator=self.iterators.get(shard) or self.resume(shard), Limit=20)
        except self.streams.exceptions.ExpiredIteratorException:
            page = self.streams.get_records(ShardIterator=self.resume(shard), Limit=20)
        for record in page["Records"]:
            if int(sequence_number(record)) <= int(self.checkpoints.get(shard, -1)):
                raise AssertionError(f"{record} does not follow {self.checkpoints[shard]}")
            self.apply(record)
            self.checkpoints[shard] = sequence_number(record)
        self.iterators[shard] = page.get("NextShardIterator")
        if self.iterators[shard] is None:
            self.finished.add(shard)

    def resume(self, shard):
        position = {"ShardIteratorType": "TRIM_HORIZON"}
        if shard in self.checkpoints:
            position = {"ShardIteratorType": "AFTER_SEQUENCE_NUMBER", "SequenceNumber": self.checkpoints[shard]}
        return self.streams.get_shard_iterator(StreamArn=self.arn, ShardId=shard, **position)["ShardIterator"]

    def apply(self, record):
        """A lost, repeated or reordered record shows as an old image that differs from the rebuilt item."""
        current = self.items.pop(key_of(record), None)
        if record["dynamodb"].get("OldImage") != current:
            raise AssertionError(f"{record} does not continue from {current}")
        if record["eventName"] != "REMOVE":
            self.items[key_of(record)] = record["dynamodb"]["NewImage"]
        self.records.append(record)


class Workload:
    """Writes to a few shared keys from several threads. Each write stores its own ID in the attribute `id`."""

    def __init__(self, tables):
        self.tables = tables
        self.ids = itertools.count()
        self.attempted = {}  # The number of items that a write stores, by its ID.
        self.acknowledged = set()
        self.stopping = threading.Event()
        self.crash_expected = False
        self.writers = []

    @contextlib.contextmanager
    def running(self):
        self.stopping.clear()
        self.crash_expected = False
        with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
            self.writers = [pool.submit(self.write_until_stopped) for _ in range(WRITERS)]
            try:
                yield
            finally:
                self.stopping.set()
        for writer in self.writers:
            writer.result()

    def write_until_stopped(self):
        try:
            while not self.stopping.is_set():
                self.write(next(self.ids))
        except CONNECTION_ERRORS:
            if not self.crash_expected:
                raise

    def write(self, number):
        first, second = random.Random(number).sample(KEYS, 2)
        kind = ("put", "update", "transaction", "delete")[number % 4]
        self.attempted[number] = {"transaction": 2, "delete": 0}.get(kind, 1)
        if kind == "put":
            self.tables.put_item(TableName=TABLE, Item=item(first, id=number))
        elif kind == "update":
            self.tables.update_item(TableName=TABLE, Key=item(first), UpdateExpression="SET id = :id ADD tally :id",
                                    ExpressionAttributeValues={":id": {"N": str(number)}})
        elif kind == "transaction":
            self.tables.transact_write_items(
                TransactItems=[{"Put": {"TableName": TABLE, "Item": item(key, id=number)}} for key in (first, second)])
        else:
            self.tables.delete_item(TableName=TABLE, Key=item(first))
        self.acknowledged.add(number)


class ConsumerTestCase(dynamodb_streams.TestCase):
    def consume_during_writes(self, consumer, workload, count=40):
        """Polls the stream until the workload has completed `count` more writes."""
        target = len(workload.acknowledged) + count

        def reached():
            for writer in workload.writers:
                if writer.done():
                    writer.result()
            consumer.poll()
            return len(workload.acknowledged) >= target

        harness.wait_until(reached, f"{target} acknowledged writes")

    def assert_complete(self, consumer, workload):
        consumer.catch_up()
        self.assertEqual(consumer.items, {one["p"]["S"]: one for one in self.tables.scan(TableName=TABLE)["Items"]})
        seen = collections.Counter(int(record["dynamodb"]["NewImage"]["id"]["N"])
                                   for record in consumer.records if record["eventName"] != "REMOVE")
        # A write that was interrupted by a crash has either all of its records or none.
        applied = sorted(workload.acknowledged | set(seen))
        self.assertEqual([(number, seen[number]) for number in applied],
                         [(number, workload.attempted[number]) for number in applied])
        self.assertEqual(len({record["eventID"] for record in consumer.records}), len(consumer.records))

    def assert_consistent(self, folder):
        """Stops the server and checks its data directory."""
        self.assertEqual(self.store.stop(), 0, self.store.logged())
        done = subprocess.run([dynamodb.program(), "--data-dir", folder, "--check"], capture_output=True, text=True,
                              timeout=harness.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


class Splits(ConsumerTestCase):
    def setUp(self):
        super().setUp()
        self.start("--memory")
        self.arn = self.create_table()

    def test_a_split_closes_the_parent_and_divides_its_keys(self):
        self.put(*KEYS, n=0)
        waiting = self.iterator(self.arn, "LATEST")
        split = self.split()
        self.put(*KEYS, n=1)
        self.put(*KEYS, n=2)

        shards = {shard["ShardId"]: shard for shard in list_shards(self.streams, self.arn)}
        (parent,), children = split["closed"], split["opened"]
        self.assertEqual({name: shard.get("ParentShardId") for name, shard in shards.items()},
                         {parent: None, children[0]: parent, children[1]: parent})
        self.assertEqual(self.read_pages(waiting), ([], None))
        records = self.records(self.arn, shard=parent)
        self.assertEqual(keys_of(records), KEYS)
        end = int(shards[parent]["SequenceNumberRange"]["EndingSequenceNumber"])
        self.assertLessEqual(int(sequence_number(records[-1])), end)

        divided = []
        for child in children:
            (start,) = shards[child]["SequenceNumberRange"].values()
            self.assertGreater(int(start), end)
            keys = keys_of(self.records(self.arn, "AT_SEQUENCE_NUMBER", start, shard=child))
            self.assertEqual(set(collections.Counter(keys).values()), {2})
            divided += set(keys)
        self.assertCountEqual(divided, KEYS)

    def test_an_only_child_takes_over_the_keys_of_its_parent(self):
        first, second = self.split()["opened"]
        self.put(*KEYS, n=0)
        split = self.split(shard=first, children=1)
        self.put(*KEYS, n=1)
        self.assertEqual(split["closed"], [first])
        (child,) = split["opened"]
        self.assertEqual(keys_of(self.records(self.arn, shard=child)), keys_of(self.records(self.arn, shard=first)))
        self.assertCountEqual(self.split()["closed"], [second, child])

    def test_a_consumer_rebuilds_the_table_across_splits(self):
        consumer, workload = Consumer(self.streams, self.arn), Workload(self.tables)
        closed = []
        with workload.running():
            for children in 2, 1, 2:
                self.consume_during_writes(consumer, workload)
                closed += self.split(children=children)["closed"]
                self.store.admin("POST", "streams/expire-iterators", {"table": TABLE})
            self.consume_during_writes(consumer, workload)
        self.assert_complete(consumer, workload)
        self.assertCountEqual(consumer.finished, closed)

        self.set_stream(None)
        late = Consumer(self.streams, self.arn)
        self.assert_complete(late, workload)
        self.assertEqual(len(late.finished), 1 + 2 + 2 + 4)


class Durability(ConsumerTestCase):
    def setUp(self):
        super().setUp()
        self.start("--data-dir", self.path("data"))
        self.arn = self.create_table()

    def test_a_consumer_rebuilds_the_table_across_crashes(self):
        consumer, workload = Consumer(self.streams, self.arn), Workload(self.tables)
        for children in 2, 1, 2:
            with workload.running():
                self.consume_during_writes(consumer, workload)
                self.split(children=children)
                self.consume_during_writes(consumer, workload)
                workload.crash_expected = True
                self.store.kill()
            self.store.start()
        self.assert_complete(consumer, workload)

        # No record that was delivered before a crash has changed or disappeared since.
        late = Consumer(self.streams, self.arn)
        late.catch_up()
        self.assertEqual(sorted(late.records, key=sequence_number), sorted(consumer.records, key=sequence_number))
        self.assert_consistent(self.path("data"))

    def test_closed_streams_and_trimming_survive_a_crash(self):
        self.put("a", "b")
        first, second = self.records(self.arn)
        self.store.admin("POST", "streams/trim", {"table": TABLE, "through": sequence_number(first)})
        self.tables.delete_table(TableName=TABLE)
        described = self.describe(self.arn)
        self.store.kill()
        self.store.start()
        self.assertEqual((self.describe(self.arn), self.records(self.arn)), (described, [second]))
        self.assertRaises(self.streams.exceptions.TrimmedDataAccessException,
                          self.iterator, self.arn, "AT_SEQUENCE_NUMBER", sequence_number(first))
        self.assert_consistent(self.path("data"))

    def test_sequence_numbers_rise_when_a_restart_sets_the_clock_back(self):
        self.advance("1h")
        self.put("a")
        checkpoint = sequence_number(self.records(self.arn)[0])
        self.store.admin("POST", "streams/trim", {"table": TABLE})
        self.store.kill()
        self.store.start()
        self.put("b")
        self.assertEqual(keys_of(self.records(self.arn, "AFTER_SEQUENCE_NUMBER", checkpoint)), ["b"])

    def test_a_restore_skips_no_later_write(self):
        self.assert_resumes_after_restore()

    def test_a_restore_skips_no_later_write_after_the_clock_was_advanced(self):
        self.advance("5m")
        self.assert_resumes_after_restore()

    def assert_resumes_after_restore(self):
        """Restores a backup, and resumes from a checkpoint that is newer than the backup."""
        self.put("saved")
        self.store.admin("POST", "backup", {"folder": self.path("backup")})
        self.put("lost1", "lost2", "lost3")
        before = self.records(self.arn)
        checkpoint = sequence_number(before[-1])
        self.store.kill()

        self.start("--data-dir", self.path("backup"))
        early = self.iterator(self.arn, "AFTER_SEQUENCE_NUMBER", checkpoint)
        self.put(*KEYS[:5])
        self.assertEqual(keys_of(self.read(early)), KEYS[:5])
        resumed = self.records(self.arn, "AFTER_SEQUENCE_NUMBER", checkpoint)
        self.assertEqual(keys_of(resumed), KEYS[:5])
        self.assertEqual(self.records(self.arn), before[:1] + resumed)
        # A consumer that drops duplicates by their event ID must not drop the new records.
        self.assertEqual(len({record["eventID"] for record in before + resumed}), len(before + resumed))
        self.assert_consistent(self.path("backup"))


if __name__ == "__main__":
    harness.main()
