// Parses endpoints, and chooses the one for the next attempt (rules C13 and C34).
import { randomInt } from "node:crypto";
import { isIPv4 } from "node:net";

import { InvalidArgumentError, messageOf } from "./errors.js";
import type { EndpointOrder } from "./options.js";

/** A server or an agent. `address` is `HOST:PORT` or `unix:PATH`. */
export type Endpoint = Readonly<
  | { address: string; host: string; port: number; isDefaultPort: boolean }
  | { address: string; socketPath: string }
>;

const DEFAULT_PORT = 7420;
const SCHEME = /^(?:https?:\/\/|grpc:\/\/|dns:(?:\/\/\/)?|ipv[46]:)/;
const HOST_AND_PORT = /^(?:\[([\w:.%-]+)\]|([\p{L}\p{N}_.-]+))(?::(\d{1,5}))?\/*$/u;
const FAILURE_MEMORY_MS = 30_000;
// Only a client with this many responses in one window moves to the leader. If all clients did,
// they would all have to reconnect when its machine dies.
const BUSY_RESPONSES = 16;
const BUSY_WINDOW_MS = 1000;
// A holder returns to its first endpoint after once to twice the first delay. Otherwise each restart
// would gather more clients on the remaining nodes, until one failure displaced nearly all of them.
const RETURN_DELAY_FIRST_MS = 15_000;
const RETURN_DELAY_MAX_MS = 300_000;
// A client that has followed the leader waits longer, since it may still be busy.
const RETURN_DELAY_BUSY_MS = 150_000;

/** Parses a list in the syntax of the command line. One `https://` or `http://` applies to all. */
export function parseEndpoints(text: string): {
  endpoints: Endpoint[];
  https: boolean;
  http: boolean;
} {
  const words = text.split(/[, \t\r\n;]+/).filter((word) => word !== "");
  if (words.length === 0) throw invalidEndpoints("the list of endpoints is empty");
  return {
    endpoints: words.map(parseEndpoint),
    https: words.some((word) => word.startsWith("https://")),
    http: words.some((word) => word.startsWith("http://")),
  };
}

/** Throws unless a token that is sent to the endpoint stays on this machine. */
export function checkCleartextToken(endpoint: Endpoint): void {
  if ("socketPath" in endpoint) return;
  const { address, host } = endpoint;
  if (host === "localhost" || host === "::1" || (isIPv4(host) && host.startsWith("127."))) return;
  const problem =
    `the token would go to ${address} without TLS: give a CA file or write https://${address}, ` +
    `or write http://${address} to send it unencrypted`;
  throw new InvalidArgumentError(
    "endpoints",
    "TLS, or an endpoint that begins with http://",
    problem,
  );
}

function parseEndpoint(word: string): Endpoint {
  if (word.startsWith("unix:")) {
    const socketPath = word.replace(/^unix:(?:\/\/(?=\/))?/, "");
    if (socketPath === "") throw invalidEndpoints(`"${word}" has no path`);
    return { address: `unix:${socketPath}`, socketPath };
  }
  if (word.includes("@")) throw invalidEndpoints("an endpoint cannot have a user or a password");
  const [, ipv6, name, digits] = HOST_AND_PORT.exec(word.replace(SCHEME, "")) ?? [];
  const host = ipv6 ?? name;
  const port = Number(digits ?? DEFAULT_PORT);
  if (host === undefined || port < 1 || port > 65_535) {
    throw invalidEndpoints(`"${word}" is not HOST:PORT`);
  }
  const address = `${ipv6 === undefined ? host : `[${host}]`}:${port}`;
  return { address, host, port, isDefaultPort: digits === undefined };
}

/** Describes a failed connection. Users of an ingress expect `https://` to mean port 443. */
export function describeFailure(endpoint: Endpoint, cause: unknown, hasConnected: boolean): string {
  const failure = `${endpoint.address}: ${messageOf(cause)}`;
  if (hasConnected || !("host" in endpoint && endpoint.isDefaultPort)) return failure;
  const example = endpoint.address.replace(/\d+$/, "443");
  return `${failure} (the endpoint has no port, so ${DEFAULT_PORT} was tried; write another one as in ${example})`;
}

function invalidEndpoints(problem: string): InvalidArgumentError {
  return new InvalidArgumentError("endpoints", "HOST:PORT,... or unix:PATH", problem);
}

function hasAgent(endpoints: readonly Endpoint[]): boolean {
  return endpoints.some((endpoint) => "socketPath" in endpoint);
}

/** Returns the endpoints in the order of failover. A list with an agent states a preference. */
export function orderEndpoints(listed: readonly Endpoint[], order: EndpointOrder): Endpoint[] {
  if (order === "listed" || hasAgent(listed)) return [...listed];
  const shuffled: Endpoint[] = [];
  for (const endpoint of listed) shuffled.splice(randomInt(shuffled.length + 1), 0, endpoint);
  return shuffled;
}

/** The endpoints of a client. All of its requests use the current one, and fail over together. */
export class Failover {
  readonly first: Endpoint;
  readonly #endpoints: readonly Endpoint[];
  readonly #failedAt = new Map<Endpoint, number>();
  #current: Endpoint;
  /** How many responses have named a leader since `#windowStart`. */
  #leaderHints = 0;
  #windowStart = -Infinity;
  #returnAt = Infinity;
  #returnDelayMs = 0;

  constructor(endpoints: readonly Endpoint[]) {
    if (endpoints[0] === undefined) throw invalidEndpoints("the list of endpoints is empty");
    this.#endpoints = endpoints;
    this.first = this.#current = endpoints[0];
  }

  get current(): Endpoint {
    return this.#current;
  }

  get count(): number {
    return this.#endpoints.length;
  }

  /** Moves to the next endpoint, unless another request has already left this one. */
  recordFailure(endpoint: Endpoint, now: number): void {
    this.#failedAt.set(endpoint, now);
    if (endpoint !== this.#current) return;
    const next = (this.#endpoints.indexOf(endpoint) + 1) % this.count;
    this.#moveTo(this.#endpoints[next] ?? endpoint, RETURN_DELAY_FIRST_MS, now);
  }

  /** Moves a busy client to the leader that a standby has named, which saves each request a hop. */
  preferLeader(address: string, now: number): void {
    if (now - this.#windowStart >= BUSY_WINDOW_MS) {
      this.#windowStart = now;
      this.#leaderHints = 0;
    }
    if (++this.#leaderHints < BUSY_RESPONSES) return;
    const leader = this.#endpoints.find((endpoint) => endpoint.address === address);
    if (leader === undefined) return;
    const failedAt = this.#failedAt.get(leader) ?? -Infinity;
    if (now - failedAt >= FAILURE_MEMORY_MS) this.#moveTo(leader, RETURN_DELAY_BUSY_MS, now);
  }

  /**
   * Returns whether a renewal should try the first endpoint now. Other calls stay where they are
   * until it has succeeded, so that an endpoint which is still down delays none of them.
   */
  beginReturn(now: number): boolean {
    if (this.#current === this.first || now < this.#returnAt) return false;
    this.#returnDelayMs = Math.min(2 * this.#returnDelayMs, RETURN_DELAY_MAX_MS);
    this.#returnAt = now + this.#returnDelayMs;
    return true;
  }

  completeReturn(): void {
    this.#current = this.first;
  }

  #moveTo(endpoint: Endpoint, returnDelayMs: number, now: number): void {
    // A client of an agent never returns, because no server knows the agent's leases.
    if (this.#current === this.first && !hasAgent(this.#endpoints)) {
      this.#returnDelayMs = randomInt(returnDelayMs, 2 * returnDelayMs);
      this.#returnAt = now + this.#returnDelayMs;
    }
    this.#current = endpoint;
  }
}
