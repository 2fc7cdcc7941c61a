// Runs simple-redis-mutex as it is: `node mutex.mjs hold|contend URL NAME`. It polls only once an hour, so a waiter that
// gets its lock was woken by a message.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createClient } from 'redis';
import { lock, tryLock } from 'simple-redis-mutex';

const [mode, url, name] = process.argv.slice(2);
const OPTIONS = { timeout: 600_000, pollingInterval: 3_600_000 };
const redis = await createClient({ url }).connect();

// Prints WAITING if the lock is held, then HELD with its token. It releases the lock at SIGUSR2.
async function hold() {
  const signalled = once(process, 'SIGUSR2');
  let [held, release] = await tryLock(redis, name, OPTIONS);
  if (!held) {
    const waiting = lock(redis, name, OPTIONS);
    await nextTurn();
    await redis.ping(); // The first attempt has been refused by now.
    console.log('WAITING');
    release = await waiting;
  }
  console.log(`HELD ${release.fencingToken}`);
  await signalled;
  await release.refreshTimeout();
  await release();
}

// Many tasks share one connection and three locks.
async function contend() {
  await (await lock(redis, name, OPTIONS))(); // The library subscribes during its first call.
  const locks = [0, 1, 2].map((number) => ({ name: `${name}-${number}`, token: 0, inside: false }));
  await Promise.all(Array.from({ length: 30 }, async (_, task) => {
    const state = locks[task % locks.length];
    const release = await lock(redis, state.name, OPTIONS);
    assert.ok(!state.inside && release.fencingToken > state.token);
    Object.assign(state, { inside: true, token: release.fencingToken });
    await release.refreshTimeout();
    state.inside = false;
    await release();
  }));
}

try {
  await { hold, contend }[mode]();
  process.exit(0);
} catch (error) {
  console.log(`FAILED ${error.message}`);
  process.exit(1);
}
