import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { inspect } from "node:util";

import { LostError, RefusedError, type StateEvent } from "../src/index.js";
import {
  aborted,
  disconnect,
  grant,
  type Handler,
  hang,
  MockServer,
  problem,
  skipSeconds,
  temporaryPath,
  until,
} from "./support.js";

const refuse =
  (code: string): Handler =>
  () => ({ refused: { code, holder: { owner: "ann" }, retry_after: "1.5s" } });

const ended = (cause: string) => () => ({ released: false, cause });

test("a lock takes two requests on one connection, and survives destructuring", async (t) => {
  const server = await MockServer.start(t);
  const result = await server.client().withLock("a", ({ token, fence, isHeld, check }) => {
    check();
    return [token, fence, isHeld()];
  });
  assert.deepEqual(result, [7, "7@a", true]);
  assert.deepEqual(server.operations, ["locks/acquire", "locks/release"]);
  assert.equal(server.sockets.size, 1);
});

test("the name and the fence come from the server, and the lease ID stays hidden", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire", (request) => ({
    ...(grant({ fence: "7@digest" })(request) as object),
    name: "Ä",
  }));
  const client = server.client({ token: "secret" });
  const lock = await client.acquire("%c3%84");
  assert.deepEqual([lock.name, lock.fence], ["Ä", "7@digest"]);
  assert.doesNotMatch(inspect([client, lock], { depth: 9, showHidden: true }), /secret/);
});

test("a refusal has its details, and needs no cancellation", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire", refuse("HELD"));
  const client = server.client();
  const error: unknown = await client.acquire("a").catch((thrown: unknown) => thrown);
  assert.ok(error instanceof RefusedError);
  assert.deepEqual([error.code, error.holder?.owner, error.retryAfterMs], ["HELD", "ann", 1500]);
  await client.close();
  assert.deepEqual(server.operations, ["locks/acquire"]);
});

test("invalid options fail before any request", async (t) => {
  const server = await MockServer.start(t);
  const cases: [object, string][] = [
    [{ wait: 10 }, "options"],
    [{ ttlMs: NaN }, "ttlMs"],
    [{ ttlMs: "5s" }, "ttlMs"],
    [{ waitMs: -1 }, "waitMs"],
    [{ signal: new AbortController() }, "signal"],
    [{ ttlMs: 1000, stopTimeMs: 950 }, "stopTimeMs"],
    [{ metadata: { a: "x".repeat(70_000) } }, "body"],
  ];
  for (const [options, field] of cases) {
    await assert.rejects(server.client().acquire("a", options), { field });
  }
  assert.deepEqual(server.operations, []);
});

test("a stop time that is too long for the namespace's TTL releases the lock", async (t) => {
  const server = await MockServer.start(t);
  await assert.rejects(server.client().acquire("a", { stopTimeMs: 6e5 }), { field: "stopTimeMs" });
  await server.received("locks/release");
});

test("all attempts are the same request, and the watermark follows", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire", disconnect, problem(503, "UNAVAILABLE"), grant());
  const client = server.client();
  await client.acquire("a");
  await client.acquire("b");
  const [first, second, third, other] = server.all("locks/acquire").map(({ body }) => body);
  assert.deepEqual([second, third], [first, first]);
  assert.notEqual(other?.request_id, first?.request_id);
  assert.match(JSON.stringify(other?.client), /"sequence":"2","answered_below":"2"/);
});

test("a provisional or late grant reaches the caller only after a renewal", async (t) => {
  for (const fields of [{ provisional: true }, { remaining: "1s" }]) {
    const server = await MockServer.start(t);
    server.on("locks/acquire", grant(fields));
    const client = server.client();
    assert.ok((await client.acquire("a")).isHeld());
    assert.deepEqual(server.operations, ["locks/acquire", "locks/renew"]);

    server.on("locks/renew", () => ({ not_renewed: { cause: "UNCONFIRMED" } }));
    await assert.rejects(client.acquire("b"), { code: "ENDED", reason: "UNCONFIRMED" });
    await server.received("locks/release");
  }
});

test("a cancelled acquire that was granted is released in the background", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire", hang, grant());
  server.on("locks/cancel", hang);
  const controller = new AbortController();
  const pending = server.client().acquire("a", { signal: controller.signal });
  const first = await server.received("locks/acquire");
  controller.abort(new Error("enough"));
  await assert.rejects(pending, /enough/);
  (await server.received("locks/cancel")).reply({ outcome: "STILL_GRANTED" });
  assert.equal((await server.received("locks/release")).body.lease_id, "secret");
  assert.deepEqual(server.all("locks/acquire")[1]?.body, first.body);
});

test("after a pause, each kind of check reports the loss at once, and only once", async (t) => {
  const server = await MockServer.start(t);
  const states: StateEvent["state"][] = [];
  const client = server.client({ onStateChange: ({ state }) => states.push(state) });
  const acquire = () => client.acquire("a");
  const locks = await Promise.all([acquire(), acquire(), acquire(), acquire()]);
  const set = await client.acquireAll(["b"]);
  skipSeconds(571);
  assert.equal(locks[0].isHeld(), false);
  assert.throws(locks[1].check, { code: "LOST", reason: "EXPIRED" });
  assert.equal(locks[2].signal.aborted, true);
  assert.throws(() => locks[3].signal.throwIfAborted(), LostError);
  assert.equal(set.signal.aborted, true);
  assert.equal(locks[0].remainingMs(), 0);
  assert.equal(await locks[0].release(), false);
  assert.deepEqual(states.slice(5), ["lost", "lost", "lost", "lost", "lost"]);
});

test("a signal that is first read after the loss has aborted, also in a copy of the lock", async (t) => {
  const lock = await (await MockServer.start(t)).client().acquire("a");
  skipSeconds(571);
  assert.throws(lock.check, LostError);
  const copy = { ...lock };
  assert.equal(copy.signal, lock.signal);
  assert.ok(copy.signal.reason instanceof LostError);
});

test("a renewal is repeated whatever the error, and a lost lock outranks the result", async (t) => {
  const server = await MockServer.start(t);
  const broken = () => ({ not_renewed: { cause: "BROKEN" } });
  server.on("locks/renew", problem(403, "PERMISSION_DENIED"), disconnect, broken);
  const failure = new Error("interrupted");
  const work = server.client().withLock("a", async ({ signal }) => {
    skipSeconds(201);
    await aborted(signal);
    assert.deepEqual(server.all("locks/release"), []);
    throw failure;
  });
  await assert.rejects(work, { code: "LOST", reason: "BROKEN", workError: failure });
  await server.received("locks/release");
});

test("a release reports a break that no renewal has seen, but not a later expiry", async (t) => {
  const server = await MockServer.start(t);
  const expiredLater = () => {
    skipSeconds(601);
    return ended("EXPIRED")();
  };
  server.on("locks/release", ended("BROKEN"), expiredLater, problem(403, "PERMISSION_DENIED"));
  const run = () => server.client().withLock("a", () => "done");
  await assert.rejects(run(), { code: "LOST", reason: "BROKEN" });
  assert.equal(await run(), "done");
  assert.equal(await run(), "done");
});

test("a release reports a lock that ended before its promise did", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/renew", () => ({ not_renewed: { cause: "REVOKING", remaining: "399s" } }));
  server.on("locks/release", ended("BROKEN"));
  const states: string[] = [];
  const client = server.client({ onStateChange: ({ state }) => states.push(state) });
  const work = client.withLock("a", async () => {
    skipSeconds(201);
    await until(() => states.includes("revoking"), "the revocation");
  });
  await assert.rejects(work, { code: "LOST", reason: "BROKEN" });
});

test("the caller's signal reaches the work, which keeps its lock until it ends", async (t) => {
  const server = await MockServer.start(t);
  const controller = new AbortController();
  await server.client().withLock("a", { signal: controller.signal }, async (lock) => {
    controller.abort("enough");
    assert.equal(lock.signal.reason, "enough");
    skipSeconds(201);
    await until(() => lock.remainingMs() > 500_000, "the renewal");
  });
  assert.deepEqual(server.operations, ["locks/acquire", "locks/renew", "locks/release"]);
});

test("close signals the loss, and releases a lock only after its work", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client();
  const manual = await client.acquire("manual");
  let closed: Promise<void> | undefined;
  const work = client.withLock("scoped", async ({ signal }) => {
    closed = client.close();
    assert.ok(signal.aborted && manual.signal.aborted);
    await server.received("locks/release");
    assert.equal(server.all("locks/release").length, 1);
  });
  await assert.rejects(work, { reason: "CLIENT_CLOSED", message: /scoped/ });
  await closed;
  const released = server.all("locks/release").map(({ body }) => body.resource);
  assert.deepEqual(released, ["manual", "scoped"]);
  await assert.rejects(client.acquire("a"), { code: "CLIENT_CLOSED" });
});

test("close withdraws a waiter before it returns", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire", hang);
  const client = server.client();
  const failed = assert.rejects(client.acquire("a", { waitMs: 1e12 }), { code: "CLIENT_CLOSED" });
  await server.received("locks/acquire");
  await client.close();
  assert.deepEqual(server.operations, ["locks/acquire", "locks/cancel"]);
  await failed;
});

test("await using releases a lock", async (t) => {
  const server = await MockServer.start(t);
  {
    await using lock = await server.client().acquire("a");
    assert.ok(lock.isHeld());
  }
  assert.deepEqual(server.operations, ["locks/acquire", "locks/release"]);
});

test("several locks are acquired in the order of their escaped forms, and all or none", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client();
  const { locks } = await client.acquireAll(["😀", "%7a", "\uFF5E", "b", "%62"]);
  const requested = server.requests.map(({ body }) => body.resource);
  assert.deepEqual(requested, ["\uFF5E", "😀", "%62", "%7a"]);
  assert.deepEqual([locks[0].name, locks[3].name, locks[4].name], ["😀", "%62", "%62"]);

  server.on("locks/acquire", grant(), refuse("HELD"));
  await assert.rejects(client.acquireAll(["y", "x"]), { code: "HELD" });
  assert.equal(server.all("locks/release")[0]?.body.resource, "x");
});

test("the loss of an earlier lock ends the wait for a later one", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire", grant(), hang);
  const pending = server.client().acquireAll(["a", "b"], { waitMs: 3e6 });
  await server.received("locks/acquire", 2);
  skipSeconds(571);
  await assert.rejects(pending, { code: "LOST" });
  await server.received("locks/cancel");
});

test("a campaign outlasts the namespace's longest wait and temporary refusals", async (t) => {
  const server = await MockServer.start(t);
  const tooLong = problem(400, "INVALID_ARGUMENT", { field: "wait", limit: "0s to 2m" });
  const refusals = [refuse("WAIT_TIMEOUT"), refuse("GRANTS_BLOCKED")];
  server.on("elections/campaign", tooLong, ...refusals, grant(), refuse("FENCING_REQUIRED"));
  const client = server.client();
  const leadership = await client.campaign("e", { value: "v" });
  assert.match(JSON.stringify(server.requests.at(-1)?.body), /"wait":"120.000s".*"value":"v"/);
  await assert.rejects(client.campaign("e"), { code: "FENCING_REQUIRED" });

  server.on("elections/proclaim", () => ({ proclaimed: false, cause: "BROKEN" }));
  await assert.rejects(leadership.proclaim("w"), { code: "LOST", reason: "BROKEN" });
  assert.ok(leadership.signal.aborted);
});

test("lead runs a term after each loss, and ends on an abort or an error", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client();
  const controller = new AbortController();
  let terms = 0;
  await client.lead("e", { signal: controller.signal }, ({ signal }) => {
    if (++terms === 1) skipSeconds(571);
    else controller.abort();
    signal.throwIfAborted();
  });
  assert.deepEqual([terms, server.all("elections/resign").length], [2, 2]);
  const failing = client.lead("e", () => Promise.reject(new Error("bug")));
  await assert.rejects(failing, /bug/);
});

test("an agent's connection gets a linger of 0, and stays open after a cancellation", async (t) => {
  const server = await MockServer.start(t, temporaryPath(t, "agent.sock"));
  server.on("locks/acquire", grant(), hang);
  const client = server.client();
  await client.acquire("a");
  const controller = new AbortController();
  const pending = client.acquire("b", { waitMs: 60_000, signal: controller.signal });
  const waiting = await server.received("locks/acquire", 2);
  controller.abort();
  await assert.rejects(pending, { name: "AbortError" });
  await server.received("locks/cancel");
  await client.describe("a");
  assert.equal(waiting.socket, server.requests[0]?.socket);
  assert.equal(waiting.socket.readableEnded, false);
  assert.equal(waiting.headers["holdfast-linger"], "0");
});

test("1,000 locks on a session share keepalives, connections and one listener", async (t) => {
  const server = await MockServer.start(t);
  const session = await server.client().openSession();
  const { signal } = new AbortController();
  const pending = Array.from({ length: 1000 }, (_, n) => session.acquire(`n${n}`, { signal }));
  assert.equal(getEventListeners(signal, "abort").length, 1);
  const locks = await Promise.all(pending);
  assert.equal(getEventListeners(signal, "abort").length, 0);
  assert.ok(server.sockets.size <= 64);
  skipSeconds(201);
  await until(() => locks.every((lock) => lock.remainingMs() > 500_000), "the keepalive");
  await session.close();
  assert.deepEqual(server.operations.slice(1001), ["sessions/keep-alive", "sessions/close"]);
  assert.ok(locks.every((lock) => !lock.isHeld()));
});

test("a revocation on a session ends only the affected lock", async (t) => {
  const server = await MockServer.start(t);
  server.on("sessions/keep-alive", () => ({ alive: true, remaining: "600s", revocations: "1" }));
  server.on("locks/renew", ({ body }) =>
    body.resource === "a"
      ? { not_renewed: { cause: "REVOKING", remaining: "399s" } }
      : { renewed: { remaining: "600s" } },
  );
  const states: string[] = [];
  const client = server.client({ onStateChange: ({ state }) => states.push(state) });
  const [a, b] = (await (await client.openSession()).acquireAll(["a", "b"])).locks;
  skipSeconds(201);
  await until(() => states.includes("revoking") && b.remainingMs() > 500_000, "both renewals");
  assert.ok(a.isHeld());
  skipSeconds(371);
  assert.throws(a.check, { reason: "BROKEN" });
  assert.ok(b.isHeld());
});

test("a lost session ends its locks and its waiters", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire", grant(), hang);
  server.on("sessions/keep-alive", () => ({ alive: false, cause: "SESSION_EXPIRED" }));
  const session = await server.client().openSession();
  const lock = await session.acquire("a");
  const waiter = session.acquire("b", { waitMs: Infinity });
  await server.received("locks/acquire", 2);
  skipSeconds(201);
  await assert.rejects(waiter, { code: "LOST", reason: "SESSION_EXPIRED" });
  assert.throws(lock.check, { reason: "SESSION_EXPIRED" });
  await assert.rejects(
    session.lead("e", () => assert.fail()),
    { code: "LOST" },
  );
});

test("on a session, a release outlasts the timeout and precedes the next acquire", async (t) => {
  const server = await MockServer.start(t);
  const slow: Handler = (request) => {
    skipSeconds(70);
    return disconnect(request);
  };
  server.on("locks/release", slow, problem(403, "PERMISSION_DENIED"), () => ({ released: true }));
  const session = await server.client({ timeoutMs: 60_000 }).openSession();
  void (await session.acquire("a")).release();
  await server.received("locks/release");
  await session.acquire("a");
  assert.deepEqual(server.operations.slice(-2), ["locks/release", "locks/acquire"]);
  assert.equal(server.all("locks/release").length, 3);
});
