// Shared by the test programs, each of which takes the server's URL as its only argument.

import assert from 'node:assert/strict';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { DynamoDBStreams } from '@aws-sdk/client-dynamodb-streams';

const endpoint = process.argv[2];
assert.match(endpoint, /^http:\/\/127\.0\.0\.1:\d+$/);

const options = { endpoint, maxAttempts: 1, credentials: { accessKeyId: 'any', secretAccessKey: 'any' } };
export const tables = new DynamoDB(options);
export const streams = new DynamoDBStreams(options);

export async function admin(path, body) {
  const response = await globalThis.fetch(`${endpoint}/admin/${path}`, {
    method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body),
  });
  assert.ok(response.ok, `${path}: ${response.status}`);
  return response.json();
}

export function keySchema(hash, range = []) {
  return [
    ...hash.map((AttributeName) => ({ AttributeName, KeyType: 'HASH' })),
    ...range.map((AttributeName) => ({ AttributeName, KeyType: 'RANGE' })),
  ];
}

// Turns an object such as { id: 'S' } into AttributeDefinitions.
export function definitions(types) {
  return Object.entries(types).map(([AttributeName, AttributeType]) => ({ AttributeName, AttributeType }));
}

export async function assertInvalid(request, message = /./) {
  await assert.rejects(request, { name: 'ValidationException', message });
}

// Returns the records of a shard from the given position, until a page is empty or the shard ends.
export async function readShard(StreamArn, ShardId, position = { ShardIteratorType: 'TRIM_HORIZON' }) {
  const records = [];
  let { ShardIterator } = await streams.getShardIterator({ StreamArn, ShardId, ...position });
  while (ShardIterator) {
    const page = await streams.getRecords({ ShardIterator, Limit: 2 });
    if (page.Records.length === 0) break;
    records.push(...page.Records);
    ShardIterator = page.NextShardIterator;
  }
  return records;
}
