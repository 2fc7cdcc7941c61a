// Tests global secondary indexes whose keys have several attributes. The expected results of queries come from
// filtering and sorting the items in this program.

import assert from 'node:assert/strict';
import { Buffer } from 'node:buffer';
import { DynamoDBDocument, paginateQuery, paginateScan } from '@aws-sdk/lib-dynamodb';
import { assertInvalid, definitions, keySchema, tables } from './common.mjs';

const documents = DynamoDBDocument.from(tables);
const TableName = 'readings';
const IndexName = 'by_place';
const TYPES = { id: 'S', site: 'S', hall: 'S', aisle: 'N', rack: 'B', kind: 'S', score: 'N', tag: 'B', note: 'S' };
const HASH = ['site', 'hall', 'aisle', 'rack'];
const RANGE = ['kind', 'score', 'tag', 'note'];
const bytes = (...values) => new Uint8Array(values);
const PLACE = { site: 'a', hall: 'bc', aisle: 1, rack: bytes(0) };
// Some values are prefixes of others or contain the lowest or highest byte, so joining them would misorder them.
const VALUES = {
  kind: ['a', 'a\0', 'ab', 'é'],
  score: [-10, 2, 2.5, 10],
  tag: [bytes(0), bytes(0, 255), bytes(255)],
  note: ['x', 'xy'],
};
const SORT_KEYS = RANGE.reduce(
  (keys, name) => keys.flatMap((key) => VALUES[name].map((value) => ({ ...key, [name]: value }))), [{}]);
// The IDs are scrambled, so that the order of the table says nothing about the order of the index.
const ITEMS = SORT_KEYS.map((key, n) => ({ id: `item${(n * 37) % SORT_KEYS.length}`, ...PLACE, ...key, extra: n }));
const NEIGHBORS = [{ site: 'ab', hall: 'c' }, { aisle: 10 }, { rack: bytes(0, 0) }]
  .map((place, n) => ({ ...ITEMS[0], ...place, id: `neighbor${n}` }));
const INCOMPLETE = [...HASH, ...RANGE].map((name) => ({ ...without(ITEMS[0], name), id: `without-${name}` }));

function without(item, name) {
  return Object.fromEntries(Object.entries(item).filter(([key]) => key !== name));
}

const ids = (items) => items.map((item) => item.id);
const compare = (a, b) => (typeof a === 'number' ? a - b : Buffer.compare(Buffer.from(a), Buffer.from(b)));
const compareBy = (names) => (a, b) => names.reduce((order, name) => order || compare(a[name], b[name]), 0);
const OPERATORS = {
  '=': (value, operand) => compare(value, operand) === 0,
  '<': (value, operand) => compare(value, operand) < 0,
  '<=': (value, operand) => compare(value, operand) <= 0,
  '>': (value, operand) => compare(value, operand) > 0,
  '>=': (value, operand) => compare(value, operand) >= 0,
  BETWEEN: (value, low, high) => compare(value, low) >= 0 && compare(value, high) <= 0,
  begins_with: (value, prefix) => compare(value.slice(0, prefix.length), prefix) === 0,
};

// A condition is an array of an attribute name, an operator and the operands.
const equalities = (item, names) => names.map((name) => [name, '=', item[name]]);
const IN_PLACE = equalities(PLACE, HASH);

function queryInput(conditions, options) {
  const ExpressionAttributeValues = {};
  const clauses = conditions.map(([name, operator, ...operands], n) => {
    const placeholders = operands.map((_, m) => `:v${n}_${m}`);
    placeholders.forEach((placeholder, m) => { ExpressionAttributeValues[placeholder] = operands[m]; });
    return operator === 'begins_with'
      ? `begins_with(${name}, ${placeholders[0]})` : `${name} ${operator} ${placeholders.join(' AND ')}`;
  });
  return { TableName, IndexName, KeyConditionExpression: clauses.join(' AND '), ExpressionAttributeValues, ...options };
}

async function collect(pages) {
  const items = [];
  for await (const page of pages) items.push(...page.Items);
  return items;
}

function query(conditions, options, pageSize = 25) {
  return collect(paginateQuery({ client: documents, pageSize }, queryInput(conditions, options)));
}

function index(KeySchema, name = IndexName, ProjectionType = 'ALL') {
  return { IndexName: name, KeySchema, Projection: { ProjectionType } };
}

// Creates a table that defines exactly the attributes of its key schemas.
function createTable(name, options) {
  const request = { TableName: name, BillingMode: 'PAY_PER_REQUEST', KeySchema: keySchema(['id']), ...options };
  const used = [request, ...request.GlobalSecondaryIndexes ?? [], ...request.LocalSecondaryIndexes ?? []]
    .flatMap((owner) => owner.KeySchema.map(({ AttributeName }) => [AttributeName, TYPES[AttributeName]]));
  return tables.createTable({ AttributeDefinitions: definitions(Object.fromEntries(used)), ...request });
}

function addIndex(Create) {
  const types = Create.KeySchema.map(({ AttributeName }) => [AttributeName, TYPES[AttributeName]]);
  return tables.updateTable({
    TableName, AttributeDefinitions: definitions(Object.fromEntries(types)), GlobalSecondaryIndexUpdates: [{ Create }],
  });
}

async function createAndFill() {
  await createTable(TableName, { GlobalSecondaryIndexes: [index(keySchema(HASH, RANGE))] });
  const requests = [...ITEMS, ...NEIGHBORS, ...INCOMPLETE].map((Item) => ({ PutRequest: { Item } }));
  while (requests.length > 0) await documents.batchWrite({ RequestItems: { [TableName]: requests.splice(0, 25) } });
  const { Table } = await tables.describeTable({ TableName });
  assert.deepEqual(Table.GlobalSecondaryIndexes[0].KeySchema, keySchema(HASH, RANGE));
}

async function testSchemaRules() {
  for (const [schema, message] of [
    [keySchema([...HASH, 'kind']), /maximum allowed number of HASH/],
    [keySchema(['site'], [...RANGE, 'hall']), /maximum allowed number of RANGE/],
    [[...keySchema(['site'], ['kind']), ...keySchema(['hall'])], /HASH key attributes must precede RANGE/],
    [keySchema([], ['kind', 'score']), /HASH/],
    [keySchema(['site', 'site']), /same name/],
    [keySchema(['site', 'hall'], ['site']), /same name/],
  ]) {
    await assertInvalid(createTable('rejected', { GlobalSecondaryIndexes: [index(schema)] }), message);
    await assertInvalid(addIndex(index(schema, 'rejected')), message);
  }
  await assertInvalid(createTable('rejected', {
    GlobalSecondaryIndexes: [index(keySchema(['site', 'hall'], ['kind', 'score']))],
    AttributeDefinitions: definitions({ id: 'S', site: 'S', hall: 'S', kind: 'S' }),
  }), /AttributeDefinitions/);

  // The keys of tables and of local indexes still have one attribute each.
  await assertInvalid(createTable('rejected', { KeySchema: keySchema(['site', 'hall']) }));
  await assertInvalid(createTable('rejected', { KeySchema: keySchema(['site'], ['kind', 'score']) }));
  await assertInvalid(createTable('rejected', {
    KeySchema: keySchema(['id'], ['note']), LocalSecondaryIndexes: [index(keySchema(['id'], ['kind', 'score']))],
  }));
  assert.deepEqual((await tables.listTables({})).TableNames, [TableName]);
}

async function testMembership() {
  const scanned = await collect(paginateScan({ client: documents, pageSize: 7 }, { TableName, IndexName }));
  assert.deepEqual(ids(scanned).toSorted(), ids([...ITEMS, ...NEIGHBORS]).toSorted());
  for (const neighbor of NEIGHBORS) assert.deepEqual(await query(equalities(neighbor, HASH)), [neighbor]);
}

async function assertQuery(conditions, pageSize) {
  const matches = (item) => conditions.every(([name, operator, ...operands]) => (
    OPERATORS[operator](item[name], ...operands)));
  const expected = ids(ITEMS.filter(matches).toSorted(compareBy(RANGE)));
  for (const ScanIndexForward of [true, false]) {
    const actual = ids(await query([...IN_PLACE, ...conditions], { ScanIndexForward }, pageSize));
    assert.deepEqual({ conditions, ScanIndexForward, ids: actual },
      { conditions, ScanIndexForward, ids: ScanIndexForward ? expected : expected.toReversed() });
  }
}

async function testKeyConditions() {
  await assertQuery([], 5);
  const chosen = { kind: 'a', score: 2, tag: bytes(0, 255) };
  for (const [position, name] of RANGE.entries()) {
    const prefix = equalities(chosen, RANGE.slice(0, position));
    const values = VALUES[name];
    const operators = Object.keys(OPERATORS).filter((operator) => operator !== 'begins_with' || TYPES[name] !== 'N');
    for (const operator of operators) {
      for (const value of values) {
        const operands = operator === 'BETWEEN' ? [values[0], value] : [value];
        await assertQuery([...prefix, [name, operator, ...operands]], [40, 10, 3, 1][position]);
      }
    }
  }
  assert.deepEqual(await query(equalities(ITEMS[9], [...HASH, ...RANGE]).toReversed()), [ITEMS[9]]);

  const KeyConditions = Object.fromEntries(equalities(ITEMS[9], [...HASH, ...RANGE]).map(([name, , value]) => (
    [name, { ComparisonOperator: 'EQ', AttributeValueList: [value] }])));
  assert.deepEqual((await documents.query({ TableName, IndexName, KeyConditions })).Items, [ITEMS[9]]);
}

async function testInvalidQueries() {
  for (const [conditions, message] of [
    [IN_PLACE.slice(0, 2), /HASH key attributes aisle, rack must have equality/],
    [[...IN_PLACE.slice(1), ['site', '>', 'a']], /HASH key attributes site must have equality/],
    [[...IN_PLACE, ['tag', '=', bytes(0)]], /RANGE key attributes kind, score must have equality/],
    [[...IN_PLACE, ['kind', '>', 'a'], ['score', '=', 2]], /RANGE key attributes kind must have equality/],
    [[...IN_PLACE, ['kind', '>', 'a'], ['kind', '<', 'b']], /one condition per key/],
    [[...IN_PLACE, ['extra', '=', 1]], /missed key schema element/],
    [[...IN_PLACE, ['kind', '=', 'a'], ['score', '=', 'two']], /does not match schema type/],
  ]) {
    await assertInvalid(query(conditions), message);
  }
  await assertInvalid(query(IN_PLACE, { FilterExpression: 'attribute_exists(note)' }), /key attribute/);

  const { Items, LastEvaluatedKey } = await documents.query(queryInput(IN_PLACE, { Limit: 1 }));
  assert.deepEqual(LastEvaluatedKey, without(Items[0], 'extra'));
  for (const ExclusiveStartKey of [without(LastEvaluatedKey, 'tag'), { ...LastEvaluatedKey, hall: 'other' }]) {
    await assertInvalid(documents.query(queryInput(IN_PLACE, { ExclusiveStartKey })), /starting key/);
  }
}

async function testBackfill() {
  // This index has the table's key in the middle of its sort key. The second one has no sort key.
  const range = ['score', 'id', 'kind'];
  await addIndex(index(keySchema(['hall', 'site'], range), 'by_score', 'KEYS_ONLY'));
  await waitUntilActive();
  await addIndex(index(keySchema(['note', 'score']), 'unsorted'));
  await waitUntilActive();

  const all = [...ITEMS, ...NEIGHBORS, ...INCOMPLETE];
  const expected = all.filter((item) => item.site === 'a' && item.hall === 'bc' && range.every((name) => name in item))
    .toSorted(compareBy(range)).map(({ id, site, hall, score, kind }) => ({ id, site, hall, score, kind }));
  assert.deepEqual(await query(equalities(PLACE, ['site', 'hall']), { IndexName: 'by_score' }), expected);

  // These items share their whole index key, and paging must still return each of them once.
  const tied = ids(all.filter((item) => item.note === 'x' && item.score === -10)).toSorted();
  const conditions = [['note', '=', 'x'], ['score', '=', -10]];
  for (const ScanIndexForward of [true, false]) {
    const found = await query(conditions, { IndexName: 'unsorted', ScanIndexForward }, 3);
    assert.deepEqual(ids(found).toSorted(), tied);
  }
}

// The SDK's waiter would pause for at least a second between its attempts.
async function waitUntilActive() {
  const deadline = Date.now() + 30_000;
  for (;;) {
    const { Table } = await tables.describeTable({ TableName });
    if (Table.GlobalSecondaryIndexes.every((one) => one.IndexStatus === 'ACTIVE')) return;
    assert.ok(Date.now() < deadline, 'the index is still not active');
  }
}

async function testWrites() {
  const Item = { ...ITEMS[0], id: 'moving', site: 'elsewhere' };
  const Key = { id: Item.id };
  const found = async (item) => ids(await query(equalities(item, [...HASH, ...RANGE])));
  const set = (name, value) => documents.update({
    TableName, Key, UpdateExpression: `SET ${name} = :value`, ExpressionAttributeValues: { ':value': value },
  });
  await documents.put({ TableName, Item });
  await set('note', 'moved');
  assert.deepEqual([await found(Item), await found({ ...Item, note: 'moved' })], [[], ['moving']]);
  await documents.update({ TableName, Key, UpdateExpression: 'REMOVE rack' });
  assert.deepEqual(await query(equalities(Item, HASH)), []);
  await set('rack', Item.rack);
  assert.deepEqual(ids(await query(equalities(Item, HASH))), ['moving']);

  await assertInvalid(set('aisle', 'one'), /Type mismatch for Index Key aisle/);
  await assertInvalid(documents.put({ TableName, Item: { ...Item, tag: 1 } }), /Type mismatch for Index Key tag/);
  await assertInvalid(documents.put({ TableName, Item: { ...Item, note: '' } }), /empty string/);
  await documents.delete({ TableName, Key });
  assert.deepEqual(await query(equalities(Item, HASH)), []);
}

await createAndFill();
await testSchemaRules();
await testMembership();
await testKeyConditions();
await testInvalidQueries();
await testBackfill();
await testWrites();
console.log('all as expected');
