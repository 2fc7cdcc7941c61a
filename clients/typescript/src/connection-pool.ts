// Opens the connections of one client, and keeps the idle ones for later requests.
import type { SecureContext } from "node:tls";

import type { Endpoint } from "./endpoints.js";
import { Connection } from "./http-connection.js";

const IDLE_CONNECTIONS_MAX = 128;

function hasTimedOutAddress(error: Error | undefined): boolean {
  const errors = error instanceof AggregateError ? (error.errors as NodeJS.ErrnoException[]) : [];
  return errors.some(({ code }) => code === "ETIMEDOUT");
}

export class ConnectionPool {
  readonly #certificates: (() => SecureContext) | undefined;
  readonly #open = new Set<Connection>();
  /** The idle connections to each address. The last one is used first, so that the rest time out. */
  readonly #idle = new Map<string, Connection[]>();
  /** Whether the next connection waits for each address of its host without Node's own timeout. */
  #isPatient = false;

  constructor(certificates: (() => SecureContext) | undefined) {
    this.#certificates = certificates;
  }

  /** Returns an idle connection, or else a new one. It comes back by itself after a response. */
  take(endpoint: Endpoint): Connection {
    const idle = this.#idleTo(endpoint);
    for (let connection; (connection = idle.pop()) !== undefined;) {
      if (connection.isIdle) return connection;
    }
    return this.#connect(endpoint, false);
  }

  /** Returns a new connection for one request. */
  openSingleUse(endpoint: Endpoint): Connection {
    return this.#connect(endpoint, true);
  }

  countIdle(endpoint: Endpoint): number {
    return this.#idleTo(endpoint).filter((connection) => connection.isIdle).length;
  }

  /** Closes the idle TCP connections now, and those that are in use after their responses. */
  retire(): void {
    for (const connection of this.#open) if (!connection.staysOpen) connection.retire();
  }

  close(): void {
    for (const connection of this.#open) connection.close();
  }

  #idleTo({ address }: Endpoint): Connection[] {
    let idle = this.#idle.get(address);
    if (idle === undefined) this.#idle.set(address, (idle = []));
    return idle;
  }

  #connect(endpoint: Endpoint, isSingleUse: boolean): Connection {
    const connection = new Connection(endpoint, {
      // The TLS files are read again for each new connection (rule C18).
      secureContext: "host" in endpoint ? this.#certificates?.() : undefined,
      isPatient: this.#isPatient,
      isSingleUse,
      onIdle: this.#onIdle,
      onClose: this.#onClose,
    });
    this.#isPatient = false;
    this.#open.add(connection);
    return connection;
  }

  readonly #onIdle = (connection: Connection): void => {
    const idle = this.#idleTo(connection.endpoint);
    if (connection.staysOpen || idle.length < IDLE_CONNECTIONS_MAX) idle.push(connection);
    else connection.close();
  };

  readonly #onClose = (connection: Connection, error: Error | undefined): void => {
    this.#open.delete(connection);
    const idle = this.#idleTo(connection.endpoint);
    const index = idle.indexOf(connection);
    if (index >= 0) idle.splice(index, 1);
    // After a pause, Node gives up an address without looking whether it has connected (rule C23).
    this.#isPatient ||= hasTimedOutAddress(error);
  };
}
