// What becomes of a connection whose set-up outlasts its attempt.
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
    socket.on("data", (chunk) => hello.push(chunk)).on("error", () => socket.destroy());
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
  return { ...slow, transport, endpoint, send };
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
