// Tests that Dynamoose creates a table with a stream, and changes the stream when the table's options change.

import assert from 'node:assert/strict';
import dynamoose from 'dynamoose';
import { assertInvalid, readShard, streams, tables } from './common.mjs';

const TableName = 'tickets';
dynamoose.aws.ddb.set(tables);

// Declares the table as an application does at each start, and returns its model.
async function deploy(streamOptions, update = true) {
  const model = dynamoose.model('Ticket', { id: String, seats: Number });
  const table = new dynamoose.Table(TableName, [model], {
    throughput: 'ON_DEMAND', streamOptions, update, initialize: false,
  });
  await table.initialize();
  return model;
}

async function latestStream() {
  return (await tables.describeTable({ TableName })).Table.LatestStreamArn;
}

// Returns the stream's status, and the event name and the old and new number of seats of each record.
async function summarize(StreamArn) {
  const { StreamDescription: { StreamStatus, Shards } } = await streams.describeStream({ StreamArn });
  const records = await readShard(StreamArn, Shards[0].ShardId);
  return [StreamStatus, ...records.map(({ eventName, dynamodb: { OldImage, NewImage } }) => (
    [eventName, OldImage?.seats.N, NewImage?.seats.N]))];
}

const BOTH_IMAGES = { enabled: true, type: 'NEW_AND_OLD_IMAGES' };
const NEW_IMAGE = { enabled: true, type: 'NEW_IMAGE' };

let tickets = await deploy(BOTH_IMAGES, false);
const first = await latestStream();
await tickets.create({ id: 'a', seats: 1 });

// With unchanged options, the update path keeps the stream.
tickets = await deploy(BOTH_IMAGES);
await tickets.update({ id: 'a' }, { $ADD: { seats: 2 } });
const changes = [['INSERT', undefined, '1'], ['MODIFY', '1', '3']];
assert.equal(await latestStream(), first);
assert.deepEqual(await summarize(first), ['ENABLED', ...changes]);

// Dynamoose asks for another view type without disabling the stream first, which DynamoDB rejects.
await assertInvalid(deploy(NEW_IMAGE), /already has an enabled stream/);

// The second deployment finds the stream disabled, and must not try to disable it again.
await deploy({ enabled: false });
tickets = await deploy({ enabled: false });
await tickets.update({ id: 'a' }, { seats: 4 });

tickets = await deploy(NEW_IMAGE);
await tickets.update({ id: 'a' }, { seats: 5 });
await tickets.delete('a');
assert.deepEqual(await summarize(first), ['DISABLED', ...changes]);
assert.deepEqual(await summarize(await latestStream()),
  ['ENABLED', ['MODIFY', undefined, '5'], ['REMOVE', undefined, undefined]]);
console.log('all as expected');
