// The locks, elections and sessions of the in-memory service. No request or response is ever lost
// there, so it needs no memory of request IDs.
import type { Clock } from "../clock.js";
import { formatDuration } from "../convert.js";
import { fenceName, slotFenceNames } from "../names.js";
import type { Share } from "../types.js";
import type * as wire from "../wire.js";
import { checkHolder, checkText, readDuration, readName, type Spellings } from "./inputs.js";
import { allot, describePortion, fits, type Portion, sharingOf } from "./sharing.js";

const DEFAULT_TTL = "30s";
const TRANSITIONS_MAX = 16;
const LISTED_HOLDERS_MAX = 100;

interface Expiry {
  ttlMs: number;
  at: number;
}

interface Request {
  request: wire.AcquireRequest;
  value?: string;
  /** Is undefined for an exclusive request. */
  share?: Share | undefined;
}

/** A request that waits for a lock or holds it. */
interface Claim extends Request {
  /** The locks on a session share the session's object. */
  expiry: Expiry;
  since: number;
}

interface Waiter extends Claim {
  until: number;
  respond: (response: wire.AcquireResponse) => void;
}

interface Hold extends Claim, Portion {
  /** It is also the ID of the lease. */
  token: string;
  provisional: boolean;
}

interface Lock extends Spellings {
  id: string;
  namespace: string;
  /** The oldest is first. */
  holds: Hold[];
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
      holds: [],
      queue: [],
      transitions: [],
    };
    this.#locks.set(id, lock);
    return lock;
  }

  /** Returns the hold that has the lease ID, or else the cause of its end. */
  findHold(target: Target): { lock: Lock; hold?: Hold; cause?: wire.Cause } {
    const lock = this.find(target);
    const hold = lock.holds.find(({ token }) => token === target.lease_id);
    if (hold !== undefined) return { lock, hold };
    const end = lock.transitions.find((one) => one.fencing_token === target.lease_id);
    return { lock, cause: end?.cause ?? "NEVER_HELD" };
  }

  /** Returns undefined if the request waits. It then gets its response through `respond`. */
  acquire(given: Request, respond: Waiter["respond"]): wire.AcquireResponse | undefined {
    const { request, share } = given;
    const lock = this.find(request);
    checkHolder(request, given.value === undefined ? "" : "acquire.");
    checkText("value", given.value);
    const waitMs = readDuration("wait", request.wait);
    const { session_id: session } = request;
    const expiry =
      session === undefined ? this.#createExpiry(request) : this.#sessions.get(session);
    const refuse = (code: wire.RefusalCode) => this.#refusal(lock, code);
    if (expiry === undefined) return refuse("SESSION_ENDED");
    const claim = { ...given, expiry, since: this.#now() };
    // A session may have several claims on a lock only if all of them are shared (rule H9).
    const conflicts = (other: Claim) => other.expiry === expiry && !(share && other.share);
    if (lock.holds.some(conflicts)) return refuse("ALREADY_HELD");
    if (lock.queue.some(conflicts)) return refuse("ALREADY_WAITING");
    const isGrantable = lock.queue.length === 0 && fits(lock.holds, share);
    if (isGrantable) return this.#grant(lock, claim, "ACQUIRED");
    if (waitMs === 0) return refuse("HELD");
    lock.queue.push({ ...claim, until: claim.since + waitMs, respond });
    this.#publish(lock, { kind: "WAITING", owner: request.owner, shared: share });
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
    if (hold !== undefined) this.#end(lock, (one) => one === hold, "RELEASED");
    this.#handOver(lock);
    return { released: hold !== undefined, cause };
  }

  cancel(request: wire.CancelRequest): wire.CancelResponse {
    const lock = this.find(request);
    const isCancelled = (claim: Claim) => claim.request.request_id === request.request_id;
    this.#dismiss(lock, isCancelled, "ACQUIRE_CANCELLED", "CANCELLED");
    this.#end(lock, isCancelled, "CANCELLED");
    this.#handOver(lock);
    return { outcome: "ALREADY_OVER" };
  }

  proclaim(request: wire.ProclaimRequest): wire.ProclaimResponse {
    checkText("value", request.value);
    const { lock, hold, cause } = this.findHold(request);
    if (hold === undefined) return { proclaimed: false, cause };
    hold.value = request.value ?? "";
    this.#publish(lock, { kind: "PROCLAIMED", ...describeHold(hold) });
    return { proclaimed: true };
  }

  leader(target: Target): wire.LeaderResponse {
    const hold = this.find(target).holds.find(({ share }) => share === undefined);
    return { index: this.index, vacant: hold === undefined, ...(hold && describeHold(hold)) };
  }

  describe(target: Target): wire.DescribeResponse {
    const { name, holds, queue, transitions } = this.find(target);
    const sharing = sharingOf(holds);
    const holders = holds.slice(0, LISTED_HOLDERS_MAX).map((hold) => ({
      ...describeHold(hold),
      held_for: formatDuration(this.#now() - hold.since),
      lease_left: formatDuration(hold.expiry.at - this.#now()),
      provisional: hold.provisional,
      metadata: hold.request.metadata,
    }));
    return {
      name,
      holder: holders[0],
      holders: sharing && holders,
      sharing,
      queue: queue.map(({ request, since, share }, place) => ({
        owner: request.owner,
        waiting_for: formatDuration(this.#now() - since),
        shared: share,
        blocks_queue: place === 0,
      })),
      queue_length: queue.length,
      transitions,
      index: this.index,
    };
  }

  openSession(request: wire.OpenSessionRequest): wire.OpenSessionResponse {
    checkText("owner", request.owner);
    const expiry = this.#createExpiry(request);
    const id = `session-${++this.#lastSession}`;
    const ttl = formatDuration(expiry.ttlMs);
    this.#sessions.set(id, expiry);
    return { opened: { session_id: id, session_fp: id, ttl, remaining: ttl } };
  }

  keepAlive({ session_id }: wire.KeepAliveRequest): wire.KeepAliveResponse {
    const expiry = this.#sessions.get(session_id);
    if (expiry === undefined) return { alive: false, cause: "SESSION_EXPIRED" };
    expiry.at = this.#now() + expiry.ttlMs;
    return { alive: true, remaining: formatDuration(expiry.ttlMs) };
  }

  endSession(id: string | undefined, cause: wire.Cause): wire.CloseSessionResponse {
    const isOnSession = (claim: Claim) => claim.request.session_id === id;
    for (const lock of [...this.#inUse]) {
      this.#dismiss(lock, isOnSession, "SESSION_ENDED", cause);
      this.#end(lock, isOnSession, cause);
      this.#handOver(lock);
    }
    return { closed: this.#sessions.delete(id) };
  }

  /** Returns the tokens of the holds on the locks of that escaped name, in all namespaces. */
  tokensOf(resource: string): string[] {
    return this.#named(resource).flatMap((lock) => lock.holds.map((hold) => hold.token));
  }

  /** Ends those holds as an administrator does. */
  break(resource: string): void {
    for (const lock of this.#named(resource)) {
      this.#end(lock, () => true, "BROKEN");
      this.#handOver(lock);
    }
  }

  /** During an outage, waiters keep their places, but no lock passes to them. */
  setSuspended(isSuspended: boolean): void {
    this.#isSuspended = isSuspended;
    for (const lock of [...this.#inUse]) this.#handOver(lock);
  }

  /** Returns the expiries of all leases and sessions, by their IDs. */
  expiries(): Map<string | undefined, Expiry> {
    const expiries = new Map(this.#sessions);
    for (const { request, token, expiry } of [...this.#inUse].flatMap((lock) => lock.holds)) {
      if (request.session_id === undefined) expiries.set(token, expiry);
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
      this.#end(lock, ({ expiry }) => expiry.at <= now, "EXPIRED");
      this.#handOver(lock);
    }
  }

  #named(resource: string): Lock[] {
    return [...this.#inUse].filter((lock) => lock.resource === resource);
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
    const hold = {
      ...claim,
      ...allot(lock.holds, claim.share, token),
      token,
      provisional,
      since: this.#now(),
    };
    lock.holds.push(hold);
    this.#inUse.add(lock);
    this.#publish(lock, { kind: "GRANTED", cause, ...describeHold(hold) });
    const slot = hold.slot === undefined ? undefined : slotFenceNames(lock.resource)(hold.slot);
    const granted = {
      lease_id: token,
      fencing_token: token,
      fence: `${hold.generation ?? token}@${fenceName(lock.resource)}`,
      slot_fence: slot && `${token}@${slot}`,
      provisional,
      ...describePortion(hold),
      ...this.#promise(hold),
    };
    return { name: lock.name, granted };
  }

  #refusal(lock: Lock, code: wire.RefusalCode, cause?: wire.Cause): wire.AcquireResponse {
    const { holder, sharing, queue_length } = this.describe(lock);
    return { refused: { code, cause, holder, sharing, queue_length } };
  }

  #end(lock: Lock, ends: (hold: Hold) => boolean, cause: wire.Cause): void {
    for (const hold of lock.holds.filter(ends)) {
      lock.holds.splice(lock.holds.indexOf(hold), 1);
      this.#publish(lock, { kind: "ENDED", cause, ...describeHold(hold) });
    }
  }

  /** Serves the waiters up to the first that does not fit. It follows each `#end` and `#dismiss`. */
  #handOver(lock: Lock): void {
    if (this.#isSuspended) return;
    for (let next = lock.queue[0]; next && fits(lock.holds, next.share); next = lock.queue[0]) {
      lock.queue.shift();
      next.respond(this.#grant(lock, next, "HANDED_OVER"));
    }
    if (lock.holds.length === 0) this.#inUse.delete(lock);
  }

  #dismiss(
    lock: Lock,
    leaves: (waiter: Waiter) => boolean,
    code: wire.RefusalCode,
    cause: wire.Cause,
  ) {
    for (const waiter of lock.queue.filter(leaves)) {
      lock.queue.splice(lock.queue.indexOf(waiter), 1);
      const { request, share } = waiter;
      this.#publish(lock, { kind: "WAITER_LEFT", cause, owner: request.owner, shared: share });
      waiter.respond(this.#refusal(lock, code, cause));
    }
  }

  #publish({ namespace, resource, name, holds, transitions }: Lock, change: wire.WatchEvent): void {
    const holders = change.shared && (sharingOf(holds)?.holders ?? 0);
    const event = { ...change, resource, name, holders, at: new Date(this.#now()).toISOString() };
    this.changes.push({ namespace, event: { ...event, index: String(Number(this.index) + 1) } });
    if (change.kind !== "GRANTED" && change.kind !== "ENDED") return;
    transitions.unshift(event);
    transitions.splice(TRANSITIONS_MAX);
  }
}

function describeHold(hold: Hold) {
  const { token, request, value } = hold;
  return { fencing_token: token, owner: request.owner, value, ...describePortion(hold) };
}
