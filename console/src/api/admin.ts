// The fields that the console uses of admin.proto, gossip.proto and inspection.proto.
import type { Guarantee } from "./locks";
import type { Duration, Int64, Timestamp } from "./scalars";

export interface Identity {
  principal: string;
  role: "READER" | "USER" | "ADMIN";
  namespaces: string[];
  allow: { prefix: string; may_lock: boolean }[];
  audit_log: boolean;
}

export interface Alarm {
  code: string;
  subject: string;
  message: string;
  next_step: string;
  since?: Timestamp;
}

export interface Peer {
  name: string;
  zone: string;
  alive: boolean;
  index: Int64;
  client_address: string;
}

/** A member of a cluster's etcd, or a voter of the global tier. */
export interface EtcdMember {
  endpoint: string;
  answers: boolean;
  leads: boolean;
  version: string;
  problem: string;
  /** The global tier's voters lack the remaining fields. */
  reports?: string[];
  db_bytes?: Int64;
}

export interface NodeStatus {
  name: string;
  leader: string;
  nodes: Peer[];
  etcd: EtcdMember[];
}

export interface Status {
  /** Why the node does not serve, or "" if it does. */
  problem: string;
  version: string;
  build: string;
  epoch: Int64;
  index: Int64;
  feature_level: number;
  fencing_token: Int64;
  holds: Int64;
  waiters: Int64;
  sessions: Int64;
  uptime: Duration;
  recommended_ttl_min?: Duration;
  node?: NodeStatus;
  alarms: Alarm[];
}

export interface LeaderChange {
  epoch: Int64;
  at?: Timestamp;
  cause: string;
  from_node: string;
  to_node: string;
  principal: string;
  reason: string;
}

export interface Throttled {
  namespace: string;
  principal: string;
  cause: string;
  refusals_per_second: number;
}

export interface Activity {
  /** The node that has responded. It is empty for a single server. */
  node?: string;
  uptime: Duration;
  commands: Int64;
  grants: Int64;
  waits: Int64;
  expiries: Int64;
  latency_bounds_seconds: number[];
  latency_counts: Int64[];
  throttled: Throttled[];
}

export interface HotResource {
  namespace: string;
  resource: string;
  operations: Int64;
  acquires: Int64;
  waits: Int64;
}

export interface Policy {
  protection: Guarantee;
  strict: boolean;
  ttl_default: Duration;
  ttl_min: Duration;
  ttl_max: Duration;
  hold_max: Duration;
  wait_max: Duration;
  waiters_per_resource: number;
  waiters_per_tenant: number;
  holds_per_tenant: number;
  sessions_per_tenant: number;
  lock_delay: Duration;
  request_memory: Duration;
  request_bytes_per_tenant: Int64;
  detach_grace: Duration;
  redis_ttl_max: Duration;
  redis_endless_locks: boolean;
  runs_per_tenant: number;
  holders_per_resource: number;
  /** It is absent if the namespace may use all of the service's pools, keys and plans. */
  quota_share_percent?: number;
}

export interface Namespace {
  name: string;
  policy: Policy;
}

export interface Block {
  namespace: string;
  locks: Duration;
}

export interface Member {
  name: string;
  is_node: boolean;
  region: string;
  address: string;
  state: "ALIVE" | "SUSPECT" | "DEAD" | "LEFT";
  round_trip?: Duration;
}
