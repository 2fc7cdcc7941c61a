// Tests streams with the AWS SDK for JavaScript, including ShardFilter, which Debian's botocore lacks.

import assert from 'node:assert/strict';
import {
  ExpiredIteratorException, LimitExceededException, ResourceNotFoundException, TrimmedDataAccessException,
} from '@aws-sdk/client-dynamodb-streams';
import { admin, assertInvalid, definitions, keySchema, readShard, streams, tables } from './common.mjs';

const TableName = 'orders';
const { TableDescription: { LatestStreamArn: StreamArn, LatestStreamLabel: StreamLabel } } = await tables.createTable({
  TableName,
  BillingMode: 'PAY_PER_REQUEST',
  AttributeDefinitions: definitions({ p: 'S', c: 'N' }),
  KeySchema: keySchema(['p'], ['c']),
  StreamSpecification: { StreamEnabled: true, StreamViewType: 'NEW_AND_OLD_IMAGES' },
});

async function shardIds(options) {
  const { StreamDescription } = await streams.describeStream({ StreamArn, ...options });
  return StreamDescription.Shards.map((shard) => shard.ShardId);
}

async function testRecords(shard) {
  assert.deepEqual((await streams.listStreams({ TableName })).Streams, [{ StreamArn, TableName, StreamLabel }]);
  const Key = { p: { S: 'a' }, c: { N: '1' } };
  const first = { ...Key, bytes: { B: new Uint8Array([0, 255]) } };
  const second = { ...Key, list: { L: [{ NULL: true }, { SS: ['x'] }] } };
  await tables.putItem({ TableName, Item: first });
  await tables.putItem({ TableName, Item: second });
  await tables.deleteItem({ TableName, Key });
  const records = await readShard(StreamArn, shard);
  assert.deepEqual(
    records.map(({ eventName, dynamodb }) => [eventName, dynamodb.Keys, dynamodb.OldImage, dynamodb.NewImage]),
    [['INSERT', Key, undefined, first], ['MODIFY', Key, first, second], ['REMOVE', Key, second, undefined]]);
  assert.ok(Math.abs(records[0].dynamodb.ApproximateCreationDateTime.getTime() - Date.now()) < 60_000);
}

async function testErrorClasses(ShardId) {
  const request = { StreamArn, ShardId, ShardIteratorType: 'TRIM_HORIZON' };
  const { ShardIterator } = await streams.getShardIterator(request);
  await admin('faults', { rule: 'throttle op=GetRecords times=1' });
  await assert.rejects(streams.getRecords({ ShardIterator }), LimitExceededException);
  await admin('streams/trim', { table: TableName });
  await assert.rejects(streams.getRecords({ ShardIterator }), TrimmedDataAccessException);
  const fresh = await streams.getShardIterator(request);
  await admin('streams/expire-iterators', { table: TableName });
  await assert.rejects(streams.getRecords({ ShardIterator: fresh.ShardIterator }), ExpiredIteratorException);
  await assert.rejects(shardIds({ StreamArn: StreamArn.replace(TableName, 'absent') }), ResourceNotFoundException);

  // boto3 rejects these limits before it sends them.
  await assertInvalid(streams.listStreams({ Limit: 0 }));
  await assertInvalid(shardIds({ Limit: 0 }));
  await assertInvalid(streams.getRecords({ ShardIterator, Limit: 0 }));
}

async function testShardFilter(root) {
  const childrenOf = (ShardId, options) => shardIds({ ShardFilter: { Type: 'CHILD_SHARDS', ShardId }, ...options });
  assert.deepEqual(await childrenOf(root), []);
  const { opened: children } = await admin('streams/split', { table: TableName });
  const { opened: grandchildren } = await admin('streams/split', { table: TableName, shard: children[0] });
  const listed = await childrenOf(root);
  assert.deepEqual(listed.toSorted(), children.toSorted());
  assert.deepEqual((await childrenOf(children[0])).toSorted(), grandchildren.toSorted());
  assert.deepEqual(await childrenOf(children[1]), []);
  assert.deepEqual(await childrenOf(root, { Limit: 1 }), [listed[0]]);
  assert.deepEqual(await childrenOf(root, { ExclusiveStartShardId: listed[0] }), [listed[1]]);
  for (const ShardFilter of [{ Type: 'CHILD_SHARDS' }, { ShardId: root }, { Type: 'PARENTS', ShardId: root }]) {
    await assertInvalid(shardIds({ ShardFilter }));
  }
  return [children[1], ...grandchildren];
}

async function testPartitionStaysInOneShard(openShards) {
  const numbers = ['5', '3', '8', '1', '9', '2', '7', '4'];
  for (const N of numbers) await tables.putItem({ TableName, Item: { p: { S: 'together' }, c: { N } } });
  const shards = await Promise.all(openShards.map((shard) => readShard(StreamArn, shard)));
  const used = shards.filter((records) => records.length > 0);
  assert.deepEqual(used.map((records) => records.map((record) => record.dynamodb.Keys.c.N)), [numbers]);
}

const [root] = await shardIds();
await testRecords(root);
await testErrorClasses(root);
await testPartitionStaysInOneShard(await testShardFilter(root));
console.log('all as expected');
