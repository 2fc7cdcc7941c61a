// As worker.mjs, for a table with a guard.
import { once } from "node:events";
import Redis from "ioredis";
import pg from "pg";
import Redlock from "redlock";

const locks = new Redis(process.env.REDIS_URL);
const database = new pg.Client(process.env.DATABASE_URL);
await database.connect();

const lock = await new Redlock([locks], { retryCount: 150 }).acquire(["orders/17"], 3000);
try {
  const token = await locks.get(`orders/17#${lock.value}`);
  if (token === null) throw new Error("no token: the lock is lost");
  console.log("locked; enter the new state:");
  const state = String(await once(process.stdin, "data")).trim();
  await database.query("BEGIN");
  await database.query("SELECT set_config('holdfast.fence', $1, true)", [`${token}@orders/17`]);
  await database.query("UPDATE orders SET state = $1 WHERE id = 17", [state]);
  await database.query("COMMIT");
  console.log("written");
} finally {
  await lock.redlock.release(lock, { retryCount: 0 }).catch(() => console.error("the lock was lost"));
}
process.exit();
