import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import type { WatchEvent } from "../src/index.js";
import { EventParser } from "../src/sse.js";
import { LeaderFilter } from "../src/watch.js";
import { type Handler, MockServer, PROBLEM, problem, until } from "./support.js";

function event(type: string, data: object, id?: number): string {
  const idLine = id === undefined ? "" : `id: ${id}\n`;
  return `event: ${type}\ndata: ${JSON.stringify(data)}\n${idLine}\n`;
}

const started = (index: number) => event("started", { started_at: String(index) }, index);

const change = (name: string, id?: number) => event("change", { event: { name } }, id);

function sends(...events: string[]): Handler {
  return ({ response }) => void response.write(events.join(""));
}

function sendsAndEnds(...events: string[]): Handler {
  return ({ response }) => void response.end(events.join(""));
}

async function take(events: AsyncIterable<WatchEvent>, count: number): Promise<string[]> {
  const taken: string[] = [];
  for await (const one of events) {
    if (taken.push(one.type === "change" ? one.name : one.type) === count) break;
  }
  return taken;
}

test("a watch resumes inside a log position without a repetition", async (t) => {
  const server = await MockServer.start(t);
  const gap = event("gap", { gap: { index: "9" } }, 9);
  server.on(
    "locks/watch",
    sendsAndEnds(started(3), change("a", 4), change("b"), "event: cut"),
    sendsAndEnds(started(4), change("b"), change("c"), event("newer", {})),
    sendsAndEnds(started(4), change("b"), change("c"), change("d", 5), change("e")),
    sendsAndEnds(started(5), gap),
    sends(started(9), change("f", 10)),
  );
  const seen = await take(server.client().watch("x+y z"), 8);
  assert.deepEqual(seen, ["started", "a", "b", "c", "d", "e", "gap", "f"]);
  const positions = server.requests.map(({ query }) => query.split("after_index=")[1]);
  assert.deepEqual(positions, ["0", "4", "4", "5", "9"]);
  assert.match(server.requests[0]?.query ?? "", /prefix=x%2By%20z&/);
  await until(() => server.sockets.size === 0, "the end of the connection");
});

test("a stream reconnects after 45 s of silence, and a comment breaks the silence", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/watch", sends(started(3)), sends(started(3), change("a", 4)));
  const endings: string[] = [];
  const client = server.client({ onAttempt: ({ error }) => endings.push(String(error)) });
  const chunks = t.mock.method(EventParser.prototype, "push").mock;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const advance = async (milliseconds: number) => {
    await setImmediate();
    t.mock.timers.tick(milliseconds);
    await setImmediate();
  };
  const events = client.watch("");
  await events.next();
  const rest = take(events, 1);

  await advance(44_999);
  chunks.resetCalls();
  server.requests[0]?.response.write(": keepalive\n\n");
  while (chunks.callCount() + endings.length === 0) await setImmediate();
  await advance(44_999);
  assert.equal(endings.length, 0);
  await advance(1);
  assert.match(endings[0] ?? "", /silent for 45000 ms/);

  await advance(50); // This is the longest first backoff.
  t.mock.timers.reset();
  assert.deepEqual(await rest, ["a"]);
  assert.match(server.requests[1]?.query ?? "", /after_index=3$/);
  await until(() => server.sockets.size === 0, "the end of both connections");
});

test("a stream moves to the region that an error names", async (t) => {
  const [local, home] = [await MockServer.start(t), await MockServer.start(t)];
  const moved = { ...PROBLEM, reason: "UNAVAILABLE", field: "endpoints", limit: home.address };
  local.on("locks/watch", sends(started(3), event("problem", moved)));
  home.on("locks/watch", sends(started(3), change("a", 4)));
  assert.deepEqual(await take(local.client().watch(""), 2), ["started", "a"]);
});

test("a stream does not take its token to another machine without TLS", async (t) => {
  const [local, home] = [await MockServer.start(t), await MockServer.start(t)];
  const limit = home.address.replace("127.0.0.1", "0.0.0.0");
  const moved = { ...PROBLEM, reason: "UNAVAILABLE", field: "endpoints", limit };
  local.on("locks/watch", sends(started(3), event("problem", moved)));
  await assert.rejects(take(local.client({ token: "t" }).watch(""), 2), /without TLS/);
  assert.deepEqual(home.requests, []);
});

test("a stream fails on a permanent error or an abort, and ends with its client", async (t) => {
  const server = await MockServer.start(t);
  server.on("locks/watch", problem(404, "NOT_FOUND"), sends(started(1)));
  const client = server.client();
  await assert.rejects(client.watch("").next(), { code: "NOT_FOUND" });

  const controller = new AbortController();
  const cancelled = client.watch("", { signal: controller.signal });
  await cancelled.next();
  controller.abort();
  await until(() => server.sockets.size === 0, "the end of the connection");
  await assert.rejects(cancelled.next(), { name: "AbortError" });

  const closed = client.watch("");
  await closed.next();
  const [last] = await Promise.all([closed.next(), client.close()]);
  assert.ok(last.done);
});

test("an observer reports vacancies, and never repeats or goes back", () => {
  const filter = new LeaderFilter();
  const accepts = (index: number, token?: number, value = "a") =>
    filter.accept({ index: `${index}`, vacant: !token, fencing_token: `${token ?? 0}`, value });
  assert.deepEqual(
    [accepts(1), accepts(1), accepts(2, 5), accepts(3, 5)],
    [true, false, true, false],
  );
  assert.deepEqual([accepts(4, 5, "b"), accepts(2, 5), accepts(1)], [true, false, false]);
  assert.deepEqual([accepts(5, 4), accepts(6), accepts(7, 5)], [false, true, false]);
  assert.ok(accepts(8, 6));
});
