// Which endpoint a client uses, and how long it pauses after a failure.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";

import { createScope } from "../src/client.js";
import { resolveConfig } from "../src/config.js";
import { Failover, orderEndpoints, parseEndpoints } from "../src/endpoints.js";
import type { ClientOptions } from "../src/index.js";
import { callBackoffMs, retryHereOf, RetryInPlace } from "../src/retries.js";
import {
  DESCRIBED,
  type Handler,
  MockServer,
  problem,
  PROBLEM,
  skipSeconds,
  temporaryPath,
  until,
} from "./support.js";

const described: Handler = () => DESCRIBED;

function advise(status: number, reason: string, value = "1"): Handler {
  const headers = { "holdfast-retry-here": value, "retry-after": "3600" };
  return ({ reply }) => reply({ ...PROBLEM, reason }, status, headers);
}

/** Starts two servers, and a client that begins at the first. */
async function startPair(t: TestContext) {
  const [first, second] = [await MockServer.start(t), await MockServer.start(t)];
  return { first, second, client: first.client({ endpoints: [first.address, second.address] }) };
}

function socketsOf(server: MockServer): number {
  return new Set(server.requests.map(({ socket }) => socket)).size;
}

test("clients begin at different endpoints, unless they ask for the listed order", () => {
  const firstEndpoints = (options: ClientOptions) => {
    const addresses = Array.from({ length: 200 }, () => {
      const { rpc } = createScope({ endpoints: "a:1,b:1,c:1", ...options }, {});
      rpc.transport.close();
      assert.equal(rpc.config.endpoints.map(({ address }) => address).join(), "a:1,b:1,c:1");
      return rpc.failover.current.address;
    });
    return [...new Set(addresses)].sort();
  };
  assert.deepEqual(firstEndpoints({}), ["a:1", "b:1", "c:1"]);
  assert.deepEqual(firstEndpoints({ endpointOrder: "listed" }), ["a:1"]);
});

test("a shuffle can yield every order, but leaves a list with an agent alone", () => {
  const ordersOf = (list: string) => {
    const { endpoints } = parseEndpoints(list);
    const shuffle = () => orderEndpoints(endpoints, "random").map(({ address }) => address);
    return [...new Set(Array.from({ length: 500 }, () => shuffle().join()))];
  };
  assert.equal(ordersOf("a:1,b:1,c:1").length, 6);
  assert.deepEqual(ordersOf("a:1,unix:s,c:1"), ["a:1,unix:s,c:1"]);
});

test("the order comes from the option or the variable, also with a profile", (t) => {
  const profile = dirname(temporaryPath(t, "endpoints"));
  writeFileSync(join(profile, "endpoints"), "a,b");
  writeFileSync(join(profile, "tls"), "off");
  const env = { HOLDFAST_ENDPOINT_ORDER: "listed" };
  assert.equal(resolveConfig({}, { HOLDFAST_ENDPOINT_ORDER: "" }).endpointOrder, "random");
  assert.equal(resolveConfig({ profile }, env).endpointOrder, "listed");
  assert.equal(resolveConfig({ endpointOrder: "random" }, env).endpointOrder, "random");
  const invalid = { code: "INVALID_ARGUMENT", message: /'sorted'.*random or listed/ };
  assert.throws(() => resolveConfig({ endpointOrder: "sorted" as never }, {}), invalid);
  assert.throws(() => resolveConfig({}, { HOLDFAST_ENDPOINT_ORDER: "sorted" }), invalid);
});

test("a client follows the leader only after 16 responses within a second", () => {
  const failover = new Failover(parseEndpoints("a:1,b:1").endpoints);
  for (let now = 0; now < 10_000; now += 67) failover.preferLeader("b:1", now);
  for (let hint = 0; hint < 15; hint++) failover.preferLeader("b:1", 20_000);
  for (let hint = 0; hint < 15; hint++) failover.preferLeader("b:1", 21_000);
  assert.equal(failover.current.address, "a:1");
  failover.preferLeader("b:1", 21_999);
  assert.equal(failover.current.address, "b:1");
  assert.deepEqual([failover.beginReturn(171_000), failover.beginReturn(322_000)], [false, true]);
});

test("returns become rarer while the first endpoint is down, and never leave an agent", () => {
  const triesOf = (list: string) => {
    const failover = new Failover(parseEndpoints(list).endpoints);
    assert.ok(!failover.beginReturn(Infinity));
    failover.recordFailure(failover.current, 0);
    failover.recordFailure(failover.current, 14_000);
    const seconds = Array.from({ length: 3600 }, (_, second) => second);
    return seconds.filter((second) => failover.beginReturn(1000 * second));
  };
  const [first = 0, second = 0, ...later] = triesOf("a:1,b:1,c:1");
  assert.ok(first >= 15 && first <= 30 && second - first >= 2 * first - 2);
  assert.equal((later.at(-1) ?? 0) - (later.at(-2) ?? 0), 300);
  assert.deepEqual(triesOf("a:1,b:1,unix:agent"), []);
});

test("only a successful renewal with time to spare returns to the first endpoint", async (t) => {
  const [first, second] = [await MockServer.start(t), await MockServer.start(t)];
  const endpoints = [first.address, second.address];
  const { rpc } = createScope({ endpoints, endpointOrder: "listed" }, {});
  t.after(() => rpc.transport.close());
  first.on("locks/renew", advise(503, "UNAVAILABLE", "5000"), () => ({ renewed: {} }));
  second.on("locks/renew", () => ({ renewed: {} }));
  rpc.recordFailure(rpc.failover.first);
  const renewAfterAnHour = async (leftMs: number) => {
    skipSeconds(3600);
    const end = rpc.now() + leftMs;
    const options = { renewalTtlMs: 30_000, attemptTimeoutMs: 100_000, deadline: () => end };
    await rpc.call("locks/renew", { resource: "a" }, { ...options, background: true });
    return [first.requests.length, rpc.failover.current.address];
  };
  assert.deepEqual(await renewAfterAnHour(299_000), [0, second.address]);
  assert.deepEqual(await renewAfterAnHour(400_000), [1, second.address]);
  assert.deepEqual(await renewAfterAnHour(400_000), [2, first.address]);
});

test("advice counts only as a plain integer on a transient error, and has a limit", () => {
  const parse = (value: string, reason = "UNAVAILABLE") =>
    retryHereOf({ reason }, { "holdfast-retry-here": value });
  assert.deepEqual([parse("0"), parse("250"), parse("9".repeat(400))], [0, 250, 5000]);
  for (const value of ["", "-1", "1.5", "1e3", "5s", "1, 2"]) assert.equal(parse(value), undefined);
  assert.equal(parse("250", "INTERNAL"), undefined);
});

test("an advised pause is once to twice the advice, or the growing backoff", (t) => {
  const random = t.mock.method(Math, "random", () => 0);
  const inPlace = new RetryInPlace((failures) => 60 * failures);
  const fail = () => inPlace.recordFailure({ sentAt: 0, failedAt: 0, retryHereMs: 100 }, Infinity);
  assert.deepEqual([fail(), fail()], [100, 120]);
  random.mock.mockImplementation(() => 1);
  assert.deepEqual([fail(), fail()], [200, 240]);
});

test("advice is accepted for 5 s or a third of the time left, and again after a long wait", () => {
  for (const [deadline, end] of [
    [4000, 2000],
    [Infinity, 6000],
  ] as const) {
    const inPlace = new RetryInPlace(() => 0);
    const fail = (failedAt: number, sentAt = failedAt) =>
      inPlace.recordFailure({ sentAt, failedAt, retryHereMs: 5000 }, deadline);
    assert.deepEqual([fail(1000), fail(end - 1), fail(end)], [end - 1000, 1, undefined]);
    assert.equal(fail(end + 5000, end), undefined);
    if (deadline === Infinity) assert.equal(fail(end + 10_001, end + 5000), 5000);
  }
});

test("an advised failure keeps the endpoint and the connection, despite Retry-After", async (t) => {
  const { first, second, client } = await startPair(t);
  for (const failure of [
    advise(503, "UNAVAILABLE"),
    advise(504, "UNKNOWN_OUTCOME"),
    advise(429, "OVERLOADED"),
  ]) {
    first.on("locks/describe", failure, described);
    await client.describe("a");
  }
  assert.deepEqual([first.requests.length, socketsOf(first), second.requests.length], [6, 1, 0]);
});

test("a call leaves a node that advises it for too long, with an immediate attempt", async (t) => {
  const { first, second, client } = await startPair(t);
  first.on("locks/describe", (request) => {
    skipSeconds(3);
    return advise(503, "UNAVAILABLE")(request);
  });
  // Any pause would now respect the hour in Retry-After, and so fail the call.
  await client.describe("a");
  assert.ok([2, 3].includes(first.requests.length));
  assert.equal(second.requests.length, 1);
});

test("an advised take is not sent again, and keeps its endpoint and connection", async (t) => {
  const { first, second, client } = await startPair(t);
  const page: Handler = ({ reply }) => reply({}, 502, { "holdfast-retry-here": "1" });
  first.on("allow", advise(503, "UNAVAILABLE"), advise(504, "UNKNOWN_OUTCOME"), page);
  assert.equal((await client.allow("api")).reason, "UNAVAILABLE");
  await assert.rejects(client.allow("api"), { code: "UNKNOWN_OUTCOME" });
  await assert.rejects(client.allow("api"), { code: "UNKNOWN_OUTCOME" });
  assert.deepEqual([first.requests.length, socketsOf(first), second.requests.length], [3, 1, 0]);
  assert.ok((await client.allow("api")).allowed);
  assert.equal(second.requests.length, 1);
});

test("an advised stream reconnects to the same endpoint", async (t) => {
  const { first, second, client } = await startPair(t);
  const started: Handler = ({ response }) => void response.write('data: {"started_at":"1"}\n\n');
  first.on("locks/watch", advise(503, "UNAVAILABLE"), started);
  second.on("locks/watch", started);
  await client.watch("").next();
  assert.deepEqual([first.requests.length, second.requests.length], [2, 0]);
});

test("a failure replaces only the connections to its own endpoint", async (t) => {
  const { first, second, client } = await startPair(t);
  // OVERLOADED moves the client, but leaves its connection in the pool.
  first.on("locks/describe", problem(429, "OVERLOADED"), described);
  second.on("locks/describe", described, problem(503, "UNAVAILABLE"));
  await client.describe("a");
  await client.describe("a");
  assert.deepEqual([first.requests.length, socketsOf(first)], [2, 1]);
  await until(() => second.sockets.size === 0, "the end of the failed connection");
});

test("the backoff of a renewal grows from a hundredth to a twelfth of the TTL", (t) => {
  t.mock.method(Math, "random", () => 1);
  const pauses = (ttlMs: number) => [1, 2, 20].map((failures) => callBackoffMs(failures, ttlMs));
  assert.deepEqual(pauses(12_000), [120, 240, 1000]);
  assert.deepEqual(pauses(100), [5, 10, 20]);
  assert.deepEqual(pauses(600_000), [200, 400, 2000]);
});

test("a renewal pauses by its TTL, and for at most a quarter of the time left", async (t) => {
  const server = await MockServer.start(t);
  t.mock.method(Math, "random", () => 1);
  const timers = t.mock.method(globalThis, "setTimeout").mock;
  const hasPaused = (pauseMs: number) => timers.calls.some((call) => call.arguments[1] === pauseMs);
  server.on("locks/renew", problem(503, "UNAVAILABLE"));
  const lock = await server.client().acquire("a");
  skipSeconds(201);
  await server.received("locks/renew", 4);
  assert.ok(hasPaused(200) && hasPaused(400));
  await lock.release();

  // On a clock that stands still, 99 ms are left at each failure.
  const { rpc } = createScope({ endpoints: server.address }, {});
  t.after(() => rpc.transport.close());
  const now = rpc.now();
  Object.assign(rpc, { now: () => now });
  const refusal = problem(503, "UNAVAILABLE", { retry_after: "3600s" });
  server.on("locks/renew", refusal, () => ({ renewed: {} }));
  const options = { persistent: true, renewalTtlMs: 600_000, deadline: () => now + 99 };
  await rpc.call("locks/renew", { resource: "a" }, options);
  assert.ok(hasPaused(25));
});
