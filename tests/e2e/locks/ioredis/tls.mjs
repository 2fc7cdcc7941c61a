// Uses locks through ioredis over TLS: `node tls.mjs URL CA [CERTIFICATE KEY]`.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import Redis from 'ioredis';

const [url, ...files] = process.argv.slice(2);
const [ca, cert, key] = files.map((file) => readFileSync(file));
const redis = new Redis(url, { tls: { ca, cert, key } });
await once(redis, 'ready');

assert.equal(await redis.set('job', 'mine', 'PX', 60000, 'NX'), 'OK');
assert.equal(await redis.set('job', 'other', 'PX', 60000, 'NX'), null);

const words = Array.from({ length: 2000 }, (_, number) => `${number} `.repeat(100));
const replies = await redis.pipeline(words.map((word) => ['echo', word])).exec();
assert.deepEqual(replies, words.map((word) => [null, word]));

redis.disconnect(true);
await once(redis, 'ready');
assert.equal(await redis.get('job'), 'mine');
assert.equal(await redis.quit(), 'OK');
console.log('all as expected');
