// The Node load of bench/client_figures.py, which describes its arguments and output.
import { Etcd3 } from "etcd3";
import { Client } from "holdfast-client";
import Redis from "ioredis";
import Redlock from "redlock";

const [load, address, count] = process.argv.slice(2);
const ttlMs = 30_000;
const nothing = async () => {};

/** Turns a lock and unlock into a function that returns the milliseconds that it took. */
const timed = (pair) => async () => {
  const start = performance.now();
  await pair();
  return performance.now() - start;
};

const loads = {
  holdfast() {
    const client = new Client({ endpoints: address });
    return timed(() => client.withLock("pairs", { ttlMs }, nothing));
  },
  "holdfast-hand-over"() {
    const [holder, waiter] = [0, 1].map(() => new Client({ endpoints: address }));
    return async () => {
      const lock = await holder.acquire("hand-over", { ttlMs });
      const acquired = waiter.withLock("hand-over", { ttlMs, waitMs: ttlMs }, () =>
        performance.now(),
      );
      while ((await holder.describe("hand-over")).queueLength === 0);
      const start = performance.now();
      await lock.release();
      return (await acquired) - start;
    };
  },
  etcd() {
    const client = new Etcd3({ hosts: address });
    return timed(() => client.lock("pairs").ttl(30).do(nothing));
  },
  redis() {
    const redlock = new Redlock([new Redis(`redis://${address}`)]);
    return timed(() => redlock.using(["pairs"], ttlMs, nothing));
  },
};

const measure = loads[load]();
const seconds = [];
while (seconds.length < Number(count)) {
  seconds.push((await measure()) / 1000);
}
process.stdout.write(seconds.join("\n") + "\n", () => process.exit(0));
