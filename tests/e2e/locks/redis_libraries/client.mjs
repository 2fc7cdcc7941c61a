// Lock libraries of npm as they are: `node client.mjs locks|failover|scripts [URL]`.
import assert from 'node:assert/strict';
import { Redlock as Sesame } from '@sesamecare-oss/redlock';
import Redis from 'ioredis';
import { Mutex } from 'redis-semaphore';
import Redlock3 from 'redlock3';
import Redlock4 from 'redlock4';
import Redlock5 from 'redlock5';

const [mode, url] = process.argv.slice(2);
const TTL = 200_000;
const ONCE = { retryCount: 0 };
const connect = (database = 0) => new Redis(`${url}/${database}`);

async function redlock4(redis) {
  const lock = await new Redlock4([redis], ONCE).lock('locks:a', TTL);
  const [token, expiration] = [await redis.get(`locks:a#${lock.value}`), lock.expiration];
  assert.ok(token > 0);
  const second = new Redlock4([connect()], { retryCount: 1, retryDelay: 1, retryJitter: 0 });
  await assert.rejects(second.lock('locks:a', TTL), { name: 'LockError' });
  assert.ok((await lock.extend(2 * TTL)).expiration > expiration);
  assert.equal(await redis.get(`locks:a#${lock.value}`), token);
  await lock.unlock();
  await assert.rejects(lock.unlock(), { name: 'LockError' });
}

async function besideNativeLock(redis, Redlock) {
  const [redlock, keys] = [new Redlock([redis], ONCE), ['{r}A b', 'orders/17']];
  const native = await redis.call('HOLDFAST.ACQUIRE', keys[1], 'TTL', TTL);
  await assert.rejects(redlock.acquire(keys, TTL), { name: 'ExecutionError' });
  assert.equal(await redis.exists(keys[0]), 0);
  await redis.call('HOLDFAST.RELEASE', keys[1], native[native.indexOf('lease_id') + 1]);
  const lock = await redlock.acquire(keys, TTL);
  assert.ok(await redis.get(`${keys[1]}#${lock.value}`) > native[native.indexOf('fencing_token') + 1]);
  await (await lock.extend(TTL)).release();
  assert.equal(await redis.exists(keys), 0);
}

async function threeUrls(Redlock, key) {
  const clients = [0, 1, 2].map(connect);
  const values = () => Promise.all(clients.map((client) => client.get(key)));
  const redlock = new Redlock(clients, ONCE);
  const lock = await redlock.acquire(Redlock === Redlock3 ? key : [key], TTL);
  await assert.rejects(redlock.acquire(Redlock === Redlock3 ? key : [key], TTL));
  assert.deepEqual(await values(), Array(3).fill(lock.value));
  await redlock.release(await lock.extend(TTL));
  assert.ok((await values()).filter((value) => value === null).length >= 2); // it waits for a majority only
}

async function nodeRedis(database) {
  const { createClient } = await import('@redis/client');
  let connections = 0;
  const client = await createClient({ url: `${url}/${database}` }).on('connect', () => ++connections).connect();
  assert.equal(await client.set('k', 'v', { NX: true, PX: TTL }), 'OK');
  assert.equal(await client.set('k', 'v', { NX: true, PX: TTL }), null);
  assert.equal(connections, 1);
}

async function locks() {
  const redis = connect();
  await redlock4(redis);
  for (const Redlock of [Redlock5, Sesame]) await besideNativeLock(redis, Redlock);
  for (const [name, Redlock] of Object.entries({ Redlock3, Redlock4, Redlock5, Sesame })) {
    await threeUrls(Redlock, name);
  }
  for (const database of [0, 1]) await nodeRedis(database);
}

// Holds a mutex against a rival, until it has been refreshed after SIGUSR2.
async function failover() {
  const [redis, rival] = [connect(), connect()];
  const mutex = new Mutex(redis, 'job', { lockTimeout: TTL, refreshInterval: 300, onLockLost: assert.ifError });
  await mutex.acquire();
  const token = await redis.get(`mutex:job#${mutex.identifier}`);
  assert.ok(token > 0);
  let toldAt = Infinity;
  process.on('SIGUSR2', () => { toldAt = performance.now(); });
  console.log('HELD');
  do {
    assert.equal(await new Mutex(rival, 'job', { acquireAttemptsLimit: 1 }).tryAcquire(), false);
  } while (performance.now() - (TTL - await rival.pttl('mutex:job')) < toldAt);
  assert.equal(await redis.get(`mutex:job#${mutex.identifier}`), token);
  await mutex.release();
  assert.equal(await redis.exists('mutex:job'), 0);
}

// Prints the texts of each library.
async function scripts() {
  const old = (redlock) => [redlock.lockScript, redlock.unlockScript, redlock.extendScript];
  const texts = {
    redlock3: old(new Redlock3([{}])),
    redlock4: old(new Redlock4([{}])),
    redlock5: Object.values(new Redlock5([{}]).scripts).map((script) => script.value),
    sesamecare: [],
    semaphore: [],
  };
  const recorder = {
    defineCommand: (_, { lua }) => texts.sesamecare.push(lua),
    evalsha: () => Promise.reject(new Error('NOSCRIPT')),
    eval: (text) => texts.semaphore.push(text),
  };
  (await import('./node_modules/@sesamecare-oss/redlock/build/scripts.js')).ensureCommands(recorder);
  await (await import('./node_modules/redis-semaphore/lib/mutex/refresh.js')).refreshMutex(recorder);
  await (await import('./node_modules/redis-semaphore/lib/mutex/release.js')).releaseMutex(recorder);
  console.log(JSON.stringify(texts));
}

await { locks, failover, scripts }[mode]();
process.exit(0);
