// Acquires one lock or leadership, and leaves nothing behind if that fails (rules C5 to C7).
import { checkDuration, checkOptionNames, checkType } from "./config.js";
import { confirm } from "./confirm.js";
import { formatDuration, parseDuration, toRefusedError } from "./convert.js";
import { InvalidArgumentError, RefusedError, UnknownOutcomeError } from "./errors.js";
import { cleanupOptions, Grant, LockLease, type LockRequest, type Origin } from "./grant.js";
import type { LockOptions } from "./options.js";
import type { CallOptions, Reply } from "./rpc.js";
import { checkLeaseTimes, LEASE_OPTIONS } from "./session-lease.js";
import { readShare, SHARE_OPTIONS } from "./share.js";
import { RETRY_PAUSE_MAX_MS, Wait } from "./wait.js";
import { backoffMs, type Signals, sleep, throwIfAborted, waitAtMost } from "./waiting.js";
import { warnOfSelfWait } from "./warnings.js";
import type * as wire from "./wire.js";

export const EXCLUSIVE_OPTIONS = [...LEASE_OPTIONS, "waitMs", "metadata", "maxHoldMs"];
const LOCK_OPTIONS = [...EXCLUSIVE_OPTIONS, ...SHARE_OPTIONS];

// This is the default of a namespace's `wait_max`.
const LONGEST_WAIT_MS = 3_600_000;
// The service's refusal at a job's deadline needs this long to arrive, and saves a cancellation.
const DEADLINE_GRACE_MS = 1000;
const PERMANENT_REFUSALS = ["FENCING_REQUIRED", "SESSION_ENDED", "ALREADY_HELD", "ALREADY_WAITING"];
// These causes show that somebody has ended a request or its lease on purpose.
const DELIBERATE_CAUSES = ["CANCELLED", "BROKEN", "REVOKING"];
// This limits the rate if every request loses its place at once.
const REQUEUE_PAUSE_MS = 50;
const UNIT_MS: Readonly<Record<string, number>> = { h: 3_600_000, m: 60_000, s: 1000, ms: 1 };

export function checkLockOptions({ session }: Origin, options: LockOptions): void {
  checkOptionNames(options, LOCK_OPTIONS);
  checkLeaseTimes(options);
  if (options.waitMs !== Infinity) checkDuration("waitMs", options.waitMs ?? 0, 0);
  if (options.maxHoldMs !== undefined) checkDuration("maxHoldMs", options.maxHoldMs, 1);
  if (session === undefined) return;
  if (options.maxHoldMs !== undefined) {
    const problem = "the session's keepalives would keep the lock";
    throw new InvalidArgumentError("maxHoldMs", "no value on a session", problem);
  }
  if (options.ttlMs !== undefined) {
    throw new InvalidArgumentError("ttlMs", "no value on a session", "the session sets the TTL");
  }
  // A longer one could pass between two keepalives, since they are planned for the session's.
  const longestMs = Math.max(session.state.stopTimeMs, session.state.ttlMs / 2);
  if ((options.stopTimeMs ?? 0) > longestMs) {
    const problem = "such a long stop time must be given to the session";
    throw new InvalidArgumentError("stopTimeMs", `at most ${longestMs}`, problem);
  }
}

/** Returns a lease that is held and being renewed. A call with other requests passes its wait. */
export function acquire(
  origin: Origin,
  { name, value, options, hasWork }: Omit<LockRequest, "share" | "turn" | "wait">,
  callWait?: Wait,
): Promise<LockLease> {
  checkType("name", name, "string");
  checkLockOptions(origin, options);
  const share = readShare(options);
  const { waitMs = 0 } = options;
  if (waitMs > 0) warnOfSelfWait(origin, name, share !== undefined);
  const turn = origin.session?.queue?.enter(name, waitMs > 0, share !== undefined);
  const wait = callWait ?? new Wait(origin.scope, waitMs);
  const request = { name, value, options, hasWork, share, turn, wait };
  const lease =
    waitMs === Infinity || wait.deadline < wait.end
      ? acquireEventually(origin, request)
      : acquireWithin(origin, request, waitMs);
  if (turn !== undefined) lease.then(turn.recordGrant, turn.leave);
  // Closing must wait for the withdrawal, which starts only when this fails.
  origin.scope.addCleanup(lease);
  return lease;
}

/** Queues again with a new request ID while the waiter loses its place and has time (rule C19). */
async function acquireWithin(origin: Origin, request: LockRequest, waitMs: number) {
  const { now, signal } = origin.scope;
  const signals = [request.options.signal, signal];
  const end = now() + waitMs;
  for (let isFirst = true; ; isFirst = false) {
    if (request.turn !== undefined && !(await request.turn.wait(end, signals))) {
      throw toRefusedError(request.name, { code: "WAIT_TIMEOUT" });
    }
    const isWhole = waitMs === 0 || (isFirst && request.turn === undefined);
    const leftMs = isWhole ? waitMs : Math.max(Math.floor(end - now()), 1);
    try {
      return await acquireOnce(origin, request, leftMs);
    } catch (error) {
      if (now() + REQUEUE_PAUSE_MS >= end) throw error;
      if (hasLostItsPlace(origin, error)) await sleep(REQUEUE_PAUSE_MS, { signals });
      else if (request.wait.outlasts(error)) await request.wait.pause(request.options.signal);
      else throw error;
    }
  }
}

/** Returns whether a request has failed only because it was out of touch or was overtaken. */
function hasLostItsPlace({ session }: Origin, error: unknown): boolean {
  if (!(error instanceof RefusedError)) return false;
  if (DELIBERATE_CAUSES.includes(error.reason ?? "")) return false;
  // A session that the request did not name is that of an agent.
  if (error.code === "SESSION_ENDED") return session === undefined;
  // A call without a wait does not queue locally, and may have reached the service first.
  if (error.code === "ALREADY_HELD") return session?.queue !== undefined;
  return error.code === "CANCELLED" || error.code === "ENDED";
}

/** Makes one request after another, since the namespace limits the wait of each. */
async function acquireEventually(origin: Origin, request: LockRequest): Promise<LockLease> {
  const signals = [request.options.signal, origin.scope.signal];
  let waitMs = LONGEST_WAIT_MS;
  for (const { wait } = request; ;) {
    try {
      return await acquireWithin(origin, request, Math.min(waitMs, Math.max(wait.leftMs, 1)));
    } catch (error) {
      throwIfAborted(signals);
      if (wait.leftMs <= 0) throw error;
      const refusal = error instanceof RefusedError ? error : undefined;
      if (refusal?.reason === "CANCELLED" && request.value === undefined) throw error;
      const allowedMs = longestWaitOf(error);
      if (allowedMs < waitMs) {
        waitMs = allowedMs;
      } else if (refusal ? !PERMANENT_REFUSALS.includes(refusal.code) : wait.outlasts(error)) {
        if (refusal?.code !== "WAIT_TIMEOUT") await wait.pause(request.options.signal);
      } else {
        throw error;
      }
    }
  }
}

/** Returns the namespace's `wait_max` if the error names it, in a limit such as "0s to 90s". */
function longestWaitOf(error: unknown): number {
  if (!(error instanceof InvalidArgumentError) || error.field !== "wait") return Infinity;
  const [, amount, unit = ""] = / to (\d+)(h|m|s|ms)$/.exec(error.limit) ?? [];
  return amount === undefined ? Infinity : Number(amount) * (UNIT_MS[unit] ?? 1);
}

async function acquireOnce(origin: Origin, request: LockRequest, waitMs: number) {
  const { scope, session } = origin;
  const signals = [request.options.signal, scope.signal];
  const deadline = Math.min(
    scope.now() + waitMs + scope.rpc.config.timeoutMs,
    request.wait.deadline + DEADLINE_GRACE_MS,
  );
  const { share } = request;
  // Shared claims do not conflict, unless a request without a wait needs the other's permits.
  const mayOverlap = share !== undefined && waitMs > 0;
  const cleanup = session?.pendingCleanup(request.name, mayOverlap);
  // Until that has ended, the service would say that the session already holds the lock.
  if (cleanup !== undefined) await waitAtMost(cleanup, deadline - scope.now(), { signals });
  session?.check();
  const revocations = session?.revocations;
  const reply = await new Acquisition(origin, request, waitMs).run(signals, deadline);
  const { granted, refused = {} } = reply.body;
  if (granted === undefined) {
    if (refused.code === "SESSION_ENDED") session?.lose("SESSION_ENDED");
    throw toRefusedError(request.name, refused);
  }

  const grant = new Grant(origin, request, reply.body);
  const remainingMs = parseDuration(granted.remaining);
  const ttlMs = session?.state.ttlMs ?? parseDuration(granted.ttl);
  const stopTimeMs = Math.max(request.options.stopTimeMs ?? 0, session?.state.stopTimeMs ?? 0);
  try {
    const state = await confirm(
      {
        description: `the ${grant.kind} "${grant.name}"`,
        terms: { ttlMs, stopTimeMs, revocations },
        promised: { sentAt: reply.sentAt, remainingMs },
        provisional: granted.provisional === true,
        renew: (options) => grant.renew(options),
      },
      scope.now,
      signals,
    );
    session?.check();
    throwIfAborted(signals);
    const lease = new LockLease(grant, state, request);
    session?.extend(lease);
    lease.start();
    lease.limitHold(request.options.maxHoldMs);
    return lease;
  } catch (error) {
    delayExit(origin, grant.release(scope.now() + ttlMs));
    throw error;
  }
}

/** Gives a cleanup the time of one attempt, in case the process has nothing else left to do. */
function delayExit({ scope }: Origin, cleanup: Promise<unknown>): void {
  waitAtMost(cleanup, scope.rpc.config.attemptTimeoutMs).catch(() => undefined);
}

/** One request ID, from its first attempt until it has a response or has been withdrawn. */
class Acquisition {
  readonly #origin: Origin;
  readonly #request: LockRequest;
  readonly #waitMs: number;
  readonly #message: wire.AcquireRequest & wire.AcquireSharedRequest;
  readonly #finish: () => void;
  #mayHaveArrived = false;

  constructor(origin: Origin, request: LockRequest, waitMs: number) {
    const { config } = origin.scope.rpc;
    const { owner = config.owner, ttlMs, metadata } = request.options;
    const identity = origin.scope.requestIds.begin();
    this.#origin = origin;
    this.#request = request;
    this.#waitMs = waitMs;
    this.#finish = identity.finish;
    this.#message = {
      namespace: config.namespace,
      resource: request.name,
      owner,
      ttl: ttlMs === undefined ? undefined : formatDuration(ttlMs),
      session_id: origin.session?.id,
      wait: formatDuration(waitMs),
      metadata: metadata && { ...metadata },
      request_id: identity.fields.request_id,
      client: identity.fields.client,
      limit: request.share?.limit,
      // The service rejects `permits` without a limit.
      permits: request.share?.limit === undefined ? undefined : request.share.permits,
    };
  }

  async run(signals: Signals, deadline: number): Promise<Reply<wire.AcquireResponse>> {
    try {
      const options: CallOptions = {
        signals,
        waitMs: this.#waitMs,
        deadline: () => deadline,
        onFailure: (error) => (this.#mayHaveArrived ||= error instanceof UnknownOutcomeError),
        onOutage: (error) => this.#request.wait.recordOutage(this.#request.name, error),
      };
      let reply = await this.#send(this.#waitMs > 0 ? this.#shortenWait(options) : options);
      // A delayed earlier attempt can take this one's place in the queue. The next takes it back.
      while (reply.body.refused?.code === "SUPERSEDED") {
        this.#mayHaveArrived = true;
        reply = await this.#send(options);
      }
      this.#finish();
      return reply;
    } catch (error) {
      if (this.#mayHaveArrived) this.#withdrawInBackground();
      else this.#finish();
      throw error;
    }
  }

  /** Takes the time without a connection off the wait. Once written, the request cannot change. */
  #shortenWait(options: CallOptions): CallOptions {
    let end: number | undefined;
    const amend = (sentAt: number, isRepeated: boolean) => {
      end ??= sentAt + this.#waitMs;
      if (!isRepeated) this.#message.wait = formatDuration(Math.max(end - sentAt, 1));
    };
    return { ...options, amend };
  }

  #send(options: CallOptions): Promise<Reply<wire.AcquireResponse>> {
    const { rpc } = this.#origin.scope;
    const { value, share } = this.#request;
    if (share !== undefined) return rpc.call("locks/acquire-shared", this.#message, options);
    return value === undefined
      ? rpc.call("locks/acquire", this.#message, options)
      : rpc.call("elections/campaign", { acquire: this.#message, value }, options);
  }

  #withdrawInBackground(): void {
    const withdrawal = this.#withdraw().finally(this.#finish);
    this.#origin.scope.addCleanup(withdrawal);
    const { name, share } = this.#request;
    this.#origin.session?.recordCleanup(name, share !== undefined, withdrawal);
    delayExit(this.#origin, withdrawal);
  }

  async #withdraw(): Promise<void> {
    const { namespace, resource, request_id, owner, client } = this.#message;
    const cancel = { namespace, resource, request_id, owner, client };
    const leaseEnd = this.#origin.scope.now() + (this.#request.options.ttlMs ?? 0);
    const options: CallOptions = {
      ...cleanupOptions(this.#origin, leaseEnd),
      onFailure(error) {
        // The acquire was just as invalid. A session would otherwise repeat this until it ends.
        const field = error instanceof InvalidArgumentError ? error.field : "";
        if (["resource", "owner", "body"].includes(field)) throw error;
      },
    };
    for (let failures = 1; ; failures++) {
      const { outcome } = (await this.#origin.scope.rpc.call("locks/cancel", cancel, options)).body;
      if (outcome === "STILL_GRANTED") break;
      // Otherwise the service has not recorded the cancellation, and a late attempt could win.
      if (outcome !== "MEMORY_FULL") return;
      await sleep(backoffMs(failures, RETRY_PAUSE_MAX_MS), options);
    }
    // Only the response to the acquire has the lease ID, which a release needs.
    const { body } = await this.#send(options);
    if (body.granted === undefined) return;
    const grant = new Grant(this.#origin, this.#request, body);
    await grant.release(leaseEnd);
  }
}
