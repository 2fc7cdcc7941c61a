// A scripted server and other tools that the tests share.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import type { Server, Socket } from "node:net";
import os from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout } from "node:timers/promises";

import { Client, type ClientOptions } from "../src/index.js";

for (const name of Object.keys(process.env)) {
  if (name.startsWith("HOLDFAST_")) process.env[name] = "";
}

export interface Received {
  operation: string;
  query: string;
  body: Record<string, unknown>;
  headers: http.IncomingHttpHeaders;
  socket: Socket;
  response: http.ServerResponse;
  reply: (body: object, status?: number, headers?: http.OutgoingHttpHeaders) => void;
}

/** Returns the body of the response, or nothing if it responds in another way or not at all. */
export type Handler = (request: Received) => unknown;

export const hang: Handler = () => undefined;

export const disconnect: Handler = ({ socket }) => void socket.destroy();

export const PROBLEM = { type: "urn:problem-type:holdfast:scripted" };

export const DESCRIBED = { resource: "a", queue_length: 0 };

export function problem(status: number, reason: string, members: object = {}): Handler {
  return ({ reply }) => reply({ ...PROBLEM, reason, detail: "as scripted", ...members }, status);
}

export function grant(fields: object = {}): Handler {
  return ({ body }) => {
    const { resource } = (body.acquire ?? body) as { resource: string };
    const lease = { lease_id: "secret", fencing_token: "7", ttl: "600s", remaining: "600s" };
    return { resource, name: resource, granted: { ...lease, fence: `7@${resource}`, ...fields } };
  };
}

const DEFAULT_HANDLERS: Record<string, Handler> = {
  "locks/acquire": grant(),
  "locks/renew": () => ({ renewed: { ttl: "600s", remaining: "600s" } }),
  "locks/release": () => ({ released: true }),
  "locks/cancel": () => ({ outcome: "WAITER_REMOVED" }),
  "locks/describe": ({ body }) => ({ ...DESCRIBED, resource: body.resource, name: body.resource }),
  "elections/campaign": grant(),
  "elections/resign": () => ({ released: true }),
  "sessions/open": () => ({ opened: { session_id: "secret", ttl: "600s", remaining: "600s" } }),
  "sessions/keep-alive": () => ({ alive: true, remaining: "600s", revocations: "0" }),
  "sessions/close": () => ({ closed: true }),
  allow: () => ({ allowed: true }),
};

/** Returns the endpoint. The port is below those of the end-to-end tests and of clients. */
export async function listen(server: Server, path?: string): Promise<string> {
  for (;;) {
    const port = randomInt(10_000, 18_000);
    try {
      await once(server.listen(path ?? { host: "127.0.0.1", port }), "listening");
      return path === undefined ? `127.0.0.1:${port}` : `unix:${path}`;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    }
  }
}

export class MockServer {
  address = "";
  readonly requests: Received[] = [];
  readonly sockets = new Set<Socket>();
  readonly #scripts = new Map<string, Handler[]>();
  readonly #clients: Client[] = [];
  readonly #server: http.Server;

  private constructor(pemFile: string | undefined) {
    const pem = pemFile === undefined ? undefined : readFileSync(pemFile);
    this.#server = pem ? https.createServer({ cert: pem, key: pem }) : http.createServer();
    this.#server.keepAliveTimeout = 0;
    this.#server.on("request", (request, response) => {
      const chunks: Buffer[] = [];
      request.on("data", (chunk: Buffer) => chunks.push(chunk));
      request.on("end", () => this.#handle(request, response, Buffer.concat(chunks).toString()));
    });
  }

  /** The server and its clients end with the test. With `pemFile`, the server uses TLS. */
  static async start(t: TestContext, socketPath?: string, pemFile?: string): Promise<MockServer> {
    const mock = new MockServer(pemFile);
    const server = mock.#server;
    server.on("connection", (socket) => {
      mock.sockets.add(socket);
      socket.on("close", () => mock.sockets.delete(socket));
    });
    mock.address = await listen(server, socketPath);
    t.after(async () => {
      mock.#scripts.clear();
      await Promise.all(mock.#clients.map((client) => client.close()));
      mock.stop();
    });
    return mock;
  }

  /** The handlers serve one request each, and the last one serves all later requests too. */
  on(operation: string, ...handlers: Handler[]): void {
    this.#scripts.set(operation, handlers);
  }

  /** Its endpoints keep their order. Long timeouts keep a busy machine from causing attempts. */
  client(options: ClientOptions = {}): Client {
    const timeouts = { timeoutMs: 60_000, attemptTimeoutMs: 30_000 };
    const client = new Client({
      endpoints: this.address,
      endpointOrder: "listed",
      ...timeouts,
      ...options,
    });
    this.#clients.push(client);
    return client;
  }

  get operations(): string[] {
    return this.requests.map((request) => request.operation);
  }

  all(operation: string): Received[] {
    return this.requests.filter((request) => request.operation === operation);
  }

  /** Waits for the nth request of an operation. */
  received(operation: string, nth = 1): Promise<Received> {
    return until(() => this.all(operation)[nth - 1], `request ${nth} of ${operation}`);
  }

  /** Listens again at the same address, after `stop`. */
  async restart(): Promise<void> {
    await once(this.#server.listen(Number(this.address.split(":")[1]), "127.0.0.1"), "listening");
  }

  stop(): void {
    this.#server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  #handle(
    { url = "", headers, socket }: http.IncomingMessage,
    response: http.ServerResponse,
    text: string,
  ) {
    const [operation = "", query = ""] = url.replace(/^\/(v1\/)?/, "").split("?");
    const reply: Received["reply"] = (body, status = 200, extra = {}) => {
      response.writeHead(status, extra).end(JSON.stringify(body));
    };
    const body = JSON.parse(text || "{}") as Received["body"];
    const received = { operation, query, body, headers, socket, response, reply };
    this.requests.push(received);
    const script = this.#scripts.get(operation) ?? [];
    const handler = (script.length > 1 ? script.shift() : script[0]) ?? DEFAULT_HANDLERS[operation];
    const result = handler?.(received);
    if (typeof result === "object" && result !== null) reply(result);
  }
}

/** Runs statements in a new process, and waits until that exits by itself. */
export async function runProgram(
  t: TestContext,
  server: MockServer,
  options: object,
  statements: string,
  { descriptors = 256 } = {},
): Promise<void> {
  const program = `
    const assert = require("node:assert/strict");
    const { Client } = require(${JSON.stringify(require.resolve("../src/index.js"))});
    const client = new Client(${JSON.stringify({ endpoints: server.address, ...options })});
    process.exitCode = 1;
    (async () => { ${statements} })().then(() => (process.exitCode = 0));`;
  const limited = ["-c", `ulimit -n ${descriptors} && exec "$@"`, "sh"];
  const words = [...limited, process.execPath, "--expose-gc", "-e", program];
  const child = spawn("sh", words, { stdio: ["ignore", "ignore", 2] });
  t.after(() => child.kill());
  assert.equal(await until(() => child.exitCode ?? undefined, "the exit"), 0);
}

/** Polls until the condition returns something other than false or undefined. */
export async function until<T>(condition: () => T | false | undefined, what: string): Promise<T> {
  for (const end = Date.now() + 30_000; Date.now() < end;) {
    const value = condition();
    if (value !== false && value !== undefined) return value;
    await setTimeout(2);
  }
  assert.fail(`still waiting for ${what}`);
}

export async function aborted(signal: AbortSignal): Promise<void> {
  await until(() => signal.aborted, "the abort");
}

let skippedSeconds = 0;
const realHrtime = process.hrtime.bind(process);
const realUptime = os.uptime;
const hrtime = () => {
  const [seconds, nanoseconds] = realHrtime();
  return [seconds + skippedSeconds, nanoseconds];
};
Object.assign(process, { hrtime: Object.assign(hrtime, process.hrtime) });
os.uptime = () => realUptime() + skippedSeconds;

/** Moves the library's clock ahead without running any timer, as a blocked event loop would. */
export function skipSeconds(seconds: number): void {
  skippedSeconds += seconds;
}

export function temporaryPath(t: TestContext, name: string): string {
  const folder = mkdtempSync(join(os.tmpdir(), "holdfast-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return join(folder, name);
}

/** Returns the path of a file with a self-signed certificate for 127.0.0.1 and its key. */
export function createCertificate(t: TestContext): string {
  const path = temporaryPath(t, "server.pem");
  const command = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mock";
  const options = ["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", path, "-out", path];
  execFileSync("openssl", [...command.split(" "), ...options], { stdio: "pipe" });
  return path;
}

/** Returns a function that draws integers below its argument, in the same order for each seed. */
export function seededRandom(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}
