// `holdfast-dynamodb` through the AWS SDK for JavaScript as it is. `node client.mjs URL` lives through
// tables, items, conditions, transactions, pages and batches.

import assert from 'node:assert/strict';
import {
  CreateTableCommand, DeleteTableCommand, DescribeTimeToLiveCommand, DynamoDBClient, GetItemCommand,
  PutItemCommand, TransactWriteItemsCommand, UpdateTimeToLiveCommand, paginateListTables, waitUntilTableExists,
  waitUntilTableNotExists,
} from '@aws-sdk/client-dynamodb';
import {
  BatchGetCommand, BatchWriteCommand, DeleteCommand, DynamoDBDocumentClient, GetCommand, PutCommand,
  TransactGetCommand, TransactWriteCommand, UpdateCommand, paginateQuery, paginateScan,
} from '@aws-sdk/lib-dynamodb';

const client = new DynamoDBClient({ endpoint: process.argv[2] });
const documents = DynamoDBDocumentClient.from(client);
const TableName = 'orders';
const patience = { client, maxWaitTime: 20, minDelay: 1, maxDelay: 1 };

async function all(pages, member) {
  const found = [];
  for await (const page of pages) found.push(...page[member]);
  return found;
}

async function tables() {
  await client.send(new CreateTableCommand({
    TableName,
    BillingMode: 'PAY_PER_REQUEST',
    AttributeDefinitions: [
      { AttributeName: 'p', AttributeType: 'S' },
      { AttributeName: 'c', AttributeType: 'N' },
      { AttributeName: 'g', AttributeType: 'S' },
    ],
    KeySchema: [{ AttributeName: 'p', KeyType: 'HASH' }, { AttributeName: 'c', KeyType: 'RANGE' }],
    GlobalSecondaryIndexes: [{
      IndexName: 'by_group',
      KeySchema: [{ AttributeName: 'g', KeyType: 'HASH' }, { AttributeName: 'c', KeyType: 'RANGE' }],
      Projection: { ProjectionType: 'INCLUDE', NonKeyAttributes: ['x'] },
    }],
  }));
  await waitUntilTableExists(patience, { TableName });
  assert.deepEqual(await all(paginateListTables({ client }, {}), 'TableNames'), [TableName]);
  await client.send(new UpdateTimeToLiveCommand({
    TableName, TimeToLiveSpecification: { AttributeName: 'end', Enabled: true },
  }));
  const described = await client.send(new DescribeTimeToLiveCommand({ TableName }));
  assert.equal(described.TimeToLiveDescription.TimeToLiveStatus, 'ENABLED');
}

async function items() {
  const raw = {
    p: { S: 'raw' }, c: { N: '1' }, b: { B: new Uint8Array([0, 255]) }, bs: { BS: [new Uint8Array([7])] },
    ns: { NS: ['-1', '2.5'] }, ss: { SS: ['a', 'b'] }, m: { M: { l: { L: [{ NULL: true }, { BOOL: true }] } } },
    big: { N: '12345678901234567890123456789012345678' },
  };
  await client.send(new PutItemCommand({ TableName, Item: raw }));
  const got = await client.send(new GetItemCommand({ TableName, Key: { p: raw.p, c: raw.c } }));
  assert.deepEqual(got.Item, raw);

  const item = { p: 'a', c: 1, texts: new Set(['x', 'y']), list: [1, { deep: null }], stock: 5 };
  await documents.send(new PutCommand({ TableName, Item: item }));
  const Key = { p: 'a', c: 1 };
  assert.deepEqual((await documents.send(new GetCommand({ TableName, Key }))).Item, item);
  assert.equal((await documents.send(new GetCommand({ TableName, Key: { p: 'a', c: 2 } }))).Item, undefined);
}

async function conditions() {
  const take = (n) => documents.send(new UpdateCommand({
    TableName, Key: { p: 'a', c: 1 }, UpdateExpression: 'SET stock = stock - :n',
    ConditionExpression: 'stock >= :n', ExpressionAttributeValues: { ':n': n },
    ReturnValues: 'UPDATED_NEW', ReturnValuesOnConditionCheckFailure: 'ALL_OLD',
  }));
  assert.deepEqual((await take(3)).Attributes, { stock: 2 });
  await assert.rejects(take(3), (error) => {
    assert.equal(error.name, 'ConditionalCheckFailedException');
    assert.deepEqual(error.Item.stock, { N: '2' });
    return true;
  });
}

async function transactions() {
  const put = { Put: { TableName, Item: { p: 'b', c: 1 } } };
  const take = (n) => ({
    Update: {
      TableName, Key: { p: 'a', c: 1 }, UpdateExpression: 'SET stock = stock - :n',
      ConditionExpression: 'stock >= :n', ExpressionAttributeValues: { ':n': n },
      ReturnValuesOnConditionCheckFailure: 'ALL_OLD',
    },
  });
  const failed = documents.send(new TransactWriteCommand({ TransactItems: [put, take(3)] }));
  await assert.rejects(failed, (error) => {
    assert.equal(error.name, 'TransactionCanceledException');
    assert.deepEqual(error.CancellationReasons.map((reason) => reason.Code), ['None', 'ConditionalCheckFailed']);
    return true;
  });
  const answered = await documents.send(new TransactWriteCommand({
    TransactItems: [put, take(2)], ReturnConsumedCapacity: 'TOTAL',
  }));
  assert.deepEqual(answered.ConsumedCapacity, [{ TableName, CapacityUnits: 4, WriteCapacityUnits: 4 }]);
  const both = await documents.send(new TransactGetCommand({
    TransactItems: ['a', 'b', 'none'].map((p) => ({ Get: { TableName, Key: { p, c: 1 } } })),
  }));
  assert.deepEqual(both.Responses.map(({ Item }) => Item?.stock ?? Item), [0, { p: 'b', c: 1 }, undefined]);

  const raise = (by) => client.send(new TransactWriteItemsCommand({
    ClientRequestToken: 'once',
    TransactItems: [{
      Update: {
        TableName, Key: { p: { S: 'a' }, c: { N: '1' } }, UpdateExpression: 'ADD stock :n',
        ExpressionAttributeValues: { ':n': { N: by } },
      },
    }],
  }));
  await raise('1');
  await raise('1');
  await assert.rejects(raise('2'), { name: 'IdempotentParameterMismatchException' });
  assert.equal((await documents.send(new GetCommand({ TableName, Key: { p: 'a', c: 1 } }))).Item.stock, 1);
}

async function pagesAndBatches() {
  const numbers = Array.from({ length: 25 }, (_, c) => c);
  const written = await documents.send(new BatchWriteCommand({
    RequestItems: { [TableName]: numbers.map((c) => ({ PutRequest: { Item: { p: 'many', c, g: 'one', x: c, y: c } } })) },
  }));
  assert.deepEqual(written.UnprocessedItems, {});
  const paged = { client: documents, pageSize: 4 };
  const query = {
    TableName, IndexName: 'by_group', KeyConditionExpression: 'g = :g AND c < :c',
    ExpressionAttributeValues: { ':g': 'one', ':c': 10 },
  };
  assert.deepEqual(await all(paginateQuery(paged, query), 'Items'),
    numbers.slice(0, 10).map((c) => ({ p: 'many', c, g: 'one', x: c })));
  const scan = { TableName, FilterExpression: 'p = :p', ExpressionAttributeValues: { ':p': 'many' } };
  assert.equal((await all(paginateScan(paged, scan), 'Items')).length, 25);
  const got = await documents.send(new BatchGetCommand({
    RequestItems: { [TableName]: { Keys: [{ p: 'many', c: 3 }, { p: 'many', c: 99 }], ProjectionExpression: 'y' } },
  }));
  assert.deepEqual(got.Responses, { [TableName]: [{ y: 3 }] });
  await documents.send(new DeleteCommand({ TableName, Key: { p: 'many', c: 3 } }));
}

await tables();
await items();
await conditions();
await transactions();
await pagesAndBatches();
await client.send(new DeleteTableCommand({ TableName }));
await waitUntilTableNotExists(patience, { TableName });
console.log('all as expected');
