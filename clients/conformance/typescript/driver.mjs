// The conformance driver of the TypeScript library. ../README.md describes its commands.
// CONFORMANCE_LIBRARY names the folder of the built package.
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { createInterface } from "node:readline";

const { Client, clockMs, LostError } = createRequire(import.meta.url)(
  resolve(process.env.CONFORMANCE_LIBRARY),
);

const client = new Client();
const handles = new Map();
const controllers = new Map();

function print(line) {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

function milliseconds(seconds) {
  return seconds === undefined ? undefined : seconds * 1000;
}

function cancellation(handle) {
  const controller = new AbortController();
  controllers.set(handle, controller);
  return controller.signal;
}

function sessionOptions({ handle, ttl, stop_time }) {
  return {
    ttlMs: milliseconds(ttl),
    stopTimeMs: milliseconds(stop_time),
    signal: cancellation(handle),
  };
}

function lockOptions(command) {
  return { ...sessionOptions(command), waitMs: milliseconds(command.wait ?? 0) };
}

function locker({ session }) {
  return session === undefined ? client : handles.get(session);
}

function hold({ handle }, held) {
  const report = () => print({ event: "lost", handle, cause: held.signal.reason.reason });
  handles.set(handle, held);
  if (held.signal.aborted) report();
  else held.signal.addEventListener("abort", report);
  return { token: held.token, fence: held.fence };
}

function describeLeader(leader) {
  return { vacant: leader === undefined, value: leader?.value ?? "", token: leader?.token ?? 0 };
}

function describeError(error) {
  if (error.name === "AbortError") return { error: "CANCELLED" };
  const code = error instanceof LostError ? "LOST" : (error.code ?? "INTERNAL");
  return { error: code, message: error.message };
}

async function follow(stream, report) {
  try {
    for await (const item of stream) report(item);
  } catch (error) {
    if (error.name !== "AbortError") console.error(error);
  }
}

function checkAfterBlocking(handle, end) {
  while (performance.now() < end);
  return { held: handles.get(handle).isHeld() };
}

const operations = {
  async lock(command) {
    return hold(command, await locker(command).acquire(command.name, lockOptions(command)));
  },
  async lock_all(command) {
    const set = await locker(command).acquireAll(command.names, lockOptions(command));
    hold(command, set);
    return { tokens: set.locks.map((lock) => lock.token) };
  },
  async campaign(command) {
    const options = { ...lockOptions(command), value: command.value };
    return hold(command, await locker(command).campaign(command.name, options));
  },
  cancel({ handle }) {
    controllers.get(handle).abort();
  },
  check({ handle }) {
    return { held: handles.get(handle).isHeld() };
  },
  async release({ handle }) {
    await handles.get(handle).release();
  },
  async proclaim({ handle, value }) {
    await handles.get(handle).proclaim(value);
  },
  async open_session(command) {
    handles.set(command.handle, await client.openSession(sessionOptions(command)));
  },
  async close_session({ handle }) {
    await handles.get(handle).close();
  },
  async describe({ name }) {
    const { holder, queueLength } = await client.describe(name);
    return { held: holder !== undefined, token: holder?.token ?? 0, queue_length: queueLength };
  },
  async leader({ name }) {
    return describeLeader(await client.leader(name));
  },
  async watch({ handle, prefix }) {
    const events = client.watch(prefix, { signal: cancellation(handle) });
    const report = ({ type, kind, name, token }) => {
      if (type !== "started") print({ event: type, handle, kind, name, token });
    };
    report((await events.next()).value);
    void follow(events, report);
  },
  observe({ handle, name }) {
    void follow(client.observe(name, { signal: cancellation(handle) }), (leader) => {
      print({ event: "leader", handle, ...describeLeader(leader) });
    });
  },
  async allow({ pool, key, cost }) {
    return { allowed: (await client.allow(pool, { key, cost })).allowed };
  },
  pause({ handle, seconds }) {
    const end = performance.now() + seconds * 1000;
    process.kill(process.pid, "SIGSTOP");
    return checkAfterBlocking(handle, end);
  },
  block({ handle, seconds }) {
    return checkAfterBlocking(handle, performance.now() + seconds * 1000);
  },
  clock() {
    return { now: clockMs() / 1000 };
  },
};

async function run(command) {
  try {
    print({ id: command.id, ...(await operations[command.op](command)) });
  } catch (error) {
    print({ id: command.id, ...describeError(error) });
  }
}

print({ event: "ready" });
for await (const line of createInterface({ input: process.stdin })) void run(JSON.parse(line));
await client.close();
