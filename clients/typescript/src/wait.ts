// The wait of one call, which covers all of its requests and lasts through outages.
import { type HoldfastError, isTransient } from "./errors.js";
import { warn } from "./log.js";
import type { Rpc } from "./rpc.js";
import type { Scope } from "./scope.js";
import { backoffMs } from "./waiting.js";

export const RETRY_PAUSE_MAX_MS = 2000;
// A client may have thousands of waiters, and one of them speaks for all.
const WARNING_INTERVAL_MS = 60_000;
const warnedAt = new WeakMap<Rpc, number>();

export class Wait {
  readonly startedAt: number;
  /** When the time ends that the caller has given. */
  readonly end: number;
  /** The latest start of a job, at which the wait ends at the latest (rule C25). */
  deadline = Infinity;
  /** The last attempt that got no decision. */
  outage: HoldfastError | undefined;
  readonly #scope: Scope;
  #warnAt: number | undefined;
  #pauses = 0;

  constructor(scope: Scope, waitMs: number) {
    this.#scope = scope;
    this.startedAt = scope.now();
    this.end = this.startedAt + waitMs;
  }

  get leftMs(): number {
    return Math.min(this.end, this.deadline) - this.#scope.now();
  }

  /** Warns once, so that a wrong address does not look like a busy lock. A failover is too short. */
  recordOutage(name: string, error: HoldfastError): void {
    const { now, rpc } = this.#scope;
    this.outage = error;
    this.#warnAt ??= now() + rpc.config.attemptTimeoutMs;
    if (now() < this.#warnAt || this.leftMs <= 0) return;
    this.#warnAt = Infinity;
    if (now() < (warnedAt.get(rpc) ?? -Infinity) + WARNING_INTERVAL_MS) return;
    warnedAt.set(rpc, now());
    warn("HOLDFAST_OUTAGE", `the call for "${name}" is waiting for the service: ${error.message}`);
  }

  /** Returns whether the call goes on after a request has failed with this error. */
  outlasts(error: unknown): boolean {
    return isTransient(error) && this.leftMs > 0;
  }

  /** Sleeps before the next request, but not beyond the wait. */
  pause(signal: AbortSignal | undefined): Promise<void> {
    const pauseMs = backoffMs(++this.#pauses, RETRY_PAUSE_MAX_MS);
    return this.#scope.sleep(Math.min(pauseMs, this.leftMs), signal);
  }
}
