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
}

export interface Waiter {
  owner: string;
  principal: string;
  waiting_for: Duration;
  wait_left: Duration;
  detached: boolean;
  process?: Process;
}

export interface Transition {
  index: Int64;
  at?: Timestamp;
  cause: string;
  fencing_token: Int64;
  owner: string;
  reason: string;
}

/** `resource` is the escaped form for requests and links, and `name` is for display. */
export interface LockName {
  namespace: string;
  resource: string;
  name: string;
}

export interface Lock extends LockName {
  state: LockState;
  holder?: Holder;
  queue_length: number;
  value: string;
  /** A search for words names the waiter in which it has found them. */
  match?: { waiter?: Waiter };
}

export interface LockDescription extends Lock {
  delay_left?: Duration;
  queue: Waiter[];
  transitions: Transition[];
  guarantee: Guarantee;
  domain: string;
  region: string;
}

export interface Wait extends LockName {
  waiter: Waiter;
  holder_owner: string;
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

export interface BreakResult {
  outcome: "REVOKING_STARTED" | "ENDED_NOW" | "WOULD_BREAK" | "NOT_TAKEN" | "UNSAFE_REFUSED";
  holder?: Holder;
  next_owner: string;
}
