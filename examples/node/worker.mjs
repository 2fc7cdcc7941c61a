// Increments a counter in a guarded PostgreSQL table for as long as it holds the counter's lock.
// usage: node worker.mjs POSTGRESQL_URL
import { setTimeout } from "node:timers/promises";
import { applyFence, Client, isStaleFence, LostError } from "holdfast-client";
import pg from "pg";

const db = new pg.Client({ connectionString: process.argv[2] });
await db.connect();

async function increment(lock) {
  await db.query("BEGIN");
  try {
    // From here on, the guard rejects the writes of every earlier holder.
    await applyFence(db, lock, { beforeRead: true });
    const { rows } = await db.query("SELECT value FROM counters WHERE id = 1");
    const value = rows[0].value + 1;
    await db.query("UPDATE counters SET value = $1 WHERE id = 1", [value]);
    await db.query("COMMIT");
    console.log(`wrote ${value} with token ${lock.token}`);
  } catch (error) {
    await db.query("ROLLBACK");
    throw error;
  }
}

const stop = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort());

const client = new Client();
try {
  const options = { ttlMs: 5000, waitMs: Infinity, signal: stop.signal };
  await client.withLock("counters/1", options, async (lock) => {
    for (;;) {
      await increment(lock);
      await setTimeout(500, undefined, { signal: lock.signal });
    }
  });
} catch (error) {
  if (error instanceof LostError || isStaleFence(error)) {
    console.error(`lost the lock: ${error.message}`);
    process.exitCode = 1;
  } else if (error.name !== "AbortError") {
    throw error;
  }
} finally {
  await client.close();
  await db.end();
}
