// The requests about one granted lock, and the lease that keeps it.
import { Alarm } from "./alarm.js";
import type { Renewal } from "./confirm.js";
import { parseDuration } from "./convert.js";
import type { LeaseState } from "./lease-state.js";
import { Lease } from "./lease.js";
import type { Turn } from "./local-queue.js";
import type { LockOptions } from "./options.js";
import type { CallOptions, Reply } from "./rpc.js";
import type { Scope } from "./scope.js";
import type { SessionLease } from "./session-lease.js";
import type { Share } from "./types.js";
import type { Wait } from "./wait.js";
import type * as wire from "./wire.js";

/** Where a lock is requested: directly on a client, or on one of its sessions. */
export interface Origin {
  scope: Scope;
  session?: SessionLease;
}

export interface LockRequest {
  name: string;
  /** A request with a value is a campaign. */
  value?: string;
  options: LockOptions;
  /** Whether a function is going to run under the lock. */
  hasWork: boolean;
  /** Is undefined for an exclusive request. */
  share: Share | undefined;
  wait: Wait;
  /** The call's place among the others of a session that queues locally. */
  turn?: Turn | undefined;
}

/**
 * Returns the options of a request that gives something up. On a session, keepalives would keep a
 * lock forever, so the request goes on until the session ends (rules C7 and C11).
 */
export function cleanupOptions({ scope, session }: Origin, leaseEnd: number): CallOptions {
  const end = Math.max(leaseEnd, scope.now() + scope.rpc.config.timeoutMs);
  const deadline = () => {
    if (session?.closing === true) return -Infinity;
    return session?.isHeld() === true ? Infinity : end;
  };
  return { deadline, background: true, persistent: session !== undefined };
}

export class Grant {
  readonly origin: Origin;
  readonly kind: "lock" | "leadership";
  readonly name: string;
  /** The name as the caller has spelled it. */
  readonly requestedName: string;
  readonly owner: string;
  readonly token: number;
  readonly fence: string;
  readonly shared: boolean;
  readonly slot: number | undefined;
  readonly slotFence: string | undefined;
  readonly #target: wire.RenewRequest;

  constructor(
    origin: Origin,
    { name, value, options }: LockRequest,
    response: wire.AcquireResponse,
  ) {
    const {
      lease_id,
      fencing_token = "0",
      fence = "",
      shared,
      slot,
      slot_fence,
    } = response.granted ?? {};
    this.origin = origin;
    this.kind = value === undefined ? "lock" : "leadership";
    this.name = response.name ?? "";
    this.requestedName = name;
    this.owner = options.owner ?? origin.scope.rpc.config.owner;
    this.token = Number(fencing_token);
    this.shared = shared !== undefined;
    this.fence = fence;
    this.slot = slot;
    this.slotFence = slot_fence;
    this.#target = { namespace: origin.scope.rpc.config.namespace, resource: name, lease_id };
  }

  async renew(options: CallOptions): Promise<Renewal> {
    const { body, sentAt } = await this.origin.scope.rpc.call("locks/renew", this.#target, options);
    const { renewed, not_renewed: refused } = body;
    if (renewed === undefined) {
      const refusal = refused?.cause ?? "CAUSE_UNSPECIFIED";
      return { sentAt, remainingMs: parseDuration(refused?.remaining), refusal };
    }
    const ttlMs = this.origin.session?.state.ttlMs ?? parseDuration(renewed.ttl);
    return { sentAt, remainingMs: parseDuration(renewed.remaining), ttlMs, refusal: undefined };
  }

  release(leaseEnd: number): Promise<Reply<wire.ReleaseResponse>> {
    const { scope, session } = this.origin;
    const operation = this.kind === "lock" ? "locks/release" : "elections/resign";
    const reply = scope.rpc.call(operation, this.#target, cleanupOptions(this.origin, leaseEnd));
    scope.addCleanup(reply);
    session?.recordCleanup(this.requestedName, this.shared, reply);
    return reply;
  }

  async proclaim(value: string, options: CallOptions): Promise<wire.ProclaimResponse> {
    const request = { ...this.#target, value };
    return (await this.origin.scope.rpc.call("elections/proclaim", request, options)).body;
  }

  async recordRun(
    due: wire.CheckRunResponseDue,
    options: CallOptions,
  ): Promise<wire.RecordRunResponse> {
    const request = { ...this.#target, ...due };
    return (await this.origin.scope.rpc.call("locks/record-run", request, options)).body;
  }
}

/** A lock or a leadership. On a session, it shares the session's timer and keepalives. */
export class LockLease extends Lease {
  readonly grant: Grant;
  readonly #turn: Turn | undefined;

  constructor(grant: Grant, state: LeaseState, { hasWork, turn }: LockRequest) {
    const { kind, name, token, origin } = grant;
    const alarm = origin.session?.alarm ?? new Alarm(origin.scope.now);
    super(origin.scope, { kind, name, token }, state, alarm);
    this.grant = grant;
    this.hasWork = hasWork;
    this.#turn = turn;
  }

  /** Starts the maximum hold, if there is one (rule C24). */
  limitHold(maxHoldMs: number | undefined): void {
    if (maxHoldMs === undefined) return;
    this.state.holdUntil = this.scope.now() + maxHoldMs;
    this.poll();
  }

  async proclaim(value: string, signal: AbortSignal | undefined): Promise<void> {
    this.check();
    const response = await this.grant.proclaim(value, { signals: [signal, this.signal] });
    if (response.proclaimed === true) return;
    this.lose(response.cause ?? "CAUSE_UNSPECIFIED");
    this.check();
  }

  protected async renew(options: CallOptions): Promise<void> {
    const revocations = this.grant.origin.session?.revocations;
    const renewal = await this.grant.renew(options);
    if (renewal.refusal === undefined)
      this.state.recordRenewal(this.scope.now(), renewal, revocations);
    else this.state.recordRefusal(this.scope.now(), renewal.refusal, renewal);
  }

  protected async sendRelease(): Promise<string | undefined> {
    const reply = this.grant.release(this.state.promisedUntil);
    // The next call waits for that reply, as for every cleanup of its lock.
    this.#turn?.leave();
    const { body, repeated } = await reply;
    if (body.released === true) return undefined;
    // A repeated release may find its lease already forgotten.
    if (body.cause === "NEVER_HELD") return repeated ? undefined : body.cause;
    // After the deadline, the lease may have run out while the release was on its way.
    const endedEarly =
      this.scope.now() < this.state.deadline ||
      (body.cause === "BROKEN" && this.state.revocation === undefined) ||
      body.cause === "NAMESPACE_DELETED";
    return endedEarly ? body.cause : undefined;
  }
}
