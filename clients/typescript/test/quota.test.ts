// The conformance suite covers whole decisions and turns. These tests cover the requests, agents
// and probes.
import assert from "node:assert/strict";
import { test } from "node:test";

import type { AllowOptions, Client } from "../src/index.js";
import { MemoryService } from "../src/testing.js";
import {
  disconnect,
  type Handler,
  hang,
  MockServer,
  problem,
  PROBLEM,
  runProgram,
  skipSeconds,
  until,
} from "./support.js";

const admit: Handler = () => ({ allowed: true });

/** Lets a call fail after its whole timeout. */
async function timeOut(client: Client, server: MockServer): Promise<void> {
  const call = client.allow("api", { key: "secret", hashKey: true, action: "refund", window: 60 });
  const { socket } = await server.received("allow");
  skipSeconds(60);
  socket.destroy();
  await assert.rejects(call, { code: "UNKNOWN_OUTCOME" });
}

test("only the options that are used are sent, and invalid ones send nothing", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client();
  await client.allow("api", { cost: 0.1 + 0.2, hashKey: false, waitMs: 0 });
  await client.allow("api", { cost: 1e-7, window: 60, hashKey: true, waitMs: Infinity });
  await client.allowAll([{ pool: "a", cost: 123456789.123 }, { pool: "b" }]);
  for (const options of [{ waitMs: -1 }, { timeoutMs: 0 }, { onUnavailable: true }, { wait: 1 }]) {
    await assert.rejects(client.allow("api", options as never), { code: "INVALID_ARGUMENT" });
  }
  for (const prices of [[], ["api"], "api", [{ pool: "a", waitMs: 1 }]]) {
    await assert.rejects(client.allowAll(prices as never), { code: "INVALID_ARGUMENT" });
  }
  const sent = server.requests.map(({ body }) => body);
  assert.deepEqual(sent, [
    { pool: "api", cost: 0.3 },
    { pool: "api", cost: 0.001, window: 60, hash_key: true, wait: "86400.000s" },
    { prices: [{ pool: "a", cost: 123456789.123 }, { pool: "b" }] },
  ]);
});

test("the times of a refusal are exact", async (t) => {
  const server = await MockServer.start(t);
  const same = { reason: "EMPTY", used: 4.5, capped: 1.5, window: 60 };
  const body = {
    ...PROBLEM,
    ...same,
    retry_after_ms: 100,
    capacity: 5,
    remaining: 0.5,
    reset_after_ms: 1250,
  };
  server.on("allow", ({ reply }) => reply(body, 429, { "retry-after": "1" }));
  assert.deepEqual(await server.client().allow("api"), {
    ...{ allowed: false, counted: true, waitedMs: 0, results: [], headers: { "Retry-After": "1" } },
    ...{ ...same, retryAfterMs: 100, limit: 5, remaining: 0, resetAfterMs: 1250 },
  });
});

test("a sleep ends when the time is advanced or the client is closed", async (t) => {
  t.mock.timers.enable();
  const service = new MemoryService();
  service.setPool("api", { rate: 1, perMs: 3e6, burst: 1 });
  const client = service.client();
  const take = () => client.allow("api", { key: "ann", waitMs: Infinity });
  await take();
  const [second, third] = [take(), assert.rejects(take(), { code: "CLIENT_CLOSED" })];
  await service.advance(3e6);
  assert.ok((await second).waitedMs > 2.9e6);
  await client.close();
  await third;
});

test("the choice for an outage also overrules an agent, but not an overload", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client();
  const uncounted = () => ({ allowed: true, counted: false, reason: "UNAVAILABLE" });
  const cases: [Handler, AllowOptions["onUnavailable"], unknown[]][] = [
    [problem(503, "NO_LEASE"), "allow", [true, "NO_LEASE", false]],
    [problem(503, "UNAVAILABLE"), undefined, [false, "UNAVAILABLE", false]],
    [uncounted, undefined, [true, "UNAVAILABLE", false]],
    [uncounted, "deny", [false, "UNAVAILABLE", false]],
    [disconnect, "allow", [true, "UNAVAILABLE", false]],
    [problem(429, "OVERLOADED"), "allow", [false, "OVERLOADED", true]],
    [problem(503, "OVERLOADED"), "allow", [false, "OVERLOADED", false]],
  ];
  for (const [handler, onUnavailable, expected] of cases) {
    server.on("allow", handler);
    const { allowed, reason, counted } = await client.allow("api", { onUnavailable });
    assert.deepEqual([allowed, reason, counted], expected);
  }
});

test("unchecked requests are counted, and logged at a limited rate without keys", async (t) => {
  const warnings = t.mock.method(process, "emitWarning", () => undefined).mock;
  const server = await MockServer.start(t);
  const client = server.client();
  const call = (handler: Handler, options: AllowOptions = {}) => {
    server.on("allow", handler);
    return client.allow("api", { key: "secret", ...options });
  };
  const away = problem(500, "INTERNAL", { detail: "secret" });
  const uncounted = () => ({ allowed: true, counted: false, reason: "NO_LEASE" });
  await call(away, { onUnavailable: "deny" });
  await call(uncounted, { onUnavailable: "deny" });
  await assert.rejects(call(away, { action: "charge" }));
  assert.equal(client.uncheckedRequests, 0);
  await call(away, { onUnavailable: "allow" });
  await call(away, { onUnavailable: "deny", action: "charge" });
  await call(away, { onUnavailable: "allow", action: "refund" });
  await call(admit);
  assert.equal(warnings.callCount(), 1);
  skipSeconds(10);
  await call(admit);
  await call(uncounted);
  await client.close();
  assert.equal(client.uncheckedRequests, 4);
  assert.deepEqual(
    warnings.calls.map(({ arguments: [message] }) => message),
    [
      "1 rate limit request was admitted or dropped unchecked (pool api: UNAVAILABLE)",
      "2 rate limit requests were admitted or dropped unchecked (pool api: UNAVAILABLE)",
      "1 rate limit request was admitted or dropped unchecked (pool api: NO_LEASE)",
    ],
  );
});

test("a call outlasts a restart, and only `retry` outlasts a longer outage", async (t) => {
  const server = await MockServer.start(t);
  let failures = 0;
  const client = server.client({ onAttempt: ({ error }) => error && failures++ });
  const failsAtOnce = async (call: () => Promise<unknown>) => {
    failures = 0;
    await call().catch(() => undefined);
    assert.equal(failures, 1);
  };
  const outlasts = async (options: AllowOptions) => {
    failures = 0;
    const call = client.allow("api", options);
    await until(() => failures > 0, "a failure");
    await server.restart();
    assert.ok((await call).allowed);
    server.stop();
  };
  server.stop();
  await failsAtOnce(() => client.allow("api"));
  await outlasts({ onUnavailable: "retry" });
  await outlasts({});
  await failsAtOnce(() => client.allow("api", { onUnavailable: "deny" }));
  skipSeconds(2);
  await failsAtOnce(() => client.allow("api"));
  await assert.rejects(client.allow("api", { onUnavailable: "retry", timeoutMs: 100 }), {
    code: "UNAVAILABLE",
  });
  await outlasts({ onUnavailable: "retry" });
  assert.equal(server.requests.filter(({ body }) => body.cost !== 0).length, 3);
});

test("a request is repeated only if the service says that it has done nothing", async (t) => {
  const agent = {
    type: "https://iana.org/assignments/http-problem-types#temporary-reduced-capacity",
  };
  const cases: [Handler, boolean][] = [
    [problem(503, "UNAVAILABLE"), true],
    [problem(503, "UNAVAILABLE", agent), false],
    [problem(500, "UNKNOWN_OUTCOME"), false],
    [({ reply }) => reply({}, 404), false],
    [disconnect, false],
  ];
  for (const onUnavailable of [undefined, "retry"] as const) {
    for (const [handler, isRepeated] of cases) {
      const server = await MockServer.start(t);
      const client = server.client();
      await client.describe("a");
      server.on("allow", handler, admit);
      const decision = await client.allow("api", { onUnavailable }).catch(() => undefined);
      assert.equal(decision?.allowed === true, isRepeated);
    }
  }
});

test("in memory, only `retry` waits for the service", async () => {
  const service = new MemoryService();
  service.setPool("api", { rate: 1, perMs: 1000, burst: 9 });
  const client = service.client({ timeoutMs: 600_000 });
  await client.allow("api", { key: "ann" });
  service.setAvailable(false);
  await assert.rejects(client.allow("api", { key: "ann" }), { code: "UNAVAILABLE" });
  const retry = (timeoutMs: number) =>
    client.allow("api", { key: "ann", onUnavailable: "retry", timeoutMs });
  const [patient, hurried] = [
    retry(600_000),
    assert.rejects(retry(60_000), { code: "UNAVAILABLE" }),
  ];
  await service.advance(60_000);
  await hurried;
  service.setAvailable(true);
  assert.ok((await patient).allowed);
});

test("one probe replaces all calls until it gets a response", async (t) => {
  const server = await MockServer.start(t);
  server.on("allow", hang, hang, admit);
  const client = server.client();
  await timeOut(client, server);
  const probe = await server.received("allow", 2);
  const expected = { pool: "api", key: "secret", hash_key: true, action: "check", cost: 0 };
  assert.deepEqual(probe.body, expected);
  await assert.rejects(client.allow("api"), { code: "UNAVAILABLE", message: /was not sent/ });
  assert.equal(server.requests.length, 2);
  probe.reply({ allowed: true });
  while (!(await client.allow("api", { onUnavailable: "deny" })).allowed) {
    await client.describe("a");
  }
});

test("one silent endpoint is no outage", async (t) => {
  const [first, second] = [await MockServer.start(t), await MockServer.start(t)];
  first.on("allow", hang);
  second.on("allow", hang, admit);
  const client = second.client({ endpoints: [first.address, second.address] });
  await timeOut(client, first);
  await second.received("allow");
  assert.ok((await client.allow("api")).allowed);
});

test("a short timeout fails no call that waits longer, and its probes let the process exit", async (t) => {
  const server = await MockServer.start(t);
  server.on("allow", (request) => (request.body.key === "patient" ? admit(request) : undefined));
  const statements = `
    const hurried = () => client.allow("api", { timeoutMs: 50, onUnavailable: "deny" });
    assert.ok(!(await hurried()).allowed);
    assert.ok((await client.allow("api", { key: "patient" })).allowed);
    assert.ok(!(await hurried()).allowed);`;
  await runProgram(t, server, { timeoutMs: 600_000, attemptTimeoutMs: 600_000 }, statements);
});
