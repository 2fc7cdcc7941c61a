// Runs a `LeaseState`: sends its renewals, reports its loss, and releases it (rules C3 to C12).
import type { Alarm } from "./alarm.js";
import type { Clock } from "./clock.js";
import { LostError } from "./errors.js";
import { type LeaseState, renewalTimeoutMs } from "./lease-state.js";
import type { StateEvent } from "./options.js";
import type { CallOptions, Rpc } from "./rpc.js";
import { waitAtMost } from "./waiting.js";

export type Subject = Pick<StateEvent, "kind" | "name" | "token">;

/** What a lease needs from the client or the session that it belongs to. */
export interface LeaseScope {
  readonly rpc: Rpc;
  readonly now: Clock;
  add(lease: Lease): void;
  remove(lease: Lease): void;
  addCleanup(task: Promise<unknown>): void;
}

// The usual cause of a loss is an unreachable service, and the caller should hear of it soon.
const LOST_RELEASE_WAIT_MS = 1000;
// A renewal needs two turns of the event loop. After a pause of this share of the TTL, more pauses
// may follow, so the renewal does not wait until it is due (rule C23).
const LONG_PAUSE_SHARE = 0.1;

/** A lock, a leadership or a session that this client has obtained. */
export abstract class Lease {
  readonly state: LeaseState;
  readonly subject: Subject;
  /** Whether a function runs under the lease, which only the end of that function may release. */
  hasWork = false;
  protected readonly scope: LeaseScope;
  readonly alarm: Alarm;
  /** A signal is expensive, so this is created only when somebody reads or aborts it. */
  #controller: AbortController | undefined;
  #loss: LostError | undefined;
  #lastFailure: Error | undefined;
  #renewing = false;
  #hasPaused = false;
  #stopped = false;
  #release: Promise<boolean> | undefined;

  constructor(scope: LeaseScope, subject: Subject, state: LeaseState, alarm: Alarm) {
    this.scope = scope;
    this.subject = subject;
    this.state = state;
    this.alarm = alarm;
  }

  /** Sends one renewal with its retries, and records the response in `state`. */
  protected abstract renew(options: CallOptions): Promise<void>;

  /** Sends the release. Returns a reason if the response shows that the lease was lost earlier. */
  protected abstract sendRelease(): Promise<string | undefined>;

  /** Aborts with the loss, or with the reason that `interrupt` was given. */
  get signal(): AbortSignal {
    return this.#getController().signal;
  }

  get loss(): LostError | undefined {
    return this.#loss;
  }

  /** Begins to renew the lease. */
  start(): void {
    this.scope.add(this);
    this.#notify("held");
    this.poll();
  }

  /** Reads the clock, and reports the loss if the deadline has passed. */
  isHeld(): boolean {
    if (this.#stopped) return false;
    const reason = this.state.endReason(this.scope.now());
    if (reason !== undefined) this.#reportLoss(reason);
    return reason === undefined;
  }

  check(): void {
    if (!this.isHeld()) throw this.#loss ?? this.#createLoss("RELEASED");
  }

  remainingMs(): number {
    return this.isHeld() ? Math.max(this.state.deadline - this.scope.now(), 0) : 0;
  }

  /** Does what is due, and sets the alarm for what comes next. */
  poll(pauseMs = 0): void {
    if (!this.isHeld()) return;
    this.#hasPaused ||= pauseMs > this.state.ttlMs * LONG_PAUSE_SHARE;
    const isDue = this.state.renewAt < (this.#hasPaused ? Infinity : this.scope.now());
    if (isDue && !this.#renewing) void this.#runRenewal();
    const renewAt = this.#renewing ? Infinity : this.state.renewAt;
    this.alarm.wakeAt(this, Math.min(renewAt, this.state.deadline));
  }

  /** Reports the loss and stops the renewals, but does not release the lease. */
  lose(reason: string): void {
    this.state.end(this.scope.now(), reason);
    this.isHeld();
  }

  /** Tells the work to stop. The lease is still renewed until the work has done so. */
  interrupt(reason: unknown): void {
    this.#getController().abort(reason);
  }

  /** Returns whether the lease was held until now. It never fails. */
  release(): Promise<boolean> {
    if (this.#release !== undefined) return this.#release;
    const held = this.isHeld();
    this.#stop();
    // Both calls above can run abort listeners, which may have called this function in turn.
    return (this.#release ??= this.#runRelease(held));
  }

  /** Is called once, when the lease is lost or its release begins. */
  protected onStop(): void {
    this.alarm.remove(this);
  }

  async #runRelease(held: boolean): Promise<boolean> {
    const sent = this.sendRelease().catch(() => undefined);
    this.scope.addCleanup(sent);
    this.scope.remove(this);
    const { config, transport } = this.scope.rpc;
    const limitMs = held && !transport.isDown ? config.timeoutMs : LOST_RELEASE_WAIT_MS;
    const reason = await waitAtMost(sent, limitMs);
    if (!held) return false;
    if (reason === undefined) this.#notify("released");
    else this.#reportLoss(reason);
    return reason === undefined;
  }

  async #runRenewal(): Promise<void> {
    this.#renewing = true;
    this.#hasPaused = false;
    try {
      await this.renew({
        deadline: () => (this.#stopped ? -Infinity : this.state.deadline),
        attemptTimeoutMs: renewalTimeoutMs(this.state.ttlMs),
        persistent: true,
        renewalTtlMs: this.state.ttlMs,
        background: true,
        onFailure: (error) => (this.#lastFailure = error),
      });
      this.#lastFailure = undefined;
      if (this.isHeld() && this.state.revocation !== undefined) {
        this.#notify("revoking", this.state.revocation);
      }
    } catch {
      // A persistent call fails only at the deadline, and the poll below reports that.
    }
    this.#renewing = false;
    this.poll();
  }

  #getController(): AbortController {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      checkOnRead(this.#controller.signal, () => this.isHeld());
    }
    return this.#controller;
  }

  #stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.onStop();
  }

  #reportLoss(reason: string): void {
    this.#loss = this.#createLoss(reason);
    this.#stop();
    this.#notify("lost", reason);
    this.#getController().abort(this.#loss);
  }

  #createLoss(reason: string): LostError {
    const { kind, name } = this.subject;
    const options = this.#lastFailure && { cause: this.#lastFailure };
    return new LostError(`the ${kind} "${name}"`, reason, options);
  }

  #notify(state: StateEvent["state"], reason?: string): void {
    this.scope.rpc.config.onStateChange?.({ ...this.subject, state, reason });
  }
}

const CHECK = Symbol("check");

type CheckedSignal = AbortSignal & { [CHECK]: () => unknown };

function readChecked(signal: CheckedSignal, property: "aborted" | "reason"): unknown {
  signal[CHECK]();
  return Reflect.get(AbortSignal.prototype, property, signal);
}

// All signals share these functions. With its own, each would get a slow representation in V8.
const CHECKED_MEMBERS: PropertyDescriptorMap = {
  aborted: {
    get(this: CheckedSignal) {
      return readChecked(this, "aborted");
    },
  },
  reason: {
    get(this: CheckedSignal) {
      return readChecked(this, "reason");
    },
  },
  throwIfAborted: {
    value(this: CheckedSignal) {
      if (this.aborted) throw this.reason;
    },
  },
};

/** Makes a signal call `check` before it answers, since its timer may be overdue (rule C3). */
export function checkOnRead(signal: AbortSignal, check: () => unknown): void {
  (signal as CheckedSignal)[CHECK] = check;
  Object.defineProperties(signal, CHECKED_MEMBERS);
}
