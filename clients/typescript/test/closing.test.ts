import assert from "node:assert/strict";
import { test } from "node:test";

import {
  DESCRIBED,
  grant,
  hang,
  MockServer,
  problem,
  runProgram,
  temporaryPath,
} from "./support.js";

test("closing a session releases its idle locks, and stops the work under others", async (t) => {
  const server = await MockServer.start(t);
  const events: string[] = [];
  const client = server.client({
    onStateChange: ({ kind, name, state }) => kind === "lock" && events.push(`${name} ${state}`),
  });
  const session = await client.openSession();
  const idle = await session.acquire("idle");
  let closed: Promise<void> | undefined;
  const work = session.withLock("busy", async ({ signal }) => {
    closed = session.close();
    assert.deepEqual([signal.aborted, idle.signal.aborted, idle.isHeld()], [true, false, false]);
    await client.describe("busy");
    assert.deepEqual(server.all("sessions/close"), []);
  });
  await assert.rejects(work, { code: "LOST", reason: "SESSION_CLOSED" });
  await closed;
  assert.throws(idle.check, { reason: "RELEASED" });
  assert.deepEqual(events.slice(2).sort(), ["busy lost", "idle released"]);
  assert.deepEqual(server.operations.slice(3), ["locks/describe", "sessions/close"]);
});

test("closing the client reports the locks on its sessions as lost", async (t) => {
  const client = (await MockServer.start(t)).client();
  const lock = await (await client.openSession()).acquire("a");
  await client.close();
  assert.ok(lock.signal.aborted);
  assert.throws(lock.check, { reason: "CLIENT_CLOSED" });
});

test("a session gives up the cancellation of an acquire with an invalid name", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire", hang, grant());
  server.on("locks/cancel", problem(400, "INVALID_ARGUMENT", { field: "resource" }));
  const session = await server.client({ timeoutMs: 20_000 }).openSession();
  const controller = new AbortController();
  const pending = session.acquire("", { signal: controller.signal });
  await server.received("locks/acquire");
  controller.abort();
  await assert.rejects(pending, { name: "AbortError" });
  await session.acquire(""); // This waits for the end of the cancellation.
  assert.equal(server.all("locks/cancel").length, 1);
});

test("a release without a response does not keep a closed client's process alive", async (t) => {
  for (const socketPath of [undefined, temporaryPath(t, "agent.sock")]) {
    const server = await MockServer.start(t, socketPath);
    server.on("locks/release", hang);
    const statements = `
      await client.acquire("a", { waitMs: 60_000 });
      await client.close();`;
    await runProgram(t, server, { timeoutMs: 50, attemptTimeoutMs: 600_000 }, statements);
  }
});

test("a cancelled acquire is withdrawn before the process exits", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire", hang, grant());
  server.on("locks/cancel", () => ({ outcome: "STILL_GRANTED" }));
  server.on("locks/describe", ({ reply }) => {
    void server.received("locks/acquire").then(() => reply(DESCRIBED));
  });
  const statements = `
    const controller = new AbortController();
    client.acquire("a", { signal: controller.signal }).catch(() => {});
    await client.describe("a");
    controller.abort();`;
  await runProgram(t, server, { attemptTimeoutMs: 30_000 }, statements);
  assert.equal(server.all("locks/release").length, 1);
});
