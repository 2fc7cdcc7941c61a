// Opens a session, and extends all of its locks with one keepalive (rule C10).
import { Alarm } from "./alarm.js";
import { checkDuration, checkOptionNames, checkType } from "./config.js";
import { checkStopTime, confirm, type Renewal } from "./confirm.js";
import { formatDuration, parseDuration } from "./convert.js";
import { LostError, RefusedError } from "./errors.js";
import type { LeaseState } from "./lease-state.js";
import { Lease } from "./lease.js";
import { LocalQueue } from "./local-queue.js";
import { escapeName } from "./names.js";
import type { LeaseOptions, SessionOptions } from "./options.js";
import type { CallOptions, Rpc } from "./rpc.js";
import { Scope } from "./scope.js";
import { throwIfAborted } from "./waiting.js";
import type * as wire from "./wire.js";

export const LEASE_OPTIONS = ["signal", "ttlMs", "stopTimeMs", "owner"];

/** Checks the times that locks and sessions have in common. */
export function checkLeaseTimes({ ttlMs, stopTimeMs = 0 }: LeaseOptions): void {
  checkDuration("stopTimeMs", stopTimeMs, 0);
  if (ttlMs !== undefined) checkStopTime(stopTimeMs, checkDuration("ttlMs", ttlMs, 1));
}

/** A session whose opening fails holds no locks, so it is left to expire. */
export async function openSession(scope: Scope, options: SessionOptions): Promise<SessionLease> {
  checkOptionNames(options, [...LEASE_OPTIONS, "queueLocally"]);
  const { queueLocally = false } = options;
  checkType("queueLocally", queueLocally, "boolean");
  checkLeaseTimes(options);
  const { rpc } = scope;
  const { namespace } = rpc.config;
  const { ttlMs, stopTimeMs = 0, owner = rpc.config.owner } = options;
  const signals = [options.signal, scope.signal];
  const identity = scope.requestIds.begin();
  const ttl = ttlMs === undefined ? undefined : formatDuration(ttlMs);
  const { body, sentAt } = await rpc
    .call("sessions/open", { namespace, owner, ttl, ...identity.fields }, { signals })
    .finally(identity.finish);
  const { opened } = body;
  if (opened === undefined) {
    const code = body.refused?.reason?.replace(/^OPEN_/, "") ?? "REFUSED";
    const limit = body.refused?.limit === "" ? undefined : body.refused?.limit;
    throw new RefusedError(code, `the session was not opened: ${code}`, { limit });
  }
  const target = { namespace, session_id: opened.session_id };
  const state = await confirm(
    {
      description: "the session",
      terms: { ttlMs: parseDuration(opened.ttl), stopTimeMs },
      promised: { sentAt, remainingMs: parseDuration(opened.remaining) },
      provisional: false,
      renew: (callOptions) => keepAlive(rpc, target, callOptions),
    },
    scope.now,
    signals,
  );
  throwIfAborted(signals);
  const session = new SessionLease(scope, opened, state, queueLocally);
  session.start();
  return session;
}

async function keepAlive(
  rpc: Rpc,
  target: wire.KeepAliveRequest,
  options: CallOptions,
): Promise<Renewal & { revocations: number }> {
  const { body, sentAt } = await rpc.call("sessions/keep-alive", target, options);
  return {
    sentAt,
    remainingMs: parseDuration(body.remaining),
    refusal: body.alive === true ? undefined : (body.cause ?? "SESSION_EXPIRED"),
    revocations: Number(body.revocations ?? 0),
  };
}

function cleanupKey(name: string, isShared: boolean): string {
  return `${isShared ? "shared" : "exclusive"} ${escapeName(name)}`;
}

export class SessionLease extends Lease {
  /** The scope of the locks on this session. */
  readonly locks: Scope;
  /** Is undefined unless the session queues locally. */
  readonly queue: LocalQueue | undefined;
  /** The count from the last keepalive. */
  revocations = 0;
  /** Closing the session ends all that is on it, so nothing needs a request of its own. */
  closing = false;
  readonly #target: wire.KeepAliveRequest;
  readonly #cleanups = new Map<string, Promise<unknown>>();

  constructor(
    scope: Scope,
    opened: wire.OpenSessionResponseOpened,
    state: LeaseState,
    queueLocally: boolean,
  ) {
    const name = opened.session_fp ?? "";
    super(scope, { kind: "session", name, token: undefined }, state, new Alarm(scope.now));
    this.locks = new Scope(scope.rpc, scope.requestIds);
    this.queue = queueLocally ? new LocalQueue(this.alarm, scope.now) : undefined;
    this.#target = { namespace: scope.rpc.config.namespace, session_id: opened.session_id };
  }

  get id(): string | undefined {
    return this.#target.session_id;
  }

  /** Applies the last keepalive to a lock. */
  extend(lock: Lease): void {
    const { promisedUntil, deadline } = this.state;
    lock.state.recordKeepAlive(this.scope.now(), {
      promisedUntil,
      deadline,
      revocations: this.revocations,
    });
  }

  /** Records that a lock is being released or withdrawn, during which it cannot be requested. */
  recordCleanup(name: string, isShared: boolean, task: Promise<unknown>): void {
    const key = cleanupKey(name, isShared);
    const all = Promise.allSettled([this.#cleanups.get(key), task]).then(() => {
      if (this.#cleanups.get(key) === all) this.#cleanups.delete(key);
    });
    this.#cleanups.set(key, all);
  }

  /** Returns what a new request has to wait for. With `mayOverlap`, that is no shared claim. */
  pendingCleanup(name: string, mayOverlap: boolean): Promise<unknown> | undefined {
    if (this.#cleanups.size === 0) return undefined;
    const exclusive = this.#cleanups.get(cleanupKey(name, false));
    const shared = mayOverlap ? undefined : this.#cleanups.get(cleanupKey(name, true));
    return exclusive && shared ? Promise.all([exclusive, shared]) : (exclusive ?? shared);
  }

  protected async renew(options: CallOptions): Promise<void> {
    const renewal = await keepAlive(this.scope.rpc, this.#target, options);
    if (renewal.refusal !== undefined) {
      this.state.end(this.scope.now(), renewal.refusal);
      return;
    }
    this.state.recordRenewal(this.scope.now(), renewal);
    if (!this.isHeld()) return;
    this.revocations = renewal.revocations;
    for (const lock of this.locks.leases) {
      this.extend(lock);
      lock.poll();
    }
  }

  protected override onStop(): void {
    super.onStop();
    if (this.loss === undefined) {
      // The caller is closing the session. That is a loss only for the work that is still running.
      this.closing = true;
      this.locks.releaseIdle();
    }
    const loss = this.loss ?? new LostError(`the session "${this.subject.name}"`, "SESSION_CLOSED");
    this.locks.end(loss, loss.reason === "EXPIRED" ? "SESSION_EXPIRED" : loss.reason);
  }

  protected async sendRelease(): Promise<undefined> {
    this.closing = true;
    await this.locks.drain();
    const end = Math.max(
      this.state.promisedUntil,
      this.scope.now() + this.scope.rpc.config.timeoutMs,
    );
    const options = { deadline: () => end, background: true };
    await this.scope.rpc.call("sessions/close", this.#target, options);
    return undefined;
  }
}
