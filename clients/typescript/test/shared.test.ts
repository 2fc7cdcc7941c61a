import assert from "node:assert/strict";
import { test } from "node:test";

import * as holdfast from "../src/index.js";
import { MemoryService } from "../src/testing.js";
import { disconnect, grant, hang, MockServer, problem } from "./support.js";

const SHARED = { shared: true };
const WAIT = { waitMs: 600_000 };
const grantShared = grant({ fence: "3@a", shared: { permits: 1, generation: "3" } });

test("invalid options fail with their name before anything is sent", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client();
  const cases: [string, object[]][] = [
    ["limit", [0, -1, 1.5, 1_000_001, NaN, "4", null].map((limit) => ({ limit }))],
    ["permits", [0, 1.5, 5].map((permits) => ({ limit: 4, permits }))],
    ["permits", [{ permits: 1 }, { shared: true, permits: 1 }]],
    ["shared", [{ shared: 1 }, { shared: false, limit: 4 }]],
  ];
  for (const [field, invalid] of cases) {
    for (const options of invalid) {
      await assert.rejects(client.acquire("a", options), { code: "INVALID_ARGUMENT", field });
      await assert.rejects(client.acquireAll(["a", { name: "b", ...options }]), { field });
    }
  }
  const misspelled = { name: "b", limt: 4 };
  await assert.rejects(client.acquireAll(["a", misspelled]), /no option limt/);
  await assert.rejects(client.acquireAll([null as never]), { field: "name" });
  await assert.rejects(client.acquireAll([{ name: "a" }], { limit: 4 }), { field: "options" });
  const merged = [
    { name: "b", limit: 2 },
    { name: "b", limit: 4, permits: 3 },
  ];
  await assert.rejects(client.acquireAll(["a", ...merged]), { field: "permits" });
  const options = { limit: 2, perMs: 1000 };
  await assert.rejects(
    client.runOnce("a", options, () => 0),
    /no option limit/,
  );
  await assert.rejects(client.campaign("a", SHARED as object), /no option shared/);
  assert.deepEqual(server.operations, []);
});

test("a shared request keeps its route through retries and its withdrawal", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client();
  server.on("locks/acquire-shared", disconnect, grantShared, hang, grantShared);
  server.on("locks/cancel", () => ({ outcome: "STILL_GRANTED" }));
  const lock = await client.acquire("a", SHARED);
  assert.deepEqual([lock.token, lock.fence, lock.shared, lock.slot], [7, "3@a", true, undefined]);
  const controller = new AbortController();
  const cancelled = client.acquire("a", { limit: 4, permits: 2, signal: controller.signal });
  await server.received("locks/acquire-shared", 3);
  controller.abort();
  await assert.rejects(cancelled, { name: "AbortError" });
  await server.received("locks/release");
  const sent = server.all("locks/acquire-shared").map(({ body }) => [body.limit, body.permits]);
  assert.deepEqual(sent.flat(), [undefined, undefined, undefined, undefined, 4, 2, 4, 2]);
  assert.deepEqual(server.all("locks/acquire"), []);
});

test("a permanent error ends even an endless wait", async (t) => {
  const server = await MockServer.start(t);
  server.on(
    "locks/acquire-shared",
    problem(409, "FAILED_PRECONDITION"),
    problem(404, "NOT_FOUND", { field: "namespace" }),
  );
  const acquire = () => server.client().acquire("a", { limit: 2, waitMs: Infinity });
  await assert.rejects(acquire(), { code: "UNSUPPORTED" });
  await assert.rejects(acquire(), { code: "NOT_FOUND" });
  assert.equal(server.requests.length, 2);
});

test("only a shared request with a wait overtakes a session's release of a shared lock", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire-shared", grantShared);
  server.on("locks/release", hang);
  const session = await server.client().openSession();
  const released = (await session.acquire("a", SHARED)).release();
  const exclusive = session.acquire("a");
  const withoutWait = session.acquire("a", SHARED);
  await session.acquire("a", { ...SHARED, ...WAIT });
  assert.deepEqual(server.all("locks/acquire"), []);
  assert.equal(server.all("locks/acquire-shared").length, 2);
  (await server.received("locks/release")).reply({ released: true });
  await Promise.all([released, exclusive, withoutWait]);
});

test("readers share a generation, and do not overtake a writer", async () => {
  const service = new MemoryService();
  await using client = service.client();
  const readers = [await client.acquire("a", SHARED), await client.acquire("a", SHARED)];
  assert.deepEqual(
    readers.map(({ token, fence }) => `${token} ${fence}`),
    ["1 1@a", "2 1@a"],
  );
  assert.equal(await client.leader("a"), undefined);
  const writer = client.acquire("a", WAIT);
  const late = [1, 2].map(() => client.acquire("a", { ...SHARED, ...WAIT }));
  await assert.rejects(client.acquire("a", SHARED), { code: "HELD" });
  const { queue, holders } = await client.describe("a");
  assert.deepEqual(
    queue.map(({ blocksQueue }) => blocksQueue),
    [true, false, false],
  );
  assert.deepEqual(
    queue.map(({ share }) => share?.permits),
    [undefined, 1, 1],
  );
  assert.deepEqual(
    holders.map(({ generation }) => generation),
    [1, 1],
  );
  await service.lose("a");
  assert.ok(!readers.some((reader) => reader.isHeld()));
  assert.deepEqual([(await writer).fence, (await writer).shared], ["3@a", false]);
  await (await writer).release();
  assert.deepEqual(
    (await Promise.all(late)).map(({ fence }) => fence),
    ["4@a", "4@a"],
  );
});

test("the queue moves when its head gives up", async () => {
  const service = new MemoryService();
  await using client = service.client();
  await client.acquire("a", SHARED);
  const controller = new AbortController();
  const { signal } = controller;
  const cancelled = assert.rejects(client.acquire("a", { ...WAIT, signal }));
  const first = client.acquire("a", { ...SHARED, ...WAIT });
  const timedOut = assert.rejects(client.acquire("a", { waitMs: 60_000 }));
  const second = client.acquire("a", { ...SHARED, ...WAIT });
  await service.advance(0);
  controller.abort();
  assert.equal((await first).token, 2);
  await service.advance(60_000);
  assert.equal((await second).token, 3);
  await Promise.all([cancelled, timedOut]);
});

test("a semaphore keeps every holder's limit, and hands out the lowest free slot", async () => {
  await using client = new MemoryService().client();
  const events = client.watch("G");
  await events.next();
  const first = await client.acquire("G", { limit: 4 });
  const second = await client.acquire("G", { limit: 9 });
  const large = await client.acquire("G", { limit: 9, permits: 2 });
  assert.deepEqual([first.slot, second.slot, large.slot], [0, 1, undefined]);
  assert.deepEqual([second.fence, second.slotFence], ["1@%47", "2@%47/1"]);
  await assert.rejects(client.acquire("G", SHARED), {
    message: /4 of 4 permits in use/,
    sharing: { holders: 3, delayedHolds: 0, permitsInUse: 4, limit: 4 },
  });
  await first.release();
  await assert.rejects(client.acquire("G", { limit: 3 }), { code: "HELD" });
  assert.equal((await client.acquire("G", { limit: 9 })).slotFence, "4@%47/0");
  const { value: change } = await events.next();
  assert.ok(change?.type === "change");
  assert.deepEqual([change.share, change.slot, change.holders], [{ limit: 4, permits: 1 }, 0, 1]);
});

test("a session shares a lock with itself, but cannot change its mode", async () => {
  await using client = new MemoryService().client();
  const session = await client.openSession();
  await Promise.all([session.acquire("a", SHARED), session.acquire("a", SHARED)]);
  await assert.rejects(session.acquire("a", WAIT), { code: "ALREADY_HELD" });
  await session.acquire("b");
  await assert.rejects(session.acquire("b", SHARED), { code: "ALREADY_HELD" });
  await client.acquire("c", SHARED);
  const waiter = assert.rejects(session.acquire("c", WAIT));
  await assert.rejects(session.acquire("c", SHARED), { code: "ALREADY_WAITING" });
  await session.close();
  await waiter;
  assert.equal((await client.describe("a")).sharing, undefined);
});

test("shared calls overlap in a local queue, and take turns with exclusive ones", async () => {
  const service = new MemoryService();
  await using session = await service.client().openSession({ queueLocally: true });
  const held = new Map<number, holdfast.Releasable>();
  const calls = [true, true, false, true, true].map(async (shared, call) => {
    held.set(call, await session.acquire("a", { shared, ...WAIT }));
  });
  for (const group of [[0, 1], [2], [3, 4]]) {
    await service.advance(0);
    assert.deepEqual([...held.keys()], group);
    const locks = [...held.values()];
    held.clear();
    for (const lock of locks) await lock.release();
  }
  await Promise.all(calls);
});

test("several locks have their own modes, and a repeated name its strongest", async () => {
  await using client = new MemoryService().client();
  const { locks } = await client.acquireAll([
    { name: "d", shared: true },
    { name: "c", limit: 3 },
    { name: "%63", limit: 5, permits: 2 },
    { name: "c", shared: true },
    { name: "b", limit: 2 },
    { name: "b", limit: 4, permits: 3 },
    { name: "b" },
    "b",
    { name: "a", limit: 2 },
  ]);
  assert.deepEqual(
    locks.map(({ token }) => token),
    [4, 3, 3, 3, 2, 2, 2, 2, 1],
  );
  assert.deepEqual([locks[0].shared, locks[7].shared, locks[8].slot], [true, false, 0]);
  assert.deepEqual((await client.describe("c")).holder?.share, { limit: 3, permits: 2 });
  assert.equal((await client.acquireAll(["e"], { limit: 2 })).locks[0].slot, 0);
});

test("a reader is warned of its own second request, but not of other readers", async (t) => {
  const { mock } = t.mock.method(process, "emitWarning", () => undefined);
  await using session = await new MemoryService().client().openSession();
  const read = (work: () => unknown) => session.withLock("a", { ...SHARED, ...WAIT }, work);
  let enter!: () => void;
  const entered = new Promise<void>((resolve) => (enter = resolve));
  let leave!: () => void;
  const left = new Promise<void>((resolve) => (leave = resolve));
  const first = read(async () => {
    enter();
    await left;
    assert.equal(mock.callCount(), 0);
    await read(() => 0);
  });
  await entered;
  await read(() => 0);
  leave();
  await first;
  assert.equal(mock.callCount(), 1);
  assert.match(String(mock.calls[0]?.arguments[0]), /queues behind a waiting writer/);
});

/** Records the parameters of each statement, and fails the statements that have a state. */
function createConnection(...states: (string | undefined)[]) {
  const log: string[] = [];
  const query = (_: string, values: string[]) => {
    const code = states.shift();
    log.push(values.join(" "));
    if (code === undefined) return Promise.resolve({ rows: [1] });
    return Promise.reject(Object.assign(new Error(code), { code }));
  };
  return { log, query };
}

test("a read counts only if the guard accepts the fence before and after it", async () => {
  await using client = new MemoryService().client();
  const lock = await client.acquire("a", SHARED);
  const db = createConnection("40001");
  assert.equal(await holdfast.readFenced(db, lock, () => db.log.push("read")), 3);
  assert.deepEqual(db.log, ["a 1@a", "a 1@a", "read", "a 1@a"]);
  const { readFenced, isStaleFence } = holdfast;
  await assert.rejects(
    readFenced(createConnection("LF004"), lock, () => assert.fail()),
    isStaleFence,
  );
  await assert.rejects(
    readFenced(createConnection(undefined, "LF004"), lock, () => 0),
    isStaleFence,
  );
  await assert.rejects(readFenced(db, lock, lock.release), { code: "LOST" });
});

test("the fence helpers can use the fence of a slot", async () => {
  await using client = new MemoryService().client();
  const set = await client.acquireAll(["a", { name: "g", limit: 2 }, "g-"]);
  const db = createConnection();
  await holdfast.applyFence(db, set, { slot: true });
  assert.equal(db.log[0], "1@a\n3@g-\n2@g/0");
  assert.deepEqual(holdfast.slotFenceHeaders(set.locks[1]), { "Holdfast-Fence": "2@g/0" });
  assert.throws(() => holdfast.slotFenceHeaders(set.locks[0]), { field: "slot" });
  await assert.rejects(holdfast.applyFence(db, set.locks[0], { slot: true }), { field: "slot" });
  await holdfast.readFenced(db, set.locks[1], () => 0, { slot: true });
  assert.equal(db.log.at(-1), "g/0 2@g/0");
});
