// Checks that the reference page accounts for every operation of the SDK. The server knows those that the page names
// as supported, and none of those that it names as unsupported.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import * as tableApi from '@aws-sdk/client-dynamodb';
import * as streamApi from '@aws-sdk/client-dynamodb-streams';

const [endpoint, pagePath] = process.argv.slice(2);
const sections = readFileSync(pagePath, 'utf8').split(/^#+ /m);

function readNames(heading) {
  return sections.find((text) => text.startsWith(`${heading}\n`)).match(/(?<=`)\w+(?=`)/g);
}

async function isKnown(target) {
  const response = await globalThis.fetch(endpoint, {
    method: 'POST',
    body: '{}',
    headers: {
      'Content-Type': 'application/x-amz-json-1.0',
      'X-Amz-Target': target,
      'X-Amz-Date': '20260101T000000Z',
      Authorization: 'AWS4-HMAC-SHA256 Credential=any/20260101/eu-west-1/dynamodb/aws4_request, '
        + 'SignedHeaders=host, Signature=0',
    },
  });
  return !(await response.text()).includes('UnknownOperationException');
}

const supported = readNames('Supported operations');
const unsupported = readNames('Unsupported features');
for (const [prefix, api] of [['DynamoDB_20120810', tableApi], ['DynamoDBStreams_20120810', streamApi]]) {
  const operations = Object.keys(api).flatMap((name) => name.match(/^[A-Z]\w+(?=Command$)/) ?? []);
  assert.ok(operations.length > 0, prefix);
  for (const operation of operations) {
    const known = await isKnown(`${prefix}.${operation}`);
    assert.deepEqual(
      { operation, supported: supported.includes(operation), unsupported: unsupported.includes(operation) },
      { operation, supported: known, unsupported: !known });
  }
}
console.log('all as expected');
