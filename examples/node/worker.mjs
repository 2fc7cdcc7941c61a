// Takes a lock, and writes to a store that checks fencing tokens for as long as it holds the lock.
//
// It prints one line per step. SIGTERM and Ctrl-C make it leave the queue, or give the lock back. After it
// has lost the lock it writes once more on purpose, as a process would that was paused just before a write:
// the store must refuse.

import { existsSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { FencedStore, OldToken } from './store.mjs';

const USAGE = 'usage: worker.mjs RESOURCE STORE_FOLDER [--endpoint HOST:PORT] [--namespace NS] [--owner TEXT]'
  + ' [--proto FOLDER] [--ttl S] [--wait S] [--interval S] [--writes N]';

function refuseToStart(code, text) {
  console.error(`worker.mjs: ${text}`);
  process.exit(code);
}

const {
  acquire, bootTime, connect, LeaseLost, NOT_FOUND, NotAcquired, RETRIED, Stopped,
} = await import('./lease.mjs').catch((error) => refuseToStart(69, `${error.message}: run npm ci`));

const say = (...words) => console.log(words.join(' '));

async function work(lease, store, options, stopping) {
  const over = AbortSignal.any([lease.signal, stopping]);
  for (let number = 1; ; number += 1) {
    await pause(options.interval, null, { signal: over }).catch(() => {});
    if (stopping.aborted) return;
    lease.ensureHeld();
    await store.write(lease.token, `${options.owner} ${number}`);
    say('WROTE', lease.token, number);
    if (number === options.writes) return;
  }
}

async function giveBack(lease) {
  try {
    say((await lease.release()) ? 'RELEASED' : 'ENDED BEFORE', lease.token);
  } catch {
    say('NOT RELEASED', lease.token);  // nobody renews it any more: it ends by itself
  }
}

async function run(options, stopping) {
  const store = new FencedStore(options.folder);
  const lease = await acquire(connect(options.endpoint, options.proto), options.resource, { ...options, stopping });
  say('GRANTED', lease.token);
  try {
    await work(lease, store, options, stopping);
  } catch (error) {
    if (!(error instanceof LeaseLost || error instanceof OldToken)) {
      await giveBack(lease);
      throw error;
    }
    say('LOST', lease.token, (bootTime() / 1000).toFixed(3));
    try {
      await store.write(lease.token, `${options.owner} late`);
      say('LATE WRITE TOOK EFFECT');  // nobody has written under a newer token yet
    } catch (refused) {
      if (!(refused instanceof OldToken)) throw refused;
      say('LATE WRITE REFUSED:', refused.message);
    }
    return 76;
  }
  await giveBack(lease);
  return 0;
}

function parse() {
  const option = (value) => ({ type: 'string', default: value });
  const { values, positionals: [resource, folder] } = parseArgs({
    allowPositionals: true,
    options: {
      endpoint: option((process.env.HOLDFAST_ENDPOINTS ?? '127.0.0.1:7420').split(',')[0]),
      namespace: option('default'), owner: option(`node ${process.pid}`), proto: option('/usr/share/holdfast/proto'),
      ttl: option('30'), wait: option('0'), interval: option('0.5'), writes: option('0'),
    },
  });
  if (folder === undefined) throw new Error(USAGE);
  if (!/^[^/]+:\d{1,5}$/.test(values.endpoint)) throw new Error(`--endpoint ${values.endpoint} is not HOST:PORT`);
  if (!existsSync(`${values.proto}/holdfast/v1/locks.proto`)) {
    throw new Error(`no holdfast/v1/locks.proto in --proto ${values.proto}: pass the proto directory of your checkout`);
  }
  const numbers = {};
  for (const name of ['ttl', 'wait', 'interval', 'writes']) {
    numbers[name] = Number(values[name]) * (name === 'writes' ? 1 : 1000);
    if (!(numbers[name] >= 0 && numbers[name] <= 86_400_000)) {
      throw new Error(`--${name} ${values[name]} is not a number from 0 to 86400`);
    }
  }
  return { ...values, ...numbers, resource, folder };
}

async function main() {
  let options;
  try {
    options = parse();
  } catch (error) {
    refuseToStart(64, error.message);
  }
  const stopping = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => stopping.abort());
  const end = (code, ...words) => {
    say(...words);
    return code;
  };
  try {
    return await run(options, stopping.signal);
  } catch (error) {
    if (error instanceof Stopped) return end(75, 'WITHDRAWN');
    if (error instanceof NotAcquired || error instanceof LeaseLost) {
      return end(75, `REFUSED ${error.message}: retry later, or queue for it with --wait`);
    }
    if (RETRIED.has(error.code)) {
      return end(69, `NO RESPONSE from ${options.endpoint}: is \`holdfast server\` running there?`);
    }
    if ('details' in error) {
      return end(64, `REFUSED ${error.details}:`, error.code === NOT_FOUND
        ? 'create it with `holdfast namespace create`' : 'see docs/reference/semantics.md for the allowed values');
    }
    if ('syscall' in error) return end(69, `STORE FAILED ${error.message}: the store needs a writable directory`);
    throw error;
  }
}

process.exit(await main());
