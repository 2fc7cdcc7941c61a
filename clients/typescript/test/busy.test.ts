// A process that is busy, but not hung, keeps its locks (rule C23).
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { createServer } from "node:net";
import { test, type TestContext } from "node:test";

import {
  grant,
  hang,
  MockServer,
  runProgram,
  skipSeconds,
  temporaryPath,
  until,
} from "./support.js";

/**
 * Returns a program's function `step`, which yields for one turn of the event loop and then blocks
 * it. The time counts only while the server in this process runs, however busy the machine is.
 */
function defineStep(t: TestContext): string {
  const ticker = setInterval(() => appendFileSync(path, "."), 10);
  t.after(() => clearInterval(ticker));
  const path = temporaryPath(t, "ticks");
  return `
    const elapsedMs = () => 10 * (fs.statSync("${path}", { throwIfNoEntry: false })?.size ?? 0);
    const step = async (ms) => {
      await require("node:timers/promises").setImmediate();
      const end = elapsedMs() + ms;
      while (elapsedMs() < end) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    };`;
}

test("steps that outlast an attempt fail no request, even on a new connection", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/watch", ({ response }) => void response.write('data: {"started_at":"1"}\n\n'));
  const statements = `${defineStep(t)}
    const results = [];
    const watched = new Client({
      endpoints: "${server.address}",
      timeoutMs: 60_000,
      attemptTimeoutMs: 100,
      onAttempt: ({ result }) => results.push(result),
    });
    let done = false;
    const calls = [watched.describe("a"), watched.acquire("a", { waitMs: 1e5 }), watched.watch("a").next()];
    Promise.all(calls).then(() => (done = true));
    while (!done) await step(250);
    assert.deepEqual(results, ["OK", "OK"]);
    await watched.close();`;
  await runProgram(t, server, {}, statements);
});

test("steps do not keep a client from the only address of its host that works", async (t) => {
  const server = await MockServer.start(t);
  const port = Number(server.address.split(":")[1]);
  const closed = createServer().listen(port, "127.0.0.2");
  await once(closed, "listening");
  closed.close();
  const statements = `${defineStep(t)}
    const addresses = ["127.0.0.1", "127.0.0.2"].map((address) => ({ address, family: 4 }));
    // Like a real lookup, this ends in the poll phase, just before the next step.
    require("node:dns").lookup = (host, options, done) => fs.stat(".", () => done(null, addresses));
    let done = false;
    client.describe("a").then(() => (done = true));
    while (!done) await step(300);`;
  await runProgram(t, server, { endpoints: `mock:${port}`, timeoutMs: 60_000 }, statements);
});

for (const kind of ["an address", "a host name", "a socket"]) {
  test(`at the descriptor limit, waiters for ${kind} leave room for other requests`, async (t) => {
    const server = await MockServer.start(
      t,
      kind === "a socket" ? temporaryPath(t, "s") : undefined,
    );
    const host = kind === "a host name" ? "localhost" : "127.0.0.1";
    let isBusy = true;
    server.on("locks/acquire", (request) =>
      (isBusy && request.body.resource === "busy" ? hang : grant())(request),
    );
    server.on(
      "locks/renew",
      ({ socket }) => void socket.destroy(),
      () => ({ renewed: { remaining: "600s" } }),
    );
    const statements = `
      const { skipSeconds, until } = require(${JSON.stringify(require.resolve("./support.js"))});
      let shortages = 0;
      const endpoints = "${server.address.replace("127.0.0.1", host)}";
      const onAttempt = ({ error }) => (shortages += /EMFILE/.test(error));
      const other = new Client({ endpoints, timeoutMs: 600_000, attemptTimeoutMs: 30_000, onAttempt });
      const lock = await other.acquire("held");
      const waiters = Array.from({ length: 80 }, () => other.withLock("busy", { waitMs: 3e6 }, () => {}));
      await until(() => shortages > 160, "the limit");
      skipSeconds(201);
      await until(() => lock.remainingMs() > 500_000, "the renewal");
      await other.withLock("free", { waitMs: 3e6 }, () => {});
      await client.describe("a");
      await Promise.all(waiters);`;
    const exited = runProgram(t, server, { timeoutMs: 60_000 }, statements, { descriptors: 80 });
    await Promise.race([exited, server.received("locks/describe")]);
    isBusy = false;
    for (const request of server.all("locks/acquire")) {
      if (!request.response.writableEnded) request.reply(grant()(request) as object);
    }
    await exited;
    await until(() => server.all("locks/release").length === 81, "all releases");
  });
}

test("a long pause brings the next renewal forward", async (t) => {
  const server = await MockServer.start(t);
  const lock = await server.client().acquire("a");
  skipSeconds(100);
  await server.received("locks/renew");
  assert.ok(lock.isHeld());
});
