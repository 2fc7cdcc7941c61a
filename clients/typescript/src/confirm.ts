// Makes sure that a new lease is usable before the caller gets it (rules C1 and C6).
import type { Clock } from "./clock.js";
import { InvalidArgumentError, RefusedError } from "./errors.js";
import {
  LeaseState,
  type LeaseTerms,
  type Promised,
  renewalTimeoutMs,
  usableMs,
} from "./lease-state.js";
import type { CallOptions } from "./rpc.js";
import { type Signals, throwIfAborted } from "./waiting.js";

/** The response to a renewal or a keepalive. */
export interface Renewal extends Promised {
  /** Why the lease was not renewed. */
  refusal: string | undefined;
  ttlMs?: number;
}

export interface NewLease {
  /** The lease in the words of an error message. */
  description: string;
  terms: LeaseTerms;
  promised: Promised;
  provisional: boolean;
  renew(options: CallOptions): Promise<Renewal>;
}

export function checkStopTime(stopTimeMs: number, ttlMs: number): void {
  if (stopTimeMs < usableMs(ttlMs)) return;
  const problem = `a stop time of ${stopTimeMs} ms leaves no time for work`;
  throw new InvalidArgumentError("stopTimeMs", `less than ${usableMs(ttlMs)}`, problem);
}

/** Returns the state of a lease that is held. If this fails, the lease must be released. */
export async function confirm(lease: NewLease, now: Clock, signals: Signals): Promise<LeaseState> {
  let { terms, promised, provisional } = lease;
  const attemptTimeoutMs = renewalTimeoutMs(terms.ttlMs);
  const end = now() + Math.max(promised.remainingMs, 2 * attemptTimeoutMs);
  const ended = (reason: string, options?: ErrorOptions) => {
    const message = `${lease.description} ended before it could be used: ${reason}`;
    return new RefusedError("ENDED", message, { reason }, options);
  };
  for (;;) {
    if (!provisional) {
      checkStopTime(terms.stopTimeMs, terms.ttlMs);
      const state = new LeaseState(terms, promised);
      if (state.endReason(now()) === undefined) return state;
    }
    let renewal: Renewal;
    try {
      renewal = await lease.renew({
        signals,
        attemptTimeoutMs,
        persistent: true,
        renewalTtlMs: terms.ttlMs,
        deadline: () => end,
      });
    } catch (cause) {
      throwIfAborted(signals);
      throw ended("UNCONFIRMED", { cause });
    }
    if (renewal.refusal !== undefined) throw ended(renewal.refusal);
    // An agent that is cut off can renew a lease by too little. Asking at once would not help.
    if (renewal.remainingMs <= terms.ttlMs - usableMs(terms.ttlMs) + terms.stopTimeMs) {
      checkStopTime(terms.stopTimeMs, renewal.ttlMs ?? terms.ttlMs);
      throw ended("EXPIRED");
    }
    terms = { ...terms, ttlMs: renewal.ttlMs ?? terms.ttlMs };
    promised = renewal;
    provisional = false;
  }
}
