// The conformance driver of the TypeScript library. ../README.md describes its commands.
// CONFORMANCE_LIBRARY names the folder of the built package.
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { createInterface } from "node:readline";

const library = createRequire(resolve(process.env.CONFORMANCE_LIBRARY, "package.json"));
const { Client, clockMs, LostError, slotFences } = library("holdfast-client");
const { MemoryService } = library("holdfast-client/testing");

const service = process.env.CONFORMANCE_MEMORY === "1" ? new MemoryService() : undefined;
const ownClient = service?.client() ?? new Client();
const rival = service?.client({ owner: "rival" });
const jobs = new Map();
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

function leaseOptions({ handle, ttl, stop_time }) {
  return {
    ttlMs: milliseconds(ttl),
    stopTimeMs: milliseconds(stop_time),
    signal: cancellation(handle),
  };
}

function lockOptions(command) {
  const times = {
    waitMs: milliseconds(command.wait ?? 0),
    maxHoldMs: milliseconds(command.max_hold),
  };
  return { ...leaseOptions(command), ...times, owner: command.owner, metadata: command.metadata };
}

function shareOptions({ shared, limit, permits }) {
  return { shared, limit, permits };
}

function priceOptions({ key, cost, action, hash_key: hashKey }) {
  return { key, cost, action, hashKey };
}

function describeDecision({ retryAfterMs = 0, resetAfterMs = 0, waitedMs, results, ...others }) {
  return {
    ...others,
    ...others.headers,
    retry_after: retryAfterMs / 1000,
    reset_after: resetAfterMs / 1000,
    waited: waitedMs / 1000,
    results: results.map((each) => `${each.pool}:${each.remaining}:${each.reason ?? ""}`).join(" "),
  };
}

function clientOf(command) {
  return command.client === "rival" ? rival : ownClient;
}

function locker(command) {
  return command.session === undefined ? clientOf(command) : handles.get(command.session);
}

function hold({ handle, client }, held) {
  const report = () => {
    if (client !== "rival") print({ event: "lost", handle, cause: held.signal.reason.reason });
  };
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
  return { error: code, message: error.message, field: error.field };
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

function runJob({ handle, return_on_stop }, { token, signal }, key) {
  return new Promise((resolve, reject) => {
    jobs.set(handle, { resolve, reject });
    signal.addEventListener("abort", () => (return_on_stop ? resolve() : reject(signal.reason)));
    print({ event: "running", handle, key, token });
  });
}

const controls = {
  lose: ({ name }) => service.lose(name),
  advance: ({ seconds }) => service.advance(milliseconds(seconds)),
  set_available: ({ available }) => service.setAvailable(available),
  set_pool: ({ name, rate, per, burst }) =>
    service.setPool(name, { rate, perMs: milliseconds(per), burst }),
};

const operations = {
  async lock(command) {
    const options = { ...lockOptions(command), ...shareOptions(command) };
    const lock = await locker(command).acquire(command.name, options);
    const { shared, slot = -1, slotFence = "" } = lock;
    return { ...hold(command, lock), shared, slot, slot_fence: slotFence };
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
  async run_once(command) {
    const options = {
      ...lockOptions(command),
      waitMs: milliseconds(command.wait),
      ...(typeof command.per === "string"
        ? { per: command.per }
        : { perMs: milliseconds(command.per) }),
      timeZone: command.time_zone,
      key: command.key,
      rememberMs: milliseconds(command.remember),
    };
    const job = (lock, key) => runJob(command, lock, key);
    const { ran, key } = await locker(command).runOnce(command.name, options, job);
    return { ran, key };
  },
  end_job({ handle, fail }) {
    if (fail) jobs.get(handle).reject({ code: "JOB_FAILED" });
    else jobs.get(handle).resolve();
  },
  service(command) {
    return controls[command.action](command);
  },
  cancel({ handle }) {
    controllers.get(handle).abort();
  },
  check({ handle }) {
    return { held: handles.get(handle).isHeld() };
  },
  slot_fences({ handle, count }) {
    return { fences: slotFences(handles.get(handle), count) };
  },
  async release({ handle }) {
    await handles.get(handle).release();
  },
  async proclaim({ handle, value }) {
    await handles.get(handle).proclaim(value);
  },
  async open_session(command) {
    const options = { ...leaseOptions(command), queueLocally: command.queue_locally };
    handles.set(command.handle, await clientOf(command).openSession(options));
  },
  async close_session({ handle }) {
    await handles.get(handle).close();
  },
  async describe({ name }, client) {
    const { holder, queueLength, sharing } = await client.describe(name);
    return {
      held: holder !== undefined,
      token: holder?.token ?? 0,
      queue_length: queueLength,
      holders: sharing?.holders ?? 0,
      permits_in_use: sharing?.permitsInUse ?? 0,
      limit: sharing?.limit ?? 0,
    };
  },
  async leader({ name }, client) {
    return describeLeader(await client.leader(name));
  },
  async watch({ handle, prefix }, client) {
    const events = client.watch(prefix, { signal: cancellation(handle) });
    const report = ({ type, kind, name, token, share, slot = -1, holders = 0 }) => {
      const change = { kind, name, token, shared: share !== undefined, slot, holders };
      if (type !== "started") print({ event: type, handle, ...(type === "change" && change) });
    };
    report((await events.next()).value);
    void follow(events, report);
  },
  observe({ handle, name }, client) {
    void follow(client.observe(name, { signal: cancellation(handle) }), (leader) => {
      print({ event: "leader", handle, ...describeLeader(leader) });
    });
  },
  async allow(command, client) {
    const { handle, pool, prices, wait, timeout, on_unavailable: onUnavailable } = command;
    const times = { waitMs: milliseconds(wait), timeoutMs: milliseconds(timeout) };
    const options = { ...times, onUnavailable, signal: cancellation(handle) };
    const toPrice = (price) => ({ pool: price.pool, ...priceOptions(price) });
    const decision = prices
      ? client.allowAll(prices.map(toPrice), options)
      : client.allow(pool, { ...priceOptions(command), ...options });
    return describeDecision(await decision);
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
    print({ id: command.id, ...(await operations[command.op](command, clientOf(command))) });
  } catch (error) {
    print({ id: command.id, ...describeError(error) });
  }
}

print({ event: "ready" });
for await (const line of createInterface({ input: process.stdin })) void run(JSON.parse(line));
await Promise.all([ownClient.close(), rival?.close()]);
