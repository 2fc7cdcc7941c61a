// The fields that the console uses of locks.proto, types.proto and inspection.proto.
import type { Duration, Int64, Timestamp } from "./scalars";

export type Guarantee = "ADVISORY" | "FENCED";
export type LockState = "FREE" | "TAKEN" | "IN_DELAY";

export interface Process {
  host: string;
  uid: number;
  pid: number;
  program: string;
}

/** How a hold or a request shares its lock. An exclusive one has none. */
export interface Share {
  /** 0 means no limit. */
  limit: number;
  permits: number;
}

/** The state of a lock that has shared holds, or lock-delays after them. */
export interface Sharing {
  holders: number;
  delayed_holds: number;
  /** It includes the permits of the delayed holds. */
  permits_in_use: number;
  /** The lowest limit of all holds, or 0 if none has one. */
  limit: number;
}

export interface Holder {
  owner: string;
  principal: string;
  fencing_token: Int64;
  lease_fp: string;
  held_for: Duration;
  lease_left: Duration;
  ttl?: Duration;
  since?: Timestamp;
  provisional: boolean;
  revoking: boolean;
  break_reason?: string;
  on_session_fp: string;
  metadata: Record<string, string>;
  process?: Process;
  shared?: Share;
  slot?: number;
}

export interface Waiter {
  owner: string;
  principal: string;
  waiting_for: Duration;
  wait_left: Duration;
  detached: boolean;
  process?: Process;
  shared?: Share;
  blocks_queue: boolean;
}

export interface Transition {
  index: Int64;
  at?: Timestamp;
  cause: string;
  fencing_token: Int64;
  owner: string;
  reason: string;
  /** Only for a shared hold: how many there were afterwards. */
  holders?: number;
}

/** Who holds a lock, or to whom a break applies. */
export interface Holding {
  /** Of a shared lock, it is the oldest holder, or in a search the oldest that matches. */
  holder?: Holder;
  sharing?: Sharing;
  /** The oldest 100 holders of a shared lock. A search does not have them. */
  holders?: Holder[];
}

/** `resource` is the escaped form for requests and links, and `name` is for display. */
export interface LockName {
  namespace: string;
  resource: string;
  name: string;
}

export interface Lock extends LockName, Holding {
  state: LockState;
  queue_length: number;
  value: string;
  /** A search for words names the waiter in which it has found them. */
  match?: { waiter?: Waiter };
}

/** The record of a job's success. */
export interface Run {
  resource: string;
  name: string;
  key: string;
  owner: string;
  succeeded_at?: Timestamp;
}

export interface LockDescription extends Lock {
  delay_left?: Duration;
  queue: Waiter[];
  transitions: Transition[];
  guarantee: Guarantee;
  domain: string;
  region: string;
  last_success?: Run;
}

export interface Wait extends LockName {
  waiter: Waiter;
  holder_owner: string;
  sharing?: Sharing;
  queue_length: number;
}

export interface Session {
  namespace: string;
  session_number: Int64;
  session_fp: string;
  owner: string;
  principal: string;
  agent: boolean;
  ttl: Duration;
  remaining: Duration;
  holds: number;
  waits: number;
}

export interface BreakResult extends Holding {
  outcome: "REVOKING_STARTED" | "ENDED_NOW" | "WOULD_BREAK" | "NOT_TAKEN" | "UNSAFE_REFUSED";
  next_owner: string;
}
