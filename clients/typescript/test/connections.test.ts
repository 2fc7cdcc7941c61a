// What becomes of a connection after the responses that proxies and broken servers send.
import assert from "node:assert/strict";
import { Socket } from "node:net";
import { test } from "node:test";

import { createCertificate, type Handler, MockServer, temporaryPath, until } from "./support.js";

// This responds to both `allow` and `describe`.
const ALLOWED = '{"allowed":true,"queue_length":0}';

const response = (headers = "") =>
  `HTTP/1.1 200 OK\r\n${headers}content-length: ${ALLOWED.length}\r\n\r\n${ALLOWED}`;

function raw(bytes: string): Handler {
  return ({ socket }) => void socket.write(bytes);
}

test("a body may end with its connection, and have any characters", async (t) => {
  const server = await MockServer.start(t);
  const name = "é😀".repeat(30_000);
  server.on("locks/describe", ({ socket }) => {
    socket.end(`HTTP/1.0 200 OK\r\n\r\n${JSON.stringify({ name, queue_length: 0 })}`);
  });
  assert.equal((await server.client().describe("é")).name, name);
  assert.equal(server.requests[0]?.body.resource, "é");
  assert.equal(server.requests[0].headers.host, server.address);
});

test("a connection is not used again if it is about to close, or has surplus bytes", async (t) => {
  for (const bytes of [
    response("connection: close\r\n"),
    response("keep-alive: timeout=1\r\n"),
    response() + response(),
  ]) {
    const server = await MockServer.start(t);
    server.on("allow", raw(bytes));
    const client = server.client();
    assert.ok((await client.allow("api")).allowed);
    assert.ok((await client.allow("api")).allowed);
    assert.notEqual(server.requests[0]?.socket, server.requests[1]?.socket);
  }
});

test("a surplus response that TLS has buffered does not answer the next request", async (t) => {
  const caFile = createCertificate(t);
  const server = await MockServer.start(t, undefined, caFile);
  // The first response fills a TLS record exactly, so Node delivers the second one separately.
  const padding = "x".repeat((16 << 10) - response("x: \r\n").length);
  const genuine = () => ({ resource: "a", name: "a", queue_length: 0 });
  server.on("locks/describe", raw(response(`x: ${padding}\r\n`) + response()), genuine);
  const client = server.client({ tls: { caFile } });
  await client.describe("a");
  assert.equal((await client.describe("a")).name, "a");
  await client.describe("a");
  const [first, second, third] = server.requests.map(({ socket }) => socket);
  assert.notEqual(first, second);
  assert.equal(second, third);
});

test("an idle connection ends before the server's timeout, or when bytes arrive", async (t) => {
  const server = await MockServer.start(t);
  server.on("allow", raw(response("keep-alive: timeout=2\r\n")), raw(response()));
  const timeouts = t.mock.method(Socket.prototype, "setTimeout").mock;
  const client = server.client();
  await client.allow("api");
  assert.ok(timeouts.calls.some(({ arguments: [limitMs] }) => limitMs === 1000));
  await until(() => server.sockets.size === 0, "the timeout");
  await client.allow("api");
  server.requests[1]?.socket.write("HTTP/1.1 408 Request Timeout\r\n\r\n");
  assert.ok((await client.allow("api")).allowed);
  assert.notEqual(server.requests[1]?.socket, server.requests[2]?.socket);
});

test("a malformed or oversized response fails, but closes no connection to an agent", async (t) => {
  const oversized = `HTTP/1.1 200 OK\r\n\r\n${"x".repeat((4 << 20) + 1)}`;
  for (const socketPath of [undefined, temporaryPath(t, "agent.sock")]) {
    const server = await MockServer.start(t, socketPath);
    server.on("allow", raw("-ERR\r\n"), raw(oversized), () => ({ allowed: true }));
    const client = server.client();
    await assert.rejects(client.allow("api"), {
      code: "UNKNOWN_OUTCOME",
      message: /not valid HTTP/,
    });
    await assert.rejects(client.allow("api"), { code: "UNKNOWN_OUTCOME", message: /4 MiB/ });
    assert.ok((await client.allow("api")).allowed);
    const open = socketPath === undefined ? 1 : 3;
    await until(() => server.sockets.size === open, `${open} open connections`);
  }
});

test("a stream that nobody reads holds back the server, and then loses nothing", async (t) => {
  const server = await MockServer.start(t, temporaryPath(t, "agent.sock"));
  server.on("locks/watch", ({ response }) => void response.write('data: {"started_at":"1"}\n\n'));
  const client = server.client();
  const events = client.watch("");
  await events.next();
  const { response, socket } = await server.received("locks/watch");
  const name = "x".repeat(100_000);
  for (let id = 2; id < 42; id++) {
    response.write(`data: ${JSON.stringify({ event: { name } })}\nid: ${id}\n\n`);
  }
  // Each of these lets the client read its sockets at least once.
  for (let turn = 0; turn < 50; turn++) await client.describe("a");
  assert.ok(socket.writableLength > 0);
  for (let id = 2; id < 42; id++) {
    const { value } = await events.next();
    assert.ok(value?.type === "change" && value.name === name);
  }
});
