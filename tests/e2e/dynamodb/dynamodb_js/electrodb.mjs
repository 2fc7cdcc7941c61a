// Tests ElectroDB with an index of the type "composite", which maps to a key of several attributes.

import assert from 'node:assert/strict';
import { DynamoDBDocumentClient } from '@aws-sdk/lib-dynamodb';
import { Entity } from 'electrodb';
import { definitions, keySchema, tables } from './common.mjs';

await tables.createTable({
  TableName: 'shipping',
  BillingMode: 'PAY_PER_REQUEST',
  AttributeDefinitions: definitions({ pk: 'S', sk: 'S', country: 'S', depot: 'N', status: 'S', weight: 'N' }),
  KeySchema: keySchema(['pk'], ['sk']),
  GlobalSecondaryIndexes: [{
    IndexName: 'by_depot',
    KeySchema: keySchema(['country', 'depot'], ['status', 'weight']),
    Projection: { ProjectionType: 'ALL' },
  }],
});

const parcels = new Entity({
  model: { service: 'shipping', entity: 'parcel', version: '1' },
  attributes: {
    id: { type: 'string', required: true },
    country: { type: 'string' },
    depot: { type: 'number' },
    status: { type: 'string' },
    weight: { type: 'number' },
  },
  indexes: {
    byId: { pk: { field: 'pk', composite: ['id'] }, sk: { field: 'sk', composite: [] } },
    byDepot: {
      index: 'by_depot',
      type: 'composite',
      pk: { composite: ['country', 'depot'] },
      sk: { composite: ['status', 'weight'] },
    },
  },
}, { table: 'shipping', client: DynamoDBDocumentClient.from(tables) });

const depot = { country: 'NL', depot: 7 };
const waiting = { ...depot, status: 'waiting' };
await parcels.put([
  { id: 'heavy', ...waiting, weight: 100 },
  { id: 'light', ...waiting, weight: 9 },
  { id: 'medium', ...waiting, weight: 20 },
  { id: 'gone', ...depot, status: 'shipped', weight: 50 },
  { id: 'elsewhere', ...waiting, depot: 8, weight: 20 },
  { id: 'unweighed', ...waiting },
]).go();

// Follows ElectroDB's cursor through pages of two items.
async function ids(query, options) {
  const found = [];
  let cursor = null;
  do {
    const page = await query.go({ cursor, limit: 2, ...options });
    found.push(...page.data.map((parcel) => parcel.id));
    cursor = page.cursor;
  } while (cursor);
  return found;
}

const { byDepot } = parcels.query;
assert.deepEqual(await ids(byDepot(depot)), ['gone', 'light', 'medium', 'heavy']);
assert.deepEqual(await ids(byDepot(depot), { order: 'desc' }), ['heavy', 'medium', 'light', 'gone']);
assert.deepEqual(await ids(byDepot(waiting)), ['light', 'medium', 'heavy']);
assert.deepEqual(await ids(byDepot({ ...waiting, weight: 20 })), ['medium']);
assert.deepEqual(await ids(byDepot(waiting).gt({ weight: 9 })), ['medium', 'heavy']);
assert.deepEqual(await ids(byDepot(waiting).between({ weight: 9 }, { weight: 20 })), ['light', 'medium']);
assert.deepEqual(await ids(byDepot(depot).begins({ status: 'ship' })), ['gone']);

await parcels.patch({ id: 'unweighed' }).set({ weight: 1 }).go();
await parcels.patch({ id: 'heavy' }).set({ status: 'shipped' }).go();
await parcels.delete({ id: 'light' }).go();
assert.deepEqual(await ids(byDepot(depot)), ['gone', 'heavy', 'unweighed', 'medium']);
console.log('all as expected');
