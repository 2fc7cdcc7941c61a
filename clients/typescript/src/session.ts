import type { Held } from "./lock.js";
import { Locker } from "./locker.js";
import type { SessionLease } from "./session-lease.js";
import { cancelDropWarning, warnIfDropped } from "./warnings.js";

/**
 * One lease that many locks share, so that one keepalive renews them all. If the session is lost,
 * so are its locks, and its waiting requests fail. Create one with `Client.openSession`.
 */
export class Session extends Locker implements Held, AsyncDisposable {
  readonly signal: Held["signal"];
  readonly isHeld: Held["isHeld"];
  readonly check: Held["check"];
  readonly remainingMs: Held["remainingMs"];
  readonly #lease: SessionLease;

  /** @internal */
  constructor(lease: SessionLease) {
    super({ scope: lease.locks, session: lease });
    this.signal = lease.signal;
    this.isHeld = () => lease.isHeld();
    this.check = () => lease.check();
    this.remainingMs = () => lease.remainingMs();
    this.#lease = lease;
    warnIfDropped(this, [lease]);
  }

  /**
   * Ends the session and releases its locks. A function that still runs under one of them is told
   * that its lock is lost, and the session ends after that function has. This waits for at most
   * `timeoutMs`, and never fails.
   */
  async close(): Promise<void> {
    cancelDropWarning([this.#lease]);
    await this.#lease.release();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
