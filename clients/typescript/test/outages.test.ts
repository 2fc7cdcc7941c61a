// Responses that are not from Holdfast, and waits that last through outages.
import assert from "node:assert/strict";
import { test } from "node:test";

import { type Handler, hang, grant, MockServer, problem, skipSeconds, until } from "./support.js";

function page(status: number, text: string): Handler {
  return ({ response }) => void response.writeHead(status).end(text);
}

const PAGES = [
  [200, "<h1>Maintenance</h1>"],
  [200, '{"status": "ok", "resource": "other", "granted": true}'],
  [200, "[]"],
  [302, ""],
  [400, '{"reason": "INVALID_ARGUMENT", "detail": "from a gateway"}'],
  [404, "404 page not found"],
  [404, '{"kind": "Status", "reason": "NotFound"}'],
  [429, '{"type": "about:blank", "reason": "EMPTY"}'],
  [503, '{"reason": "no healthy upstream"}'],
] as const;

test("a proxy's response is an outage for calls, streams and decisions", async (t) => {
  const server = await MockServer.start(t);
  const started = page(200, 'event: started\ndata: {"started_at": "3"}\n\n');
  for (const [status, text] of PAGES) {
    const failures: string[] = [];
    const client = server.client({
      onAttempt: ({ error }) => error && failures.push(error.message),
    });
    server.requests.length = 0;
    server.on("elections/campaign", page(status, text), grant());
    server.on("locks/watch", page(status, text), started);
    server.on("allow", page(status, text));
    assert.equal((await client.campaign("a")).token, 7);
    for await (const { type } of client.watch("")) if (type === "started") break;
    const { allowed, counted } = await client.allow("api", { onUnavailable: "allow" });
    assert.deepEqual([allowed, counted, server.all("allow").length], [true, false, 1]);
    assert.equal(failures.filter((one) => one.includes(`status is ${status}`)).length, 3, text);
  }
});

test("a refusal of credentials is never admitted, even if an outage follows", async (t) => {
  const server = await MockServer.start(t);
  const client = server.client({ token: () => "token" });
  const cases: [Handler[], string][] = [
    [[page(401, '{"reason": "Unauthorized"}')], "UNAUTHENTICATED"],
    [[page(403, '{"reason": "Forbidden"}')], "PERMISSION_DENIED"],
    [[page(407, "")], "UNAUTHENTICATED"],
    [[page(401, ""), page(502, "")], "UNAUTHENTICATED"],
    [[problem(401, "UNAUTHENTICATED"), problem(503, "UNAVAILABLE")], "UNAUTHENTICATED"],
  ];
  for (const [handlers, code] of cases) {
    server.on("allow", ...handlers);
    await assert.rejects(client.allow("api", { onUnavailable: "allow" }), { code });
  }
});

test("a wait outlasts a pause that a proxy asks for, and warns once", async (t) => {
  const server = await MockServer.start(t);
  const warnings = t.mock.method(process, "emitWarning", () => undefined).mock;
  const busy: Handler = ({ reply }) => {
    skipSeconds(31);
    reply({}, 429, { "retry-after": "3600" });
  };
  server.on("locks/acquire", busy, busy, busy, grant());
  await server.client().acquire("a", { waitMs: 600_000 });
  assert.equal(warnings.callCount(), 1);
  assert.match(String(warnings.calls[0]?.arguments[0]), /"a" is waiting for the service.*429/);
});

test("the time before the first transmission counts as part of the wait", async (t) => {
  const server = await MockServer.start(t);
  const stopped = await MockServer.start(t);
  stopped.stop();
  const client = server.client({
    endpoints: [stopped.address, server.address],
    onAttempt: ({ error }) => error && skipSeconds(100),
  });
  await client.acquire("a", { waitMs: 600_000 });
  assert.ok(parseFloat(String(server.requests[0]?.body.wait)) <= 500);
});

test("a wait for several locks begins again if an outage has cost the first", async (t) => {
  const server = await MockServer.start(t);
  let failures = 0;
  const client = server.client({ onAttempt: ({ error }) => error && failures++ });
  server.on("locks/acquire", grant(), hang, grant({ fencing_token: "8" }));
  server.on("locks/renew", page(502, ""));
  const pending = client.acquireAll(["a", "b"], { waitMs: Infinity });
  await server.received("locks/acquire", 2);
  skipSeconds(201);
  await until(() => failures > 0, "a failed renewal");
  skipSeconds(400);
  assert.deepEqual(
    (await pending).locks.map(({ token }) => token),
    [8, 8],
  );
});
