import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { RefusedError, RunMissedError } from "../src/index.js";
import { MemoryService } from "../src/testing.js";
import { calendarPeriod } from "../src/testing/periods.js";
import {
  disconnect,
  type Handler,
  MockServer,
  problem,
  runProgram,
  skipSeconds,
} from "./support.js";

const HOURLY = { perMs: 3_600_000 };
const due = (key: string) => () => ({ due: { key, remember: "7200s", time_left: "5000s" } });
const away = problem(503, "UNAVAILABLE");
const mustNotRun = () => assert.fail("the job has run");

function after(seconds: number, handler: Handler): Handler {
  return (request) => {
    skipSeconds(seconds);
    return handler(request);
  };
}

async function start(t: TestContext) {
  const server = await MockServer.start(t);
  server.on("locks/check-period", due("first"));
  server.on("locks/check-run", due("first"));
  server.on("locks/record-run", () => ({ recorded: true }));
  return { server, client: server.client({ owner: "ann" }) };
}

test("a run is recorded for the period in which it began, before the release", async (t) => {
  const { server, client } = await start(t);
  server.on("locks/record-run", disconnect, () => ({ recorded: true }));
  // The lock has been broken after the record, which does not undo the run.
  server.on("locks/release", () => ({ released: false, cause: "BROKEN" }));
  const run = await client.runOnce("a", HOURLY, (_, key) => `for ${key}`);
  const expected = { ran: true, key: "first", result: "for first", owner: "ann", token: 7 };
  assert.deepEqual(run, { ...expected, succeededAt: undefined });
  assert.deepEqual(
    server.requests.map(({ operation, body }) => [operation.slice("locks/".length), body.key]),
    [
      ["check-period", undefined],
      ["acquire", undefined],
      ["check-run", "first"],
      ["record-run", "first"],
      ["record-run", "first"],
      ["release", undefined],
    ],
  );
});

test("a refused caller reports a job that has been done meanwhile", async (t) => {
  const { server, client } = await start(t);
  const done = {
    key: "first",
    owner: "bob",
    fencing_token: "3",
    succeeded_at: "2030-01-01T00:00:00Z",
  };
  server.on("locks/check-run", () => ({ done }), due("first"));
  server.on("locks/acquire", () => ({ refused: { code: "HELD" } }));
  const run = () => client.runOnce("a", { ...HOURLY, waitMs: 0 }, mustNotRun);
  const { ran, owner, token, succeededAt } = await run();
  assert.deepEqual(
    [ran, owner, token, succeededAt],
    [false, "bob", 3, new Date(done.succeeded_at)],
  );
  await assert.rejects(run(), { code: "HELD" });
});

test("a success without a record is an error that has the result and the cause", async (t) => {
  const { server, client } = await start(t);
  server.on(
    "locks/record-run",
    () => ({ recorded: false, cause: "BROKEN" }),
    () => ({ recorded: false, refused: { code: "STATE_FULL" } }),
    (request) => {
      skipSeconds(61);
      return problem(503, "UNAVAILABLE")(request);
    },
  );
  for (const cause of ["BROKEN", "STATE_FULL", "as scripted"]) {
    const message = new RegExp(`may run again.*${cause}`);
    await assert.rejects(
      client.runOnce("a", HOURLY, () => 42),
      { code: "NOT_RECORDED", result: 42, message },
    );
  }
});

test("invalid options and an error of the first check fail before the job", async (t) => {
  const { server, client } = await start(t);
  const run = (options: object = HOURLY) => client.runOnce("a", options, mustNotRun);
  const mixed = [{}, { key: "k" }, { ...HOURLY, key: "k" }, { ...HOURLY, rememberMs: 1000 }];
  for (const options of [...mixed, { perMs: 1500 }, { per: 1000 }, { ...HOURLY, ttlMs: -1 }]) {
    await assert.rejects(run(options), { code: "INVALID_ARGUMENT" });
  }
  assert.deepEqual(server.operations, []);
  server.on(
    "locks/check-period",
    problem(409, "FAILED_PRECONDITION"),
    problem(404, "NOT_FOUND", { field: "namespace" }),
  );
  await assert.rejects(run(), { code: "UNSUPPORTED" });
  await assert.rejects(run(), { code: "NOT_FOUND" });
  assert.deepEqual(server.operations, ["locks/check-period", "locks/check-period"]);
});

test("a job that is lost, or has not run yet, is not recorded", async () => {
  const service = new MemoryService();
  const client = service.client();
  const run = (job: () => unknown) => client.runOnce("a", { ...HOURLY, maxHoldMs: 60_000 }, job);
  await assert.rejects(
    run(() => service.lose("a")),
    { code: "LOST", reason: "BROKEN" },
  );
  await assert.rejects(
    run(() => service.advance(60_000)),
    { code: "LOST", reason: "HOLD_LIMIT" },
  );
  await assert.rejects(
    run(function* () {
      yield;
    }),
    { field: "job" },
  );
  assert.equal((await run(() => undefined)).ran, true);
});

test("each attempt says how long ago the call began", async (t) => {
  const { server, client } = await start(t);
  server.on("locks/check-period", after(1000, away), due("first"));
  await client.runOnce("a", { per: "week", timeZone: "Europe/London" }, () => undefined);
  const [early, late] = server.all("locks/check-period").map(({ body }) => body);
  assert.deepEqual([late?.calendar, late?.time_zone], ["WEEK", "Europe/London"]);
  assert.ok(parseFloat(String(early?.elapsed)) < 1000 && parseFloat(String(late?.elapsed)) >= 1000);
});

test("a run is missed after its deadline, unless it is done", async (t) => {
  const { server, client } = await start(t);
  t.mock.method(process, "emitWarning", () => undefined);
  const run = () => client.runOnce("a", HOURLY, mustNotRun);
  server.on(
    "locks/check-period",
    () => ({ missed: { key: "old" } }),
    after(3600, away),
    due("first"),
  );
  await assert.rejects(
    run(),
    (error) =>
      error instanceof RefusedError && error instanceof RunMissedError && error.key === "old",
  );
  await assert.rejects(run(), { code: "RUN_MISSED", key: undefined, message: /as scripted/ });

  // The lock is granted in time, but the check under it returns too late.
  server.on("locks/check-period", () => ({ due: { key: "first", time_left: "100s" } }));
  server.on("locks/check-run", after(101, due("first")));
  await assert.rejects(run(), { code: "RUN_MISSED", key: "first" });
  assert.equal(server.operations.at(-1), "locks/release");

  server.on(
    "locks/acquire",
    after(101, () => ({ refused: { code: "WAIT_TIMEOUT" } })),
  );
  server.on("locks/check-run", away, () => ({ done: { key: "first" } }));
  await assert.rejects(run(), { code: "RUN_MISSED", key: "first" });
  assert.equal((await run()).ran, false);
});

test("a caller queues again if its lock expires during the check under it", async (t) => {
  const { server, client } = await start(t);
  server.on("locks/check-run", after(600, away), due("first"));
  assert.equal((await client.runOnce("a", HOURLY, () => 42)).result, 42);
  assert.equal(server.all("locks/acquire").length, 2);
});

test("a job that returns after it was told to stop is not recorded", async (t) => {
  const { server, client } = await start(t);
  const stop = new AbortController();
  const cancelled = client.runOnce("a", { ...HOURLY, signal: stop.signal }, () =>
    stop.abort("enough"),
  );
  await assert.rejects(cancelled, { code: "NOT_RECORDED", cause: "enough" });
  const closed = client.runOnce("a", HOURLY, () => void client.close());
  await assert.rejects(closed, { code: "LOST", reason: "CLIENT_CLOSED" });
  assert.deepEqual(server.all("locks/record-run"), []);
});

test("an exit during a job causes a warning", async (t) => {
  const { server } = await start(t);
  const statements = `
    const warnings = [];
    process.removeAllListeners("warning").on("warning", ({ message }) => warnings.push(message));
    await client.runOnce("ends", { perMs: 1000000 }, () => undefined);
    await client.runOnce("exits", { perMs: 1000000 }, () => {
      process.on("exit", () => (process.exitCode = /^the job "exits" was not recorded/.test(warnings) ? 0 : 2));
      process.exit(3);
    });`;
  await runProgram(t, server, {}, statements);
});

test("a calendar period in memory follows the changes of the clocks", () => {
  for (const [time, calendar, zone, key, start, hours] of [
    ["2030-03-31T12:00Z", "DAY", "Europe/London", "2030-03-31", "2030-03-31T00:00Z", 47],
    // This day has no midnight.
    ["2018-11-04T12:00Z", "DAY", "America/Sao_Paulo", "2018-11-04", "2018-11-04T03:00Z", 47],
    ["2027-01-03T12:00Z", "WEEK", "UTC", "2026-W53", "2026-12-28T00:00Z", 14 * 24],
    ["2030-11-30T19:00Z", "MONTH", "Asia/Kolkata", "2030-12", "2030-11-30T18:30Z", 62 * 24],
  ] as const) {
    const expected = { key, start: Date.parse(start), nextEnd: Date.parse(start) + hours * 3.6e6 };
    assert.deepEqual(calendarPeriod(Date.parse(time), calendar, zone), expected);
  }
});
