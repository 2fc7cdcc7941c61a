// Tests shard iterators of the type AT_TIMESTAMP, which only recent SDKs know.

import assert from 'node:assert/strict';
import { admin, assertInvalid, definitions, keySchema, readShard, streams, tables } from './common.mjs';

const TableName = 'orders';
const { TableDescription: { LatestStreamArn: StreamArn } } = await tables.createTable({
  TableName,
  BillingMode: 'PAY_PER_REQUEST',
  AttributeDefinitions: definitions({ p: 'S' }),
  KeySchema: keySchema(['p']),
  StreamSpecification: { StreamEnabled: true, StreamViewType: 'KEYS_ONLY' },
});
const [{ ShardId }] = (await streams.describeStream({ StreamArn })).StreamDescription.Shards;

for (const S of 'abc') {
  await tables.putItem({ TableName, Item: { p: { S } } });
  await admin('clock', { advance: '10s' });
}
const records = (await readShard(StreamArn, ShardId)).map((record) => record.dynamodb);
const [a, b, c] = records.map((record) => record.ApproximateCreationDateTime.getTime());

async function keysFrom(milliseconds) {
  const position = { ShardIteratorType: 'AT_TIMESTAMP', Timestamp: new Date(milliseconds) };
  return (await readShard(StreamArn, ShardId, position)).map((record) => record.dynamodb.Keys.p.S).join('');
}

const DAY = 24 * 3600 * 1000;
assert.deepEqual(await Promise.all([a - 2 * DAY, a, b - 1, b, b + 1, c + 1000].map(keysFrom)),
  ['abc', 'abc', 'bc', 'bc', 'c', '']);
await assertInvalid(keysFrom(c + DAY));
await assertInvalid(readShard(StreamArn, ShardId, { ShardIteratorType: 'AT_TIMESTAMP' }));

// A time before the trim horizon is not an error, unlike the sequence number of a trimmed record.
await admin('streams/trim', { table: TableName, through: records[1].SequenceNumber });
assert.equal(await keysFrom(a), 'c');
console.log('all as expected');
