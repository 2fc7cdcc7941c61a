// Opens the connections of one client, and keeps the idle ones for later requests.
import type { SecureContext } from "node:tls";

import { clockMs } from "./clock.js";
import type { Endpoint } from "./endpoints.js";
import { Connection } from "./http-connection.js";
import { startTimer } from "./waiting.js";

const IDLE_CONNECTIONS_MAX = 128;
// A connection that has outlasted its attempt has this long from its start to complete its set-up.
const SETUP_MAX_MS = 10_000;

export interface PoolOptions {
  /** Is undefined without TLS. */
  certificates: (() => SecureContext) | undefined;
  /** A single endpoint may be a load balancer, at which a new connection can reach another node. */
  hasOneEndpoint: boolean;
}

/** The pool has closed a connection before its request was written, which should take another. */
export class ConnectionReplacedError extends Error {}

/** A connection whose set-up has outlasted an attempt. */
interface SlowConnection {
  connection: Connection;
  expiry: NodeJS.Timeout;
}

function hasTimedOutAddress(error: Error | undefined): boolean {
  const errors = error instanceof AggregateError ? (error.errors as NodeJS.ErrnoException[]) : [];
  return errors.some(({ code }) => code === "ETIMEDOUT");
}

export class ConnectionPool {
  readonly #options: PoolOptions;
  readonly #open = new Set<Connection>();
  /** The idle connections to each address. The last one is used first, so that the rest time out. */
  readonly #idle = new Map<string, Connection[]>();
  /** The slow connection to each address, until its set-up has ended. */
  readonly #slow = new Map<string, SlowConnection>();
  /** Whether the next connection waits for each address of its host without Node's own timeout. */
  #isPatient = false;

  constructor(options: PoolOptions) {
    this.#options = options;
  }

  /** Returns an idle, a slow or a new connection. It comes back by itself after a response. */
  take(endpoint: Endpoint): Connection {
    const idle = this.#idleTo(endpoint);
    for (let connection; (connection = idle.pop()) !== undefined;) {
      if (connection.isIdle) return connection;
    }
    const slow = this.#slow.get(endpoint.address)?.connection;
    if (slow?.hasRequest === false && !this.#options.hasOneEndpoint) return slow;
    return this.#connect(endpoint, false);
  }

  /** Returns a new connection for one request. */
  openSingleUse(endpoint: Endpoint): Connection {
    return this.#connect(endpoint, true);
  }

  countIdle(endpoint: Endpoint): number {
    return this.#idleTo(endpoint).filter((connection) => connection.isIdle).length;
  }

  /**
   * Takes back the connection of an abandoned request, and closes it unless it is a slow one. After
   * a timeout, the oldest set-up to an endpoint goes on. A server that is slow because of its
   * handshakes would otherwise have to begin each of them again.
   */
  abandon(connection: Connection, hasTimedOut: boolean): void {
    if (hasTimedOut && connection.isSettingUp && "host" in connection.endpoint) {
      this.#keepIfOldest(connection);
    }
    if (this.#isSlow(connection)) connection.withdrawRequest();
    else connection.close();
  }

  /** Closes an endpoint's idle TCP connections now, and those in use after their responses. */
  retire({ address }: Endpoint): void {
    for (const connection of this.#open) {
      const isExempt = connection.staysOpen || this.#isSlow(connection);
      if (connection.endpoint.address === address && !isExempt) connection.retire();
    }
  }

  /** Closes a slow connection that no request waits for. Returns false if there is none. */
  freeDescriptor(): boolean {
    const unused = [...this.#slow.values()].find(({ connection }) => !connection.hasRequest);
    unused?.connection.close();
    return unused !== undefined;
  }

  /** Unlike a TLS handshake, a pending TCP connect keeps Node alive even after `unref`. */
  allowExit(): void {
    if (this.#slow.size === 0) return;
    for (const { connection } of this.#slow.values()) {
      if (connection.socket.connecting && !connection.hasRequest) connection.close();
    }
  }

  close(): void {
    for (const connection of this.#open) connection.close();
  }

  #idleTo({ address }: Endpoint): Connection[] {
    let idle = this.#idle.get(address);
    if (idle === undefined) this.#idle.set(address, (idle = []));
    return idle;
  }

  #isSlow(connection: Connection): boolean {
    return this.#slow.get(connection.endpoint.address)?.connection === connection;
  }

  #keepIfOldest(connection: Connection): void {
    const { address } = connection.endpoint;
    const kept = this.#slow.get(address)?.connection;
    const leftMs = connection.startedAt + SETUP_MAX_MS - clockMs();
    if (leftMs <= 0 || (kept !== undefined && kept.startedAt <= connection.startedAt)) return;
    if (kept !== undefined) {
      this.#forgetSlow(kept);
      if (!kept.hasRequest) kept.close();
    }
    const expiry = startTimer(() => connection.close(new ConnectionReplacedError()), leftMs);
    this.#slow.set(address, { connection, expiry: expiry.unref() });
  }

  #forgetSlow(connection: Connection): void {
    if (!this.#isSlow(connection)) return;
    const { address } = connection.endpoint;
    clearTimeout(this.#slow.get(address)?.expiry);
    this.#slow.delete(address);
  }

  #connect(endpoint: Endpoint, isSingleUse: boolean): Connection {
    const connection = new Connection(endpoint, {
      // The TLS files are read again for each new connection (rule C18).
      secureContext: "host" in endpoint ? this.#options.certificates?.() : undefined,
      isPatient: this.#isPatient,
      isSingleUse,
      onSetUp: this.#onSetUp,
      onIdle: this.#onIdle,
      onClose: this.#onClose,
    });
    this.#isPatient = false;
    this.#open.add(connection);
    return connection;
  }

  readonly #onSetUp = (connection: Connection): void => {
    this.#forgetSlow(connection);
    if (connection.hasRequest) return;
    this.#onIdle(connection);
    if (!this.#options.hasOneEndpoint) return;
    // The slow connection has won the race against that of a later request, which moves over to it.
    const loser = [...this.#open].find((other) => other.isSettingUp && !other.isSingleUse);
    loser?.close(new ConnectionReplacedError());
  };

  readonly #onIdle = (connection: Connection): void => {
    const idle = this.#idleTo(connection.endpoint);
    if (connection.staysOpen || idle.length < IDLE_CONNECTIONS_MAX) idle.push(connection);
    else connection.close();
  };

  readonly #onClose = (connection: Connection, error: Error | undefined): void => {
    this.#open.delete(connection);
    this.#forgetSlow(connection);
    const idle = this.#idleTo(connection.endpoint);
    const index = idle.indexOf(connection);
    if (index >= 0) idle.splice(index, 1);
    // After a pause, Node gives up an address without looking whether it has connected (rule C23).
    this.#isPatient ||= hasTimedOutAddress(error);
  };
}
