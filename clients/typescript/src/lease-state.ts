// The decisions about one lease or session (rules C1, C4, C9, C10 and C24). This file does no I/O
// and reads no clock. All times are milliseconds on the clock of `clockMs`.

/** A response that promises a lease for `remainingMs` from when its request was sent. */
export interface Promised {
  sentAt: number;
  remainingMs: number;
}

/** What a session knows after a keepalive. */
export interface SessionView {
  promisedUntil: number;
  deadline: number;
  revocations: number;
}

export interface LeaseTerms {
  ttlMs: number;
  stopTimeMs: number;
  /** For a lock on a session, the session's revocations before the lock was requested. */
  revocations?: number | undefined;
  /** Returns a number from 0 to 1, which spreads the renewals of many clients. */
  random?: () => number;
}

const CLOCK_DRIFT = 0.05;
// The promises of an agent that is cut off get ever shorter, which must not cause a busy loop.
const RENEWAL_INTERVAL_MIN_MS = 10;

/** Returns how long a full promise can be used if the work needs no time to stop. */
export function usableMs(ttlMs: number): number {
  return ttlMs * (1 - CLOCK_DRIFT);
}

/** Returns the time limit for one attempt to renew a lease. */
export function renewalTimeoutMs(ttlMs: number): number {
  return Math.min(Math.max(ttlMs / 6, 20), 3000);
}

export class LeaseState {
  readonly ttlMs: number;
  readonly stopTimeMs: number;
  /** The end of the maximum hold, which no renewal moves. */
  holdUntil = Infinity;
  readonly #random: () => number;
  #promisedUntil = -Infinity;
  #renewAt = Infinity;
  #revocation: string | undefined;
  #endReason: string | undefined;
  #session: SessionView | undefined;
  /** The latest count of the session's revocations that is known not to include this lock. */
  #clearedRevocations: number | undefined;

  constructor(terms: LeaseTerms, promised: Promised) {
    this.ttlMs = terms.ttlMs;
    this.stopTimeMs = terms.stopTimeMs;
    this.#random = terms.random ?? Math.random;
    this.#clearedRevocations = terms.revocations;
    this.#extend(promised);
  }

  /** The end of the longest promise. The service grants the lock to nobody else before then. */
  get promisedUntil(): number {
    return this.#promisedUntil;
  }

  /** The local deadline, at which the lease is lost unless it has been renewed. */
  get deadline(): number {
    return Math.min(this.#usableUntil, this.holdUntil);
  }

  get #usableUntil(): number {
    const own = this.#promisedUntil - this.ttlMs * CLOCK_DRIFT - this.stopTimeMs;
    return Math.min(own, this.#session?.deadline ?? Infinity);
  }

  /** When the next renewal is due. That is never while keepalives extend the lease. */
  get renewAt(): number {
    if (this.#endReason !== undefined || this.#revocation !== undefined) return Infinity;
    if (this.#clearedRevocations === undefined) return this.#renewAt;
    const revocations = this.#session?.revocations ?? this.#clearedRevocations;
    return revocations === this.#clearedRevocations ? Infinity : -Infinity;
  }

  /** `BROKEN` or `HOLD_LIMIT` if the service has said that it will not renew the lease again. */
  get revocation(): string | undefined {
    return this.#revocation;
  }

  /** Returns why the lease has ended, or undefined while it is held. An end is final. */
  endReason(now: number): string | undefined {
    if (now >= this.deadline) {
      if (this.holdUntil <= this.#usableUntil) this.#endReason ??= "HOLD_LIMIT";
      const sessionExpired = now >= (this.#session?.deadline ?? Infinity);
      this.#endReason ??= this.#revocation ?? (sessionExpired ? "SESSION_EXPIRED" : "EXPIRED");
    }
    return this.#endReason;
  }

  /** Ends the lease, unless it has already ended for another reason. */
  end(now: number, reason: string): void {
    this.#endReason = this.endReason(now) ?? reason;
  }

  /** Records a renewal. `revocations` is the session's count before the renewal was sent. */
  recordRenewal(now: number, promised: Promised, revocations?: number): void {
    if (this.endReason(now) !== undefined) return;
    this.#clearedRevocations = revocations;
    this.#extend(promised);
    this.#followSession();
  }

  /** Records that the service has refused a renewal. */
  recordRefusal(now: number, cause: string, promised: Promised): void {
    if (cause !== "REVOKING" && cause !== "HOLD_LIMIT") {
      this.end(now, cause);
    } else if (this.endReason(now) === undefined) {
      this.#revocation = cause === "REVOKING" ? "BROKEN" : cause;
      this.#extend(promised);
    }
  }

  /** Records the latest keepalive of the session that this lock is on. */
  recordKeepAlive(now: number, session: SessionView): void {
    if (this.endReason(now) !== undefined) return;
    this.#session = session;
    this.#followSession();
  }

  #followSession(): void {
    if (this.#session === undefined || this.#revocation !== undefined) return;
    if (this.#session.revocations !== this.#clearedRevocations) return;
    this.#promisedUntil = Math.max(this.#promisedUntil, this.#session.promisedUntil);
  }

  #extend({ sentAt, remainingMs }: Promised): void {
    this.#promisedUntil = Math.max(this.#promisedUntil, sentAt + remainingMs);
    // With a long stop time, the deadline would come before a third of the promise has passed.
    const interval = Math.min(remainingMs / 3, (this.#usableUntil - sentAt) / 2);
    const jittered = interval * (1 - 0.1 * this.#random());
    this.#renewAt = sentAt + Math.max(jittered, RENEWAL_INTERVAL_MIN_MS);
  }
}
