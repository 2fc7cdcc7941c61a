// The Node loads of bench/semaphore_figures.py. The argument and the output are JSON objects.
import { setImmediate, setTimeout } from "node:timers/promises";
import { Client } from "holdfast-client";
import Redis from "ioredis";
import { Semaphore } from "redis-semaphore";

const { load, address, clients, limit, holdMs, seconds, retryInterval } = JSON.parse(
  process.argv[2],
);
const name = `${load}/${process.pid}`;
const waitMs = 600_000;

// Even the shortest hold lasts one turn of the event loop, or no two holds could be seen to overlap.
const hold = (ms = holdMs) => (ms === 0 ? setImmediate() : setTimeout(ms));

/** Returns a function that runs `work` under the lock, on a connection of its own. */
function holdfastClient(options) {
  const client = new Client({ endpoints: address });
  return async (work) => {
    const lock = await client.acquire(name, { waitMs, ...options });
    await work(lock);
    await lock.release();
  };
}

function redisClient() {
  const redis = new Redis(`redis://${address}`);
  return async (work) => {
    const options = { acquireTimeout: waitMs, retryInterval };
    const semaphore = new Semaphore(redis, name, limit, options);
    await semaphore.acquire();
    await work();
    await semaphore.release();
  };
}

/** No request begins after `durationMs`, but those that wait then go on, and count in full. */
async function contend(lockers, durationMs, eachHoldMs) {
  const waitsMs = [];
  const served = new Set();
  let [grants, inside, mostInside, heldMs] = [0, 0, 0, 0];
  const end = performance.now() + durationMs;
  const loop = async (withLock) => {
    for (let start; (start = performance.now()) < end;) {
      await withLock(async () => {
        const now = performance.now();
        waitsMs.push(now - start);
        if (now < end) {
          grants++;
          served.add(withLock);
        }
        mostInside = Math.max(mostInside, ++inside);
        await hold(eachHoldMs);
        heldMs += performance.now() - now;
        inside--;
      });
    }
  };
  await Promise.all(lockers.map(loop));
  const meanHoldMs = heldMs / waitsMs.length;
  return { grants, waitsMs, mostInside, meanHoldMs, starved: lockers.length - served.size };
}

async function semaphore(connect) {
  const lockers = Array.from({ length: clients }, connect);
  // With long holds, too few requests would run for Node to optimize the clients' code.
  await contend(lockers, (1000 * seconds) / 2, 0);
  return contend(lockers, 1000 * seconds, holdMs);
}

/** Returns the lock's events in log order, up to the writer's last grant. */
async function writerAmongReaders() {
  const watch = new Client({ endpoints: address }).watch(name, { exact: true });
  await watch.next(); // The watch has started, so it misses no event.

  const holdsMs = [];
  let writing = true;
  const readers = Array.from({ length: clients }, async (_, number) => {
    const withLock = holdfastClient({ shared: true, owner: `reader-${number}` });
    // The readers start one after another, so that their holds overlap.
    await setTimeout((holdMs * number) / clients);
    while (writing) {
      await withLock(async () => {
        const start = performance.now();
        await hold();
        holdsMs.push(performance.now() - start);
      });
    }
  });

  const waitsMs = [];
  let lastToken;
  const write = async () => {
    const withLock = holdfastClient({ owner: "writer" });
    const end = performance.now() + 1000 * seconds;
    while (writing) {
      await setTimeout(10 * holdMs);
      const start = performance.now();
      await withLock(({ token }) => {
        waitsMs.push(performance.now() - start);
        writing = start < end;
        if (!writing) lastToken = token;
      });
    }
  };

  const events = [];
  const record = async () => {
    for await (const { type, kind, owner, token } of watch) {
      if (type !== "change") throw new Error("the watch has lost events");
      events.push({ kind, owner, token });
      if (kind === "ENDED" && token === lastToken) return;
    }
  };
  await Promise.all([...readers, write(), record()]);
  return { events, waitsMs, holdsMs };
}

const loads = {
  holdfast: () => semaphore(() => holdfastClient({ limit })),
  redis: () => semaphore(redisClient),
  writer: writerAmongReaders,
};

process.stdout.write(JSON.stringify(await loads[load]()), () => process.exit(0));
