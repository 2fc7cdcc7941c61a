// What becomes of a connection whose set-up outlasts its attempt, and the spares of a distant client.
import assert from "node:assert/strict";
import { copyFileSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";

import { certificateSource } from "../src/credentials.js";
import { type Endpoint, parseEndpoints } from "../src/endpoints.js";
import { HttpTransport } from "../src/http-transport.js";
import type { Exchange } from "../src/transport.js";
import {
  createCertificate,
  type Handler,
  hang,
  listen,
  MockServer,
  runProgram,
  skipSeconds,
  until,
} from "./support.js";

/** Starts a TLS server behind a proxy, which holds each handshake until the test admits it. */
async function startSlowServer(t: TestContext) {
  const caFile = createCertificate(t);
  const server = await MockServer.start(t, undefined, caFile);
  server.on("healthz", () => ({}));
  const accepted: { socket: Socket; hello: Buffer[] }[] = [];
  const proxy = createServer((socket) => {
    const hello: Buffer[] = [];
    accepted.push({ socket, hello });
    socket.on("data", (chunk: Buffer) => hello.push(chunk)).on("error", () => socket.destroy());
  });
  const address = await listen(proxy);
  t.after(() => {
    proxy.close();
    for (const { socket } of accepted) socket.destroy();
  });
  const arrival = (index: number) => until(() => accepted[index], `connection ${index}`);
  const admit = async (index: number) => {
    const { socket, hello } = await arrival(index);
    const upstream = connect(Number(server.address.split(":")[1]), "127.0.0.1");
    upstream.on("error", () => socket.destroy()).write(Buffer.concat(hello));
    socket.pipe(upstream).pipe(socket);
  };
  const closed = async (index: number) => {
    const { socket } = await arrival(index);
    await until(() => socket.destroyed, `the end of connection ${index}`);
  };
  return { server, address, caFile, accepted, arrival, admit, closed };
}

async function startTransport(t: TestContext, { hasOneEndpoint = false } = {}) {
  const slow = await startSlowServer(t);
  const certificates = certificateSource({ caFile: slow.caFile });
  const transport = new HttpTransport({ certificates, hasOneEndpoint });
  t.after(() => transport.close());
  const endpoint = parseEndpoints(slow.address).endpoints[0] as Endpoint;
  const send = (newConnection = false) =>
    transport.send({ endpoint, path: "/healthz", headers: {}, newConnection });
  const decide = () =>
    transport.send({ endpoint, path: "/v1/allow", headers: {}, body: "{}", decisionMs: 60_000 });
  return { ...slow, transport, endpoint, send, decide };
}

async function timeOut(exchange: Exchange): Promise<void> {
  exchange.timeOut("too slow");
  await assert.rejects(exchange.response, /too slow/);
}

test("later attempts wait for a slow handshake, which a failure does not discard", async (t) => {
  const { server, address, caFile, accepted, admit } = await startSlowServer(t);
  let failures = 0;
  const client = server.client({
    endpoints: [address, address],
    tls: { caFile },
    attemptTimeoutMs: 200,
    onAttempt: () => failures++,
  });
  const description = client.describe("a");
  await until(() => failures >= 3, "three timeouts");
  assert.equal(accepted.length, 1);
  await admit(0);
  await description;
});

test("a slow connection becomes idle, without the request that has timed out", async (t) => {
  for (const newConnection of [false, true]) {
    const { server, transport, endpoint, accepted, admit, send } = await startTransport(t);
    await timeOut(send(newConnection));
    transport.retireConnections(endpoint);
    await admit(0);
    // The client's second flight ends its handshake.
    await until(() => (accepted[0]?.hello.length ?? 0) > 1, "the handshake");
    await send().response;
    await send().response;
    assert.deepEqual([accepted.length, server.requests.length], [1, 2]);
  }
});

test("only the oldest set-up goes on, and none after a cancellation", async (t) => {
  const { accepted, arrival, admit, closed, send } = await startTransport(t);
  const exchanges: Exchange[] = [];
  for (let index = 0; index < 4; index++) {
    exchanges.push(send());
    await arrival(index);
  }
  const [cancelled, oldest, middle, newest] = exchanges as [Exchange, Exchange, Exchange, Exchange];
  cancelled.abandon("cancelled");
  await assert.rejects(cancelled.response, /cancelled/);
  for (const exchange of [middle, oldest, newest]) await timeOut(exchange);
  await Promise.all([0, 2, 3].map(closed));
  await Promise.all([send().response, admit(1)]);
  assert.equal(accepted.length, 4);
});

test("a set-up ends after 10 s, and the attempt that waits for it connects again", async (t) => {
  const { admit, closed, send } = await startTransport(t);
  const first = send();
  skipSeconds(9);
  await timeOut(first);
  const second = send();
  await closed(0);
  await Promise.all([second.response, admit(1)]);
});

test("with one endpoint, a request uses the connection that completes first", async (t) => {
  for (const winner of [0, 1]) {
    const { server, arrival, admit, send } = await startTransport(t, { hasOneEndpoint: true });
    await timeOut(send());
    await arrival(0);
    const exchange = send();
    await arrival(1);
    await Promise.all([exchange.response, admit(winner)]);
    assert.equal(server.requests.length, 1);
  }
});

test("the set-ups of all rate limit calls go on, and serve the next burst", async (t) => {
  const { server, accepted, arrival, admit, decide } = await startTransport(t, {
    hasOneEndpoint: true,
  });
  const indexes = [0, 1, 2];
  const first = indexes.map(decide);
  await arrival(2);
  await Promise.all(first.map(timeOut));
  server.on("allow", hang);
  const second = indexes.map(decide);
  await Promise.all(indexes.map(admit));
  await server.received("allow", 3);
  for (const { reply } of server.requests) reply({ allowed: true });
  await Promise.all(second.map(({ response }) => response));
  assert.deepEqual([accepted.length, server.requests.length], [3, 3]);
});

test("a rate limit call takes the first free connection, even that of a late response", async (t) => {
  const { server, accepted, arrival, admit, decide } = await startTransport(t);
  server.on("allow", hang, () => ({ allowed: true }));
  const late = decide();
  await admit(0);
  const { reply, socket } = await server.received("allow");
  await timeOut(late);
  assert.ok(late.hasLackedConnection);
  const waiting = decide();
  await arrival(1);
  reply({ allowed: true });
  await waiting.response;
  assert.equal(server.requests[1]?.socket, socket);
  await Promise.all([admit(1), until(() => server.sockets.size === 2, "the second connection")]);
  assert.deepEqual([accepted.length, server.requests.length], [2, 2]);
});

test("a timeout during a set-up retires no connection, and leaves no endpoint", async (t) => {
  const { server, address, caFile, admit } = await startSlowServer(t);
  const other = await MockServer.start(t);
  const client = server.client({ endpoints: [address, other.address], tls: { caFile } });
  server.on("allow", hang, () => ({ allowed: true }));
  const first = client.allow("api");
  await admit(0);
  const { reply, socket } = await server.received("allow");
  await assert.rejects(client.allow("api", { timeoutMs: 100 }), { code: "UNAVAILABLE" });
  reply({ allowed: true });
  await first;
  const probe = await server.received("allow", 2);
  assert.deepEqual([probe.body.cost, probe.socket === socket, other.sockets.size], [0, true, 0]);
});

test("a handshake that never ends becomes an outage, but not through one call", async (t) => {
  const { server, address, caFile } = await startSlowServer(t);
  let failures = 0;
  const client = server.client({
    endpoints: address,
    tls: { caFile },
    onAttempt: () => failures++,
  });
  const call = () => client.allow("api", { timeoutMs: 100 });
  const first = await call().catch(() => call().catch((error: unknown) => error));
  assert.doesNotMatch(String(first), /has not responded/);
  await until(() => failures > 2, "the failure of the probe");
  await assert.rejects(call(), /has not responded/);
});

/** Responds after more than a sixth of the call's timeout, as a distant server does. */
function distant(headers = {}): Handler {
  return ({ reply }) => {
    skipSeconds(6);
    reply({ allowed: true }, 200, headers);
  };
}

test("a distant server gets a bounded number of spares, and a near one gets none", async (t) => {
  const [far, near] = [await MockServer.start(t), await MockServer.start(t)];
  far.on("allow", distant());
  near.on("allow", () => ({ allowed: true }), distant());
  for (const [server, counts] of [
    [near, [1, 1, 1]],
    [far, [5, 9, 13, 17, 17]],
  ] as const) {
    const client = server.client();
    for (const count of counts) {
      await client.allow("api");
      await client.describe("a");
      await until(() => server.sockets.size === count, `${count} connections`);
    }
  }
  assert.deepEqual([near.sockets.size, far.sockets.size], [1, 17]);
});

test("a spare outlasts idle timeouts, and is replaced, until the client is unused", async (t) => {
  const server = await MockServer.start(t);
  const brief = { "keep-alive": "timeout=2" };
  server.on("allow", distant(brief));
  server.on("healthz", hang);
  await server.client().allow("api");
  const check = await server.received("healthz");
  assert.equal(check.socket, server.requests[0]?.socket);
  const spare = await until(() => [...server.sockets][4], "the spares");
  skipSeconds(2);
  spare.destroy();
  await until(() => !server.sockets.has(spare) && server.sockets.size === 5, "another spare");
  skipSeconds(3600);
  check.reply({}, 200, brief);
  await until(() => check.socket.destroyed, "the end of the connection");
  assert.equal(server.all("healthz").length, 1);
});

test("closing the client closes a slow connection", async (t) => {
  const { server, address, caFile, arrival, closed } = await startSlowServer(t);
  const client = server.client({ endpoints: address, tls: { caFile } });
  await assert.rejects(client.allow("api", { timeoutMs: 500 }), { code: "UNAVAILABLE" });
  const { socket } = await arrival(0);
  assert.ok(!socket.destroyed);
  const closedAt = Date.now();
  await client.close();
  await closed(0);
  assert.ok(Date.now() - closedAt < 8000, "the set-up has merely expired");
});

test("neither a slow handshake nor a slow connect keeps the process alive", async (t) => {
  const { server, address, caFile } = await startSlowServer(t);
  // A lookup that never ends stands in for a pending connect.
  const statements = `
    await assert.rejects(client.describe("a"), { code: "UNAVAILABLE" });
    const sockets = [];
    const { connect } = net;
    net.connect = (options) => (sockets.push(connect({ ...options, lookup() {} })), sockets.at(-1));
    const unresolved = new Client({ endpoints: "mock", timeoutMs: 500, attemptTimeoutMs: 50 });
    await assert.rejects(unresolved.describe("a"), { code: "UNAVAILABLE" });
    assert.ok(sockets.length > 0 && sockets.every((socket) => socket.destroyed));
    setTimeout(() => process.exit(2), 5000).unref();`;
  await runProgram(t, server, { endpoints: address, tls: { caFile }, timeoutMs: 500 }, statements);
});

test("the connect of a rate limit call delays the exit, but only briefly", async (t) => {
  const statements = `
    const sockets = [];
    const { connect } = net;
    net.connect = (options) => (sockets.push(connect({ ...options, lookup() {} })), sockets.at(-1));
    const { HttpTransport } = require(${JSON.stringify(require.resolve("../src/http-transport.js"))});
    const transport = new HttpTransport({});
    const endpoint = { address: "mock:1", host: "mock", port: 1 };
    const exchange = transport.send({ endpoint, path: "/", headers: {}, decisionMs: 500 });
    exchange.timeOut("too slow");
    transport.allowExit();
    assert.ok(!sockets[0].destroyed);
    await assert.rejects(exchange.response);
    const pendingConnect = setTimeout(() => process.exit(2), 8000);
    await require("node:events").once(sockets[0], "close");
    clearTimeout(pendingConnect);`;
  await runProgram(t, await MockServer.start(t), {}, statements);
});

test("at the descriptor limit, a slow connection makes room for a renewal", async (t) => {
  const { server, address, caFile } = await startSlowServer(t);
  const module = (name: string) =>
    `require(${JSON.stringify(require.resolve(`../src/${name}.js`))})`;
  const statements = `
    const certificates = ${module("credentials")}.certificateSource({ caFile: "${caFile}" });
    const transport = new (${module("http-transport")}.HttpTransport)({ certificates });
    const { endpoints } = ${module("endpoints")}.parseEndpoints("${address},${server.address}");
    const request = { path: "/healthz", headers: {}, isRenewal: true };
    const slow = transport.send({ ...request, endpoint: endpoints[0] });
    const running = setInterval(() => {}, 1000);
    await require("node:timers/promises").setImmediate();
    slow.timeOut("too slow");
    await assert.rejects(slow.response);
    assert.throws(() => { for (;;) fs.openSync(os.devNull, "r"); }, { code: "EMFILE" });
    await transport.send({ ...request, endpoint: endpoints[1] }).response;
    clearInterval(running);`;
  await runProgram(t, server, {}, statements);
});

test("certificates are parsed again only when their files have changed", (t) => {
  const caFile = createCertificate(t);
  const certificates = certificateSource({ caFile });
  const first = certificates();
  assert.equal(certificates(), first);
  writeFileSync(caFile, "");
  assert.equal(certificates(), first);
  copyFileSync(createCertificate(t), caFile);
  const second = certificates();
  assert.notEqual(second, first);
  assert.equal(certificates(), second);
});
