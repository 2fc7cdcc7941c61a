// The fields that the console uses of quota.proto and central_quota.proto. A spec has more fields,
// which a change of the limit sends back as they came.
import type { Duration, Int64, Millitokens } from "./scalars";

export type PoolMode = "leased" | "central";

export interface PoolName {
  namespace: string;
  pool: string;
  mode: PoolMode;
}

export interface QuotaSize {
  rate: Millitokens;
  burst: Millitokens;
}

export interface LeasedSpec {
  limit: QuotaSize;
  regions: { name: string; weight: number; floor?: QuotaSize }[];
  lease: Duration;
  shadow: boolean;
}

export interface Demand {
  rate: Millitokens;
  refused: Millitokens;
  last_refusal?: { reason: string };
}

export interface LeasedPool {
  pool: string;
  /** It is absent if the pool does not exist. */
  spec?: LeasedSpec;
  in_force?: QuotaSize;
  leases: { agent: string; region: string; lease?: { size?: QuotaSize } }[];
  usage: { agent: string; region: string; demand?: Demand }[];
}

export interface CentralSpec {
  tokens: Millitokens;
  period_seconds: Int64;
  burst: Millitokens;
  window: "TOKEN_BUCKET" | "FIXED" | "CALENDAR_MONTH" | "CALENDAR_YEAR";
  per_key: boolean;
  max_keys: Int64;
  shadow: boolean;
}

export interface RequestRates {
  requests: number;
  refused: number;
}

export interface KeyPlan {
  /** It is absent if the key has the limit of its pool. */
  tokens?: Millitokens;
  period_seconds: Int64;
  burst: Millitokens;
  /** It is 0 if the key has the windows of its pool. */
  start_day: number;
}

export interface WindowUsage {
  used: Millitokens;
  limit: Millitokens;
  remaining: Millitokens;
  /** Both are seconds since the Unix epoch. */
  start: Int64;
  end: Int64;
}

export interface KeyUsage {
  key: string;
  /** It is empty unless the pool lacks the text of the key. */
  key_hash: string;
  plan?: KeyPlan;
  current: WindowUsage;
  previous?: WindowUsage;
  reset_after?: Duration;
}

export interface CentralPool {
  pool: string;
  /** It is absent if the pool does not exist. */
  spec?: CentralSpec;
  on_demand: boolean;
  keys: Int64;
  bucket?: { remaining: Millitokens };
  /** A pool with keys has it only if the request names one. */
  usage?: KeyUsage;
  plans: Int64;
  has_closed_periods: boolean;
  rates?: RequestRates;
  busiest_keys: { key: string; rates?: RequestRates }[];
  decisions?: { paid: Int64; empty: Int64; key_limit: Int64; invalid: Int64 };
}

export interface SetPoolResult {
  accepted: boolean;
  limit: string;
}
