// The locks, elections and sessions of the in-memory service. No request or response is ever lost
// there, so it needs no memory of request IDs.
import type { Clock } from "../clock.js";
import { formatDuration } from "../convert.js";
import type * as wire from "../wire.js";
import { readDuration, readName, type Spellings } from "./inputs.js";

const DEFAULT_TTL = "30s";
const TRANSITIONS_MAX = 16;

interface Expiry {
  ttlMs: number;
  at: number;
}

/** A request that waits for a lock or holds it. */
interface Claim {
  request: wire.AcquireRequest;
  value: string;
  /** The locks on a session share the session's object. */
  expiry: Expiry;
  since: number;
}

interface Waiter extends Claim {
  until: number;
  respond: (response: wire.AcquireResponse) => void;
}

interface Hold extends Claim {
  /** It is also the ID of the lease. */
  token: string;
  provisional: boolean;
}

interface Lock extends Spellings {
  id: string;
  namespace: string;
  hold: Hold | undefined;
  queue: Waiter[];
  transitions: wire.Transition[];
}

type Target = wire.RenewRequest;

export class Locks {
  /** Every change so far. A log position counts from 1, which is the one before the first change. */
  readonly changes: { namespace: string; event: wire.WatchEvent }[] = [];
  readonly #now: Clock;
  readonly #locks = new Map<string, Lock>();
  /** The locks that are held or waited for. */
  readonly #inUse = new Set<Lock>();
  readonly #sessions = new Map<string | undefined, Expiry>();
  #isSuspended = false;
  #lastToken = 0;
  #lastSession = 0;

  constructor(now: Clock) {
    this.#now = now;
  }

  get index(): string {
    return String(this.changes.length + 1);
  }

  find({ namespace = "", resource }: Target): Lock {
    const spellings = readName(resource);
    const id = `${namespace} ${spellings.resource}`;
    const lock = this.#locks.get(id) ?? {
      ...spellings,
      id,
      namespace,
      hold: undefined,
      queue: [],
      transitions: [],
    };
    this.#locks.set(id, lock);
    return lock;
  }

  /** Returns the hold that has the lease ID, or else the cause of its end. */
  findHold(target: Target): { lock: Lock; hold?: Hold; cause?: wire.Cause } {
    const lock = this.find(target);
    if (lock.hold?.token === target.lease_id) return { lock, hold: lock.hold };
    const end = lock.transitions.find((one) => one.fencing_token === target.lease_id);
    return { lock, cause: end?.cause ?? "NEVER_HELD" };
  }

  /** Returns undefined if the request waits. It then gets its response through `respond`. */
  acquire(
    request: wire.AcquireRequest,
    value: string,
    respond: Waiter["respond"],
  ): wire.AcquireResponse | undefined {
    const lock = this.find(request);
    const waitMs = readDuration("wait", request.wait);
    const { session_id: session } = request;
    const expiry =
      session === undefined ? this.#createExpiry(request) : this.#sessions.get(session);
    const refuse = (code: wire.RefusalCode) => this.#refusal(lock, code);
    if (expiry === undefined) return refuse("SESSION_ENDED");
    const claim = { request, value, expiry, since: this.#now() };
    if (lock.hold === undefined) return this.#grant(lock, claim, "ACQUIRED");
    if (lock.hold.expiry === expiry) return refuse("ALREADY_HELD");
    if (lock.queue.some((waiter) => waiter.expiry === expiry)) return refuse("ALREADY_WAITING");
    if (waitMs === 0) return refuse("HELD");
    lock.queue.push({ ...claim, until: claim.since + waitMs, respond });
    this.#publish(lock, { kind: "WAITING", owner: request.owner });
    return undefined;
  }

  renew(target: Target): wire.RenewResponse {
    const { lock, hold, cause } = this.findHold(target);
    if (hold === undefined) return { not_renewed: { cause } };
    if (hold.provisional) this.#publish(lock, { kind: "RENEWED_CONFIRMED", ...describeHold(hold) });
    hold.provisional = false;
    return { renewed: this.#promise(hold) };
  }

  release(target: Target): wire.ReleaseResponse {
    const { lock, hold, cause } = this.findHold(target);
    if (hold !== undefined) this.#end(lock, hold, "RELEASED");
    return { released: hold !== undefined, cause };
  }

  cancel(request: wire.CancelRequest): wire.CancelResponse {
    const lock = this.find(request);
    const isCancelled = (claim: Claim) => claim.request.request_id === request.request_id;
    this.#dismiss(lock, isCancelled, "ACQUIRE_CANCELLED", "CANCELLED");
    if (lock.hold !== undefined && isCancelled(lock.hold)) this.#end(lock, lock.hold, "CANCELLED");
    return { outcome: "ALREADY_OVER" };
  }

  proclaim(request: wire.ProclaimRequest): wire.ProclaimResponse {
    const { lock, hold, cause } = this.findHold(request);
    if (hold === undefined) return { cause };
    hold.value = request.value ?? "";
    this.#publish(lock, { kind: "PROCLAIMED", ...describeHold(hold) });
    return { proclaimed: true };
  }

  leader(target: Target): wire.LeaderResponse {
    const { hold } = this.find(target);
    return { index: this.index, ...(hold === undefined ? { vacant: true } : describeHold(hold)) };
  }

  describe(target: Target): wire.DescribeResponse {
    const { name, hold, queue, transitions } = this.find(target);
    return {
      name,
      holder: hold && {
        ...describeHold(hold),
        held_for: formatDuration(this.#now() - hold.since),
        lease_left: formatDuration(hold.expiry.at - this.#now()),
        provisional: hold.provisional,
        metadata: hold.request.metadata,
      },
      queue: queue.map(({ request, since }) => ({
        owner: request.owner,
        waiting_for: formatDuration(this.#now() - since),
      })),
      queue_length: queue.length,
      transitions,
      index: this.index,
    };
  }

  openSession(request: wire.OpenSessionRequest): wire.OpenSessionResponse {
    const expiry = this.#createExpiry(request);
    const id = `session-${++this.#lastSession}`;
    const ttl = formatDuration(expiry.ttlMs);
    this.#sessions.set(id, expiry);
    return { opened: { session_id: id, session_fp: id, ttl, remaining: ttl } };
  }

  keepAlive({ session_id }: wire.KeepAliveRequest): wire.KeepAliveResponse {
    const expiry = this.#sessions.get(session_id);
    if (expiry === undefined) return { cause: "SESSION_EXPIRED" };
    expiry.at = this.#now() + expiry.ttlMs;
    return { alive: true, remaining: formatDuration(expiry.ttlMs) };
  }

  endSession(id: string | undefined, cause: wire.Cause): wire.CloseSessionResponse {
    const isOnSession = (claim: Claim) => claim.request.session_id === id;
    for (const lock of [...this.#inUse]) {
      this.#dismiss(lock, isOnSession, "SESSION_ENDED", cause);
      if (lock.hold !== undefined && isOnSession(lock.hold)) this.#end(lock, lock.hold, cause);
    }
    return { closed: this.#sessions.delete(id) };
  }

  /** Returns the leases on the locks of that escaped name, in all namespaces. */
  holdsOf(resource: string): Target[] {
    const locks = [...this.#inUse].filter((lock) => lock.hold && lock.resource === resource);
    return locks.map(({ namespace, hold }) => ({ namespace, resource, lease_id: hold?.token }));
  }

  /** Ends a lease as an administrator does. */
  break(target: Target): void {
    const { lock, hold } = this.findHold(target);
    if (hold !== undefined) this.#end(lock, hold, "BROKEN");
  }

  /** During an outage, waiters keep their places, but no lock passes to them. */
  setSuspended(isSuspended: boolean): void {
    this.#isSuspended = isSuspended;
    for (const lock of [...this.#inUse]) this.#handOver(lock);
  }

  /** Returns the expiries of all leases and sessions, by their IDs. */
  expiries(): Map<string | undefined, Expiry> {
    const expiries = new Map(this.#sessions);
    for (const { hold } of this.#inUse) {
      if (hold !== undefined && hold.request.session_id === undefined)
        expiries.set(hold.token, hold.expiry);
    }
    return expiries;
  }

  /** Returns when a wait times out next, or a lease or session ends that is not among `kept`. */
  nextTimeout(kept: { has(id: string | undefined): boolean } = new Set()): number {
    let next = Infinity;
    for (const [id, { at }] of this.expiries()) if (!kept.has(id)) next = Math.min(next, at);
    for (const { queue } of this.#inUse)
      for (const { until } of queue) next = Math.min(next, until);
    return next;
  }

  /** Ends the waits, sessions and leases whose time has come. */
  processTimeouts(): void {
    const now = this.#now();
    for (const lock of this.#inUse) {
      this.#dismiss(lock, ({ until }) => until <= now, "WAIT_TIMEOUT", "WAIT_TIMED_OUT");
    }
    for (const [id, { at }] of this.#sessions)
      if (at <= now) this.endSession(id, "SESSION_EXPIRED");
    for (const lock of [...this.#inUse]) {
      if (lock.hold !== undefined && lock.hold.expiry.at <= now)
        this.#end(lock, lock.hold, "EXPIRED");
    }
  }

  #createExpiry({ ttl = DEFAULT_TTL }: { ttl?: string }): Expiry {
    const ttlMs = readDuration("ttl", ttl);
    return { ttlMs, at: this.#now() + ttlMs };
  }

  /** Extends a lease, unless its session does that. */
  #promise({ request, expiry }: Hold): wire.RenewResponseRenewed {
    const now = this.#now();
    if (request.session_id === undefined) expiry.at = now + expiry.ttlMs;
    return { ttl: formatDuration(expiry.ttlMs), remaining: formatDuration(expiry.at - now) };
  }

  #grant(lock: Lock, claim: Claim, cause: wire.Cause): wire.AcquireResponse {
    const token = String(++this.#lastToken);
    const provisional = cause === "HANDED_OVER";
    const hold = { ...claim, token, provisional, since: this.#now() };
    lock.hold = hold;
    this.#inUse.add(lock);
    this.#publish(lock, { kind: "GRANTED", cause, ...describeHold(hold) });
    const fence = `${token}@${lock.inFence}`;
    const granted = {
      lease_id: token,
      fencing_token: token,
      fence,
      provisional,
      ...this.#promise(hold),
    };
    return { name: lock.name, granted };
  }

  #refusal(lock: Lock, code: wire.RefusalCode, cause?: wire.Cause): wire.AcquireResponse {
    const { holder, queue_length } = this.describe(lock);
    return { refused: { code, cause, holder, queue_length } };
  }

  #end(lock: Lock, hold: Hold, cause: wire.Cause): void {
    lock.hold = undefined;
    this.#publish(lock, { kind: "ENDED", cause, ...describeHold(hold) });
    this.#handOver(lock);
  }

  #handOver(lock: Lock): void {
    if (lock.hold !== undefined || this.#isSuspended) return;
    const next = lock.queue.shift();
    if (next === undefined) this.#inUse.delete(lock);
    else next.respond(this.#grant(lock, next, "HANDED_OVER"));
  }

  #dismiss(
    lock: Lock,
    leaves: (waiter: Waiter) => boolean,
    code: wire.RefusalCode,
    cause: wire.Cause,
  ) {
    for (const waiter of lock.queue.filter(leaves)) {
      lock.queue.splice(lock.queue.indexOf(waiter), 1);
      this.#publish(lock, { kind: "WAITER_LEFT", cause, owner: waiter.request.owner });
      waiter.respond(this.#refusal(lock, code, cause));
    }
  }

  #publish({ namespace, resource, name, transitions }: Lock, change: wire.WatchEvent): void {
    const event = { ...change, resource, name, at: new Date(this.#now()).toISOString() };
    this.changes.push({ namespace, event: { ...event, index: String(Number(this.index) + 1) } });
    if (change.kind !== "GRANTED" && change.kind !== "ENDED") return;
    transitions.unshift(event);
    transitions.splice(TRANSITIONS_MAX);
  }
}

function describeHold({ token, request, value }: Hold) {
  return { fencing_token: token, owner: request.owner, value };
}
