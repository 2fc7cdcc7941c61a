// The conformance suite compares the in-memory service with a server. These tests cover the rest.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";

import { Client } from "../src/index.js";
import { MemoryService } from "../src/testing.js";

const DAY_MS = 86_400_000;

test("one advance takes a lock through a maximum hold to a holder that keeps it", async () => {
  const service = new MemoryService();
  await using client = service.client();
  assert.ok(client instanceof Client);
  const hung = await client.acquire("a", { maxHoldMs: 60_000 });
  const impatient = assert.rejects(client.acquire("a", { waitMs: 50_000 }), {
    code: "WAIT_TIMEOUT",
  });
  const next = client.acquire("a", { waitMs: 120_000 });
  const endless = assert.rejects(client.campaign("a"), { code: "CLIENT_CLOSED" });
  await service.advance(30 * DAY_MS);
  await impatient;
  assert.throws(hung.check, { reason: "HOLD_LIMIT" });
  assert.equal((await client.describe("a")).holder?.token, (await next).token);
  assert.ok((await next).isHeld());
  await client.close();
  await endless;
});

test("a holder hears of its loss before the next one starts", async () => {
  const service = new MemoryService();
  const lock = await service.client({ namespace: "jobs" }).acquire("A");
  const next = service.client({ namespace: "jobs" }).withLock("A", { waitMs: 60_000 }, lock.isHeld);
  await service.lose("%41");
  assert.throws(lock.check, { reason: "BROKEN" });
  assert.equal(await next, false);
  await assert.rejects(service.lose("A"), { code: "NOT_FOUND" });
});

test("a wait that ends in an outage fails as unavailable, and a stream catches up after it", async () => {
  const service = new MemoryService();
  await using client = service.client();
  await client.acquire("a");
  const events = client.watch("a", { afterIndex: (await client.describe("a")).index });
  await events.next();
  const waiter = assert.rejects(client.acquire("a", { waitMs: 600_000 }), { code: "UNAVAILABLE" });
  await service.advance(0);
  service.setAvailable(false);
  await service.advance(DAY_MS);
  await waiter;
  service.setAvailable(true);
  for (const kind of ["WAITING", "ENDED", "WAITER_LEFT"]) {
    const { value } = await events.next();
    assert.equal(value?.type === "change" && value.kind, kind);
  }
});

test("names have the spellings and limits of the server", async () => {
  await using client = new MemoryService().client();
  const digest = createHash("sha256").update("長".repeat(100)).digest("hex");
  for (const [given, name, inFence] of [
    ["User:%61%25%ff%0a", "User:a%25%ff%0a", "%55ser:a%25%ff%0a"],
    ["Ж".repeat(50) + " ", "Ж".repeat(50) + " ", "Ж".repeat(50) + "%20"],
    ["長".repeat(100), "長".repeat(100), `sha256:${digest}`],
  ] as const) {
    const lock = await client.acquire(given);
    assert.deepEqual([lock.name, lock.fence], [name, `${lock.token}@${inFence}`]);
  }
  for (const name of ["", "a\n", "a".repeat(1025)]) {
    await assert.rejects(client.acquire(name), { field: "resource" });
  }
  await assert.rejects(client.acquire("a", { ttlMs: 500 }), {
    message: "ttl is out of range (ttl accepts 1s to 10m)",
  });
});

test("a bucket refills, and says when", async () => {
  const service = new MemoryService();
  const client = service.client();
  await assert.rejects(client.allow("api"), { code: "NOT_FOUND" });
  assert.throws(() => service.setPool("api", { rate: 0, perMs: 1, burst: 1 }), { field: "rate" });
  service.setPool("api", { rate: 1, perMs: DAY_MS, burst: 3 });
  assert.equal((await client.allow("api", { key: "ann", cost: 2 })).remaining, 1);
  const { reason, retryAfterMs = 0 } = await client.allow("api", { key: "ann", cost: 2 });
  assert.deepEqual([reason, Math.round(retryAfterMs / DAY_MS)], ["EMPTY", 1]);
  await service.advance(retryAfterMs);
  assert.ok((await client.allow("api", { key: "ann", cost: 2 })).allowed);
  assert.equal((await client.allow("api", { key: "ann", action: "refund" })).remaining, 1);
  await assert.rejects(client.allow("api"), { code: "INVALID_ARGUMENT", field: "key" });
  await assert.rejects(client.allow("api", { key: "ann", cost: 4 }), { field: "cost" });
});

test("the service works while a test has replaced the timers", async (t) => {
  t.mock.timers.enable();
  const service = new MemoryService();
  const work = service.client().withLock("a", { maxHoldMs: 60_000 }, () => service.advance(60_000));
  await assert.rejects(work, { reason: "HOLD_LIMIT" });
});
