import { Client } from "../client.js";
import { clockMs } from "../clock.js";
import { checkDuration, checkType, resolveConfig } from "../config.js";
import { NotFoundError } from "../errors.js";
import type { Lease } from "../lease.js";
import { escapeName } from "../names.js";
import type { ClientOptions } from "../options.js";
import { RequestIds } from "../request-ids.js";
import { Rpc } from "../rpc.js";
import { Scope } from "../scope.js";
import { SessionLease } from "../session-lease.js";
import { letEventLoopPoll } from "../waiting.js";
import { MemoryTransport } from "./memory-transport.js";
import type { PoolOptions } from "./pools.js";

const START = Date.UTC(2030, 0, 1);
// A program that sends requests in a loop never comes to rest.
const SETTLING_ROUNDS_MAX = 50;

let services = 0;

/**
 * A small model of the service for tests, which real clients reach without sockets. It has the
 * default policy without a lock-delay, and every namespace exists. Its clock starts at
 * 2030-01-01T00:00:00Z.
 */
export class MemoryService {
  readonly #address = `memory:${++services}`;
  #offset = START - clockMs();
  readonly #now = () => clockMs() + this.#offset;
  readonly #transport = new MemoryTransport(this.#now);
  readonly #scopes: Scope[] = [];

  /** Returns a new client of this service. It ignores `endpoints` and the `HOLDFAST_*` variables. */
  client(options: ClientOptions = {}): Client {
    const endpoints = [{ address: this.#address, socketPath: "" }];
    const rpc = new Rpc({ ...resolveConfig(options, {}), endpoints }, this.#transport, this.#now);
    const scope = new Scope(rpc, new RequestIds());
    this.#scopes.push(scope);
    return new Client(scope);
  }

  /** Creates or replaces a rate limit pool, which has a full bucket for each key. */
  setPool(name: string, options: PoolOptions): void {
    this.#transport.pools.set(name, options);
  }

  /**
   * While the service is unavailable, calls without a wait fail at once and nothing is renewed. The
   * others go on until their waits end, and waiters keep their places.
   */
  setAvailable(available: boolean): void {
    checkType("available", available, "boolean");
    this.#transport.isDown = !available;
    this.#transport.locks.setSuspended(!available);
    this.#transport.poll();
  }

  /**
   * Tells each holder of a lock that it is lost with the reason `BROKEN`, and then passes it on.
   *
   * @throws NotFoundError if no client holds the lock.
   */
  async lose(name: string): Promise<void> {
    const resource = escapeName(name);
    await this.#settle();
    const { locks } = this.#transport;
    const tokens = locks.tokensOf(resource);
    if (tokens.length === 0) throw new NotFoundError(`nobody holds the lock "${name}"`);
    const leases = this.#heldLeases();
    for (const token of tokens) leases.get(token)?.lose("BROKEN");
    locks.break(resource);
    this.#transport.poll();
    await this.#settle();
  }

  /**
   * Moves the time of the service and its clients forward, but not that of your own timers. While
   * the service is available, holders keep their locks as if they had renewed them.
   */
  async advance(durationMs: number): Promise<void> {
    checkDuration("durationMs", durationMs, 0);
    await this.#settle();
    // Each step ends at an event, so that the clients can react before more time passes.
    for (let leftMs = durationMs; leftMs > 0;) {
      const leases = this.#heldLeases();
      const kept = this.#transport.isDown ? new Map<string, Lease>() : leases;
      let next = this.#transport.locks.nextTimeout(kept);
      for (const { state } of kept.values()) next = Math.min(next, state.holdUntil);
      const stepMs = Math.min(Math.max(next - this.#now(), 0), leftMs);
      this.#keepUntil(this.#now() + stepMs, kept);
      this.#offset += stepMs;
      leftMs -= stepMs;
      // A holder hears of a loss before the service grants its lock to another.
      for (const alarm of new Set([...leases.values()].map((lease) => lease.alarm))) alarm.look();
      for (const scope of this.#scopes) scope.wakeSleepers();
      this.#transport.poll();
      await this.#settle();
    }
  }

  /** Returns what the clients hold, by the IDs under which the service knows it. */
  #heldLeases(): Map<string | undefined, Lease> {
    const leases = this.#scopes
      .flatMap((scope) => [...scope.leases])
      .flatMap((lease) => (lease instanceof SessionLease ? [lease, ...lease.locks.leases] : lease))
      .filter((lease) => lease.isHeld());
    const idOf = ({ subject }: Lease) => String(subject.token ?? subject.name);
    return new Map(leases.map((lease) => [idOf(lease), lease]));
  }

  /** Stands for all renewals until `time`, which would take too long one by one. */
  #keepUntil(time: number, leases: ReadonlyMap<string | undefined, Lease>): void {
    for (const [id, expiry] of this.#transport.locks.expiries()) {
      const lease = leases.get(id);
      if (lease === undefined) continue;
      expiry.at = time + expiry.ttlMs;
      lease.state.recordRenewal(this.#now(), { sentAt: time, remainingMs: expiry.ttlMs });
      if (lease instanceof SessionLease) for (const lock of lease.locks.leases) lease.extend(lock);
    }
  }

  /** Lets the clients process their responses, and send the requests that follow from them. */
  async #settle(): Promise<void> {
    for (let round = 0; round < SETTLING_ROUNDS_MAX; round++) {
      const { requests } = this.#transport;
      // A rate limit request lets the event loop poll once before it is sent.
      await letEventLoopPoll();
      await letEventLoopPoll();
      if (requests === this.#transport.requests) return;
    }
  }
}
