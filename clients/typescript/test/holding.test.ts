// The maximum hold, the local queue of a session, and the warnings.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";

import { Alarm } from "../src/alarm.js";
import { clockMs } from "../src/clock.js";
import { LocalQueue } from "../src/local-queue.js";
import { MemoryService } from "../src/testing.js";
import { grant, MockServer, runProgram, skipSeconds, until } from "./support.js";

test("the maximum hold ends without a timer, and causes no extra renewals", async (t) => {
  const server = await MockServer.start(t);
  const lock = await server.client().acquire("a", { maxHoldMs: 50_000 });
  assert.ok(lock.remainingMs() <= 50_000);
  skipSeconds(50);
  assert.throws(lock.check, { reason: "HOLD_LIMIT" });
  assert.deepEqual(server.operations, ["locks/acquire"]);
});

test("the maximum hold of several locks begins when the caller has all of them", async () => {
  const service = new MemoryService();
  const rival = await service.client().acquire("b");
  const pending = service.client().acquireAll(["a", "b"], { waitMs: 600_000, maxHoldMs: 60_000 });
  await service.advance(100_000);
  await rival.release();
  const set = await pending;
  await service.advance(30_000);
  set.check();
  await service.advance(30_000);
  assert.throws(set.check, { reason: "HOLD_LIMIT" });
  await set.release();
});

test("calls on a session take turns in order, within their own waits", async () => {
  const service = new MemoryService();
  await using session = await service.client().openSession({ queueLocally: true });
  const first = await session.acquire("b");
  const order: string[] = [];
  const calls = ["%62", "b"].map((name) =>
    session.withLock(name, { waitMs: Infinity }, () => order.push(name)),
  );
  const late = assert.rejects(session.acquire("b", { waitMs: 60_000 }), { code: "WAIT_TIMEOUT" });
  await service.advance(86_400_000);
  await late;
  // A lost lock keeps its turn, since its work may still be running.
  await service.lose("b");
  assert.deepEqual(order, []);
  await first.release();
  await Promise.all(calls);
  assert.deepEqual(order, ["%62", "b"]);
});

test("a queued call that another has overtaken waits again", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire", () => ({ refused: { code: "ALREADY_HELD" } }), grant());
  const session = await server.client().openSession({ queueLocally: true });
  assert.ok((await session.acquire("a", { waitMs: 60_000 })).isHeld());
});

test("the local queue forgets a name with its last call", async () => {
  const queue = new LocalQueue(new Alarm(clockMs), clockMs);
  const [waiting, trying] = [queue.enter("a", true), queue.enter("%61", false)];
  assert.equal(await waiting.wait(0, []), false);
  trying.leave();
  assert.equal(await waiting.wait(0, []), true);
  waiting.leave();
  assert.equal(queue.size, 0);
});

function recordWarnings(t: TestContext): () => string[] {
  const { mock } = t.mock.method(process, "emitWarning", () => undefined);
  return () => mock.calls.map(({ arguments: [message] }) => String(message));
}

test("only a wait for the caller's own lock causes a warning", async (t) => {
  const warnings = recordWarnings(t);
  const service = new MemoryService();
  const client = service.client();
  const wait = (name: string, locker = client) =>
    locker.withLock(name, { waitMs: 1 }, () => 0).catch(() => 0);
  const gate = new EventTarget();
  const unrelated = once(gate, "held").then(() => wait("a"));
  let afterwards: Promise<unknown> | undefined;
  await client.withLock("a", async () => {
    gate.dispatchEvent(new Event("held"));
    afterwards = once(gate, "released").then(() => wait("a"));
    await Promise.all([wait("b"), wait("a", new MemoryService().client())]);
    await wait("a", service.client({ namespace: "other" }));
    await assert.rejects(client.acquire("a"), { code: "HELD" });
    // The function starts this task, but does not wait for it.
    void setImmediate().then(() => wait("a"));
    await client.describe("a");
    assert.deepEqual(warnings(), []);
    await client.withLock("b", () => wait("%61", service.client()));
  });
  gate.dispatchEvent(new Event("released"));
  await Promise.all([unrelated, afterwards]);
  assert.equal(warnings().length, 1);
  assert.match(warnings().join(), /"a" is waiting for it again/);
});

test("a wait for oneself is found through many calls, and among several locks", async (t) => {
  const warnings = recordWarnings(t);
  const client = new MemoryService().client();
  const controller = new AbortController();
  const { signal } = controller;
  const descend = async (depth: number): Promise<void> => {
    await setImmediate();
    if (depth > 0) await Promise.all([descend(depth - 1)]);
    else await client.withLocks(["a", "b"], { waitMs: 60_000, signal }, () => undefined);
  };
  const work = client.withLock("b", () => descend(20));
  await until(() => warnings().length > 0, "the warning");
  controller.abort();
  await assert.rejects(work, { name: "AbortError" });
  assert.match(warnings().join(), /"b" is waiting for it again/);
});

test("a lock or session that can no longer be released causes a warning", async (t) => {
  const statements = `
    const dropped = [];
    process.emitWarning = (message) => dropped.push(/dropped the (.*) without/.exec(message)[1]);
    const obtain = async () => {
      await (await client.acquire("released")).release();
      const session = await client.openSession();
      await session.acquire("on-a-session");
      await client.openSession();
      const { signal } = await client.acquire("dropped");
      const { release } = await client.acquire("kept");
      return { session, signal, release };
    };
    globalThis.kept = await obtain();
    while (dropped.length < 2) await client.describe("a").then(() => gc());
    assert.deepEqual(dropped.sort(), ['lock "dropped"', 'session ""']);
    assert.ok(!kept.signal.aborted);`;
  await runProgram(t, await MockServer.start(t), {}, statements);
});

test("a released lock or session is no longer kept for that warning", async (t) => {
  const unregister = t.mock.method(FinalizationRegistry.prototype, "unregister");
  const client = (await MockServer.start(t)).client();
  await (await client.acquire("a")).release();
  await (await client.acquireAll(["a", "b"])).release();
  await (await client.openSession()).close();
  assert.deepEqual(
    unregister.mock.calls.map((call) => call.result),
    [true, true, true],
  );
});
