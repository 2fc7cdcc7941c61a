import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { MemoryService } from "../src/testing.js";
import { disconnect, MockServer, problem, skipSeconds } from "./support.js";

const HOURLY = { perMs: 3_600_000 };
const due = (key: string) => () => ({ due: { key, remember: "7200s" } });
const mustNotRun = () => assert.fail("the job has run");

async function start(t: TestContext) {
  const server = await MockServer.start(t);
  server.on("locks/check-run", due("first"), due("second"));
  server.on("locks/record-run", () => ({ recorded: true }));
  return { server, client: server.client({ owner: "ann" }) };
}

test("a run is recorded for the period in which it began, before the release", async (t) => {
  const { server, client } = await start(t);
  server.on("locks/record-run", disconnect, () => ({ recorded: true }));
  // The lock has been broken after the record, which does not undo the run.
  server.on("locks/release", () => ({ cause: "BROKEN" }));
  const run = await client.runOnce("a", HOURLY, (_, key) => `for ${key}`);
  const expected = { ran: true, key: "second", result: "for second", owner: "ann", token: 7 };
  assert.deepEqual(run, { ...expected, succeededAt: undefined });
  assert.deepEqual(
    server.requests.map(({ operation, body }) => [operation.slice("locks/".length), body.key]),
    [
      ["check-run", undefined],
      ["acquire", undefined],
      ["check-run", "first"],
      ["record-run", "second"],
      ["record-run", "second"],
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
  server.on("locks/check-run", due("first"), () => ({ done }), due("first"));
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
    () => ({ cause: "BROKEN" }),
    () => ({ refused: { code: "STATE_FULL" } }),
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

test("an old service and invalid options fail before the job", async (t) => {
  const { server, client } = await start(t);
  const run = (options: object = HOURLY) => client.runOnce("a", options, mustNotRun);
  const mixed = [{}, { key: "k" }, { ...HOURLY, key: "k" }, { ...HOURLY, rememberMs: 1000 }];
  for (const options of [...mixed, { perMs: 1500 }, { per: 1000 }, { ...HOURLY, ttlMs: -1 }]) {
    await assert.rejects(run(options), { code: "INVALID_ARGUMENT" });
  }
  assert.deepEqual(server.operations, []);
  for (const old of [
    problem(404, "NOT_FOUND", { field: "path" }),
    problem(409, "FAILED_PRECONDITION"),
  ]) {
    server.on("locks/check-run", old);
    await assert.rejects(run(), { code: "UNSUPPORTED", message: /feature level 6.*0\.2\.0/ });
  }
  server.on("locks/check-run", problem(404, "NOT_FOUND", { field: "namespace" }));
  await assert.rejects(run(), { code: "NOT_FOUND" });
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
