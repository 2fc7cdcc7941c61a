import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";

import { resolveConfig } from "../src/config.js";
import { describeFailure, parseEndpoints } from "../src/endpoints.js";
import * as holdfast from "../src/index.js";
import { Semaphore } from "../src/waiting.js";
import {
  DESCRIBED,
  disconnect,
  grant,
  type Handler,
  hang,
  MockServer,
  problem,
  PROBLEM,
  skipSeconds,
  temporaryPath,
  until,
} from "./support.js";

/** Responds as `handler` does, after the client's timeout has passed. */
function tooLate(handler: Handler): Handler {
  return (request) => {
    skipSeconds(61);
    return handler(request);
  };
}

test("options override the environment, in which an empty variable is unset", () => {
  const env = {
    HOLDFAST_ENDPOINTS: "http://a",
    HOLDFAST_NAMESPACE: "",
    HOLDFAST_TOKEN_FILE: "missing",
  };
  const config = resolveConfig({ token: "t" }, env);
  assert.deepEqual([config.endpoints[0]?.address, config.namespace], ["a:7420", "default"]);
  assert.equal(config.certificates, undefined);
  assert.ok(resolveConfig({ endpoints: ["https://b"] }, {}).certificates);
  assert.throws(() => resolveConfig({}, env), /cannot read missing/);
  assert.throws(() => resolveConfig({}, { HOLDFAST_CERT: "c" }), /needs its key/);
  assert.throws(() => resolveConfig({}, { HOLDFAST_CA: __filename + "x" }), /cannot read/);
  assert.throws(() => resolveConfig({ endpoints: "https://a", tls: false }, {}), { field: "tls" });
  assert.throws(() => resolveConfig({ token: "secret\n" }, {}), { message: /^(?!.*secret)/ });
});

test("errors name the mistake, and do not repeat a password", async (t) => {
  const server = await MockServer.start(t);
  const failures: string[] = [];
  const controller = new AbortController();
  const client = server.client({
    tls: true,
    onAttempt: ({ error }) => controller.abort(failures.push(String(error))),
  });
  await assert.rejects(client.describe("a", { signal: controller.signal }));
  assert.match(failures[0] ?? "", /does not use TLS/);
  assert.throws(() => resolveConfig({ timeoutMs: "5000" as never }, {}), /timeoutMs is '5000'/);
  const endpoints = "https://ann:secret@a";
  assert.throws(() => resolveConfig({ endpoints }, {}), { message: /^(?!.*secret).*password/ });
});

test("a signal of null is no signal, as for fetch", async (t) => {
  const server = await MockServer.start(t);
  assert.ok((await server.client().allow("api", { signal: null as never })).allowed);
});

test("a token file is parsed as by the command line, and read again after a denial", async (t) => {
  const server = await MockServer.start(t);
  const tokenFile = temporaryPath(t, "token");
  writeFileSync(
    tokenFile,
    "\uFEFF# comment\r\n\r\n####\r\n \t#gone\r\n ol#d\t # ops\r\nsecond\r\n",
  );
  server.on("locks/describe", (request) => {
    writeFileSync(tokenFile, "new");
    return problem(401, "UNAUTHENTICATED")(request);
  });
  await assert.rejects(server.client({ tokenFile }).describe("a"), holdfast.UnauthenticatedError);
  const sent = server.requests.map(({ headers }) => headers.authorization);
  assert.deepEqual(sent, ["Bearer ol#d", "Bearer new"]);
});

test("a token function that fails or hangs fails the request", async (t) => {
  const server = await MockServer.start(t);
  const failing = server.client({ token: () => Promise.reject(new Error("no vault")) });
  await assert.rejects(failing.describe("a"), { code: "UNAUTHENTICATED" });
  const hanging = server.client({ token: () => new Promise(() => undefined), timeoutMs: 20 });
  await assert.rejects(hanging.describe("a"), { code: "UNAVAILABLE" });
});

test("each problem has its class", async (t) => {
  const server = await MockServer.start(t);
  const cases = [
    [400, "INVALID_ARGUMENT", holdfast.InvalidArgumentError],
    [403, "PERMISSION_DENIED", holdfast.PermissionDeniedError],
    [404, "NOT_FOUND", holdfast.NotFoundError],
    [409, "FAILED_PRECONDITION", holdfast.UnsupportedError],
    [418, "OF_A_NEWER_SERVER", holdfast.HoldfastError],
    [429, "OVERLOADED", holdfast.UnavailableError],
    [500, "INTERNAL", holdfast.UnknownOutcomeError],
  ] as const;
  for (const [status, reason, { name }] of cases) {
    server.on("locks/acquire", tooLate(problem(status, reason)));
    await assert.rejects(server.client().acquire("a"), { name });
  }
});

test("a write is unavailable only if no attempt can have arrived", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client();
  server.on("locks/acquire", disconnect, tooLate(problem(503, "UNAVAILABLE")));
  await assert.rejects(client.acquire("a"), { code: "UNKNOWN_OUTCOME" });
  await server.received("locks/cancel");
  await assert.rejects(client.acquire("a"), { code: "UNAVAILABLE" });
  server.on("locks/describe", tooLate(disconnect));
  await assert.rejects(client.describe("a"), { code: "UNAVAILABLE" });
});

test("a redirect is not followed, and failing hooks do no harm", async (t) => {
  const [first, second] = [await MockServer.start(t), await MockServer.start(t)];
  first.on("locks/acquire", ({ reply }) => reply({}, 307, { location: "/elsewhere" }));
  const attempts: string[][] = [];
  const client = second.client({
    endpoints: [first.address, second.address],
    onAttempt: ({ endpoint, result }) => {
      attempts.push([endpoint, result]);
      throw new Error("from a hook");
    },
    onStateChange: () => Promise.reject(new Error("from a hook")),
  });
  await client.withLock("a", () => undefined);
  assert.deepEqual(first.operations, ["locks/acquire"]);
  assert.deepEqual(attempts, [
    [first.address, "UNAVAILABLE"],
    [second.address, "OK"],
    [second.address, "OK"],
  ]);
});

test("a busy client moves to the leader, and remembers the home region", async (t) => {
  const [standby, leader] = [await MockServer.start(t), await MockServer.start(t)];
  const headers = { "holdfast-leader": leader.address, "holdfast-home": "shop@eu" };
  standby.on("locks/describe", ({ reply }) => reply(DESCRIBED, 200, headers));
  const client = standby.client({ endpoints: [standby.address, leader.address] });
  await client.describe("a");
  await client.describe("a");
  assert.deepEqual([standby.requests.length, leader.requests.length], [2, 0]);
  while (leader.requests.length === 0 && standby.requests.length < 1000) await client.describe("a");
  assert.ok(standby.requests.length >= 16);
  assert.equal(leader.requests.length, 1);
  assert.equal(client.home, "shop@eu");
});

test("a waiter leaves a frozen server long before its wait ends", async (t) => {
  const [frozen, healthy] = [await MockServer.start(t), await MockServer.start(t)];
  frozen.on("locks/acquire", hang);
  healthy.on("healthz", () => ({}));
  healthy.on("locks/acquire", () => ({ refused: { code: "QUEUE_FULL" } }));
  const endpoints = [frozen.address, healthy.address];
  const client = healthy.client({ endpoints, attemptTimeoutMs: 100 });
  await assert.rejects(client.acquire("a", { waitMs: 3e6 }), { code: "QUEUE_FULL" });
});

test("a rate limit refusal is a result", async (t) => {
  const server = await MockServer.start(t);
  const body = { ...PROBLEM, reason: "EMPTY", retry_after: "2.5s", remaining: 3 };
  server.on("allow", ({ reply }) => reply(body, 429));
  const decision = await server.client().allow("api", { key: "ann", cost: 4 });
  const { allowed, reason, retryAfterMs, remaining } = decision;
  assert.deepEqual([allowed, reason, retryAfterMs, remaining], [false, "EMPTY", 2500, 3]);
  assert.deepEqual(server.requests[0]?.body, { pool: "api", key: "ann", cost: 4 });
});

test("a take fails over only if it was not written", async (t) => {
  const first = await MockServer.start(t, temporaryPath(t, "first.sock"));
  const second = await MockServer.start(t);
  const client = second.client({ endpoints: [first.address, second.address] });
  await client.allow("api");
  first.stop();
  assert.ok((await client.allow("api")).allowed);
  second.on("allow", disconnect);
  await assert.rejects(client.allow("api"), { code: "UNKNOWN_OUTCOME" });
  assert.deepEqual([first.requests.length, second.requests.length], [1, 2]);
});

test("a take that a proxy has failed is not sent to another endpoint", async (t) => {
  const [first, second] = [await MockServer.start(t), await MockServer.start(t)];
  first.on("allow", ({ reply }) => reply({}, 408));
  const client = second.client({ endpoints: [first.address, second.address] });
  await assert.rejects(client.allow("api"), /408/);
  assert.deepEqual(second.operations, []);
});

test("a take does not go to a pooled connection that the server has closed", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client();
  for (let round = 0; round < 20; round++) {
    assert.ok((await client.allow("api")).allowed);
    for (const socket of server.sockets) socket.destroy();
  }
  assert.equal(server.requests.length, 20);
});

test("only a namespace other than the default is sent with a rate limit request", async (t) => {
  const server = await MockServer.start(t);
  server.on("allow", () => ({ allowed: true }));
  await server.client({ namespace: "jobs" }).allow("api");
  await server.client().allow("api");
  const sent = server.requests.map(({ body }) => body.namespace);
  assert.deepEqual(sent, ["jobs", undefined]);
});

test("an agent's rejection of another namespace reaches the caller", async (t) => {
  const server = await MockServer.start(t);
  server.on("allow", problem(400, "INVALID_ARGUMENT", { field: "namespace" }));
  await assert.rejects(server.client({ namespace: "jobs" }).allow("api"), { field: "namespace" });
  assert.equal(server.requests.length, 1);
});

test("a semaphore loses no place when a waiter gives up", async () => {
  const semaphore = new Semaphore(1);
  const controller = new AbortController();
  assert.ok(await semaphore.enter(0, {}));
  assert.equal(await semaphore.enter(0, {}), false);
  const cancelled = semaphore.enter(Infinity, { signals: [controller.signal] });
  const next = semaphore.enter(Infinity, {});
  controller.abort();
  semaphore.leave();
  await assert.rejects(cancelled, { name: "AbortError" });
  assert.ok(await next);
});

test("the fence helpers encode the fence, and refuse a lock that is not held", async (t) => {
  const lock = await (await MockServer.start(t)).client().acquire("a b%25é😀");
  const encoded = "7@a b%25%C3%A9%F0%9F%98%80";
  assert.deepEqual(holdfast.fenceHeaders(lock), { "Holdfast-Fence": encoded });
  const autocommit = { query: () => Promise.resolve({ rows: [] }) };
  await assert.rejects(holdfast.applyFence(autocommit, lock), /no transaction is open/);
  await lock.release();
  assert.throws(() => holdfast.fenceHeaders(lock), { code: "LOST", reason: "RELEASED" });
  await assert.rejects(holdfast.applyFence(autocommit, lock), { code: "LOST" });
  assert.ok(holdfast.isStaleFence(new Error("wrapped", { cause: { code: "LF004" } })));
  assert.ok(!holdfast.isStaleFence({ code: "LF001" }) && !holdfast.isStaleFence(null));
});

test("a failure retires the idle and the busy connections", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client();
  const page: Handler = ({ response }) => void response.writeHead(502).end("<html>");
  for (const failure of [problem(503, "UNAVAILABLE"), page]) {
    server.requests.length = 0;
    server.on("locks/describe", hang, hang, hang, failure, () => DESCRIBED);
    const calls = [];
    for (const nth of [1, 2, 3]) {
      calls.push(client.describe("a"));
      await server.received("locks/describe", nth);
    }
    const old = server.requests.map((request) => request.socket);
    for (const idle of server.requests.slice(1)) idle.reply(DESCRIBED);
    await Promise.all(calls.slice(1));
    await client.describe("a");
    assert.ok(!old.includes((await server.received("locks/describe", 5)).socket));
    server.requests[0]?.reply(DESCRIBED);
    await calls[0];
    await until(() => old.every((socket) => socket.destroyed), "the end of the old connections");
  }
});

test("a waiter with one endpoint is sent again before its connection is closed", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/acquire", hang);
  const waiter = server.client().acquire("a", { waitMs: 600_000 });
  const first = await server.received("locks/acquire");
  const second = await server.received("locks/acquire", 2);
  assert.deepEqual(second.body, first.body);
  assert.ok(second.socket !== first.socket && !first.socket.destroyed);
  second.reply(grant()(second) as object);
  await (await waiter).release();
  await until(() => first.socket.destroyed, "the end of the first connection");
});

test("a waiter that lost its place queues again, unless it was cancelled", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client();
  const refusal = (code: string, cause?: string) => () => ({ refused: { code, cause } });
  server.on(
    "locks/acquire",
    refusal("SUPERSEDED"),
    refusal("ACQUIRE_CANCELLED"),
    refusal("ACQUIRE_CANCELLED", "DETACHED_TOO_LONG"),
    refusal("ENDED", "UNCONFIRMED"),
    refusal("SESSION_ENDED"),
    grant(),
    refusal("ACQUIRE_CANCELLED", "CANCELLED"),
  );
  await (await client.acquire("a", { waitMs: 600_000 })).release();
  const bodies = server.all("locks/acquire").map((request) => request.body);
  assert.equal(new Set(bodies.map((body) => body.request_id)).size, 5);
  assert.ok(parseFloat(String(bodies[5]?.wait)) < 600);
  for (const waitMs of [600_000, Infinity]) {
    await assert.rejects(client.acquire("a", { waitMs }), { code: "CANCELLED" });
  }
});

test("a response to another request is not used, and neither is its connection", async (t) => {
  for (const socketPath of [undefined, temporaryPath(t, "agent.sock")]) {
    const server = await MockServer.start(t, socketPath);
    const altered =
      (token: string, fields: object): Handler =>
      (request) => ({
        ...(grant({ fencing_token: token })(request) as object),
        ...fields,
      });
    const own = altered("3", { resource: "%41", request_id: "" });
    server.on(
      "elections/campaign",
      altered("1", { request_id: "other" }),
      altered("2", { resource: "a" }),
      own,
    );
    assert.equal((await server.client().campaign("A")).token, 3);
    const sockets = new Set(server.requests.map(({ socket }) => socket));
    assert.equal(sockets.size, 3);
    const open = socketPath === undefined ? 1 : 3;
    await until(() => server.sockets.size === open, `${open} open connections`);
  }
});

test("a connection error says which port was tried, and whether it was given", async (t) => {
  const server = await MockServer.start(t);
  server.on("allow", disconnect);
  await assert.rejects(server.client().allow("api"), {
    message: new RegExp(`${server.address}: [^(]*$`),
  });
  const [endpoint] = parseEndpoints("https://[::1]").endpoints;
  assert.ok(endpoint);
  const refused = describeFailure(endpoint, "refused", false);
  assert.match(refused, /^\[::1]:7420: refused .*no port.*\[::1]:443/);
  assert.equal(describeFailure(endpoint, "reset", true), "[::1]:7420: reset");
});

test("a transaction gets several fences, which are checked in the order of their locks", async (t) => {
  const client = (await MockServer.start(t)).client();
  const [set, single] = [await client.acquireAll(["c", "a"]), await client.acquire("é")];
  const values: string[] = [];
  const connection = {
    query: (_: string, given: string[]) => Promise.resolve({ rows: [values.push(...given)] }),
  };
  await holdfast.applyFence(connection, [set, single, single], { beforeRead: true });
  assert.deepEqual(values.slice(1), ["7@é\n7@a\n7@c", "é", "a", "c"]);
  await assert.rejects(holdfast.applyFence(connection, []), { field: "locks" });
  assert.throws(() => holdfast.fenceHeaders(set as never), { field: "fence" });
  await set.release();
  await assert.rejects(holdfast.applyFence(connection, set), { code: "LOST" });
});
