// The fields that the console uses of regions.proto.
import type { Alarm, EtcdMember } from "./admin";
import type { Duration, Int64, Timestamp } from "./scalars";

export interface Region {
  name: string;
  client_addresses: string[];
  answers: boolean;
  round_trip?: Duration;
}

export interface Domain {
  name: string;
  region: string;
  epoch: Int64;
  state: string;
  frozen: boolean;
  successor: string;
  valid_for?: Duration;
  blocked_for?: Duration;
  namespaces: { name: string }[];
}

export interface DomainMove {
  domain: string;
  epoch: Int64;
  cause: string;
  from_region: string;
  to_region: string;
  at?: Timestamp;
}

export interface Regions {
  region: string;
  renewed: boolean;
  validity: Duration;
  regions: Region[];
  domains: Domain[];
  aliases: Record<string, string>;
  alarm_details: Alarm[];
  moves: DomainMove[];
  voters: EtcdMember[];
}

export interface MovePlan {
  from_region: string;
  refusal: string;
  namespaces: { name: string; locks: Int64; waiters: Int64; sessions: Int64; drains: boolean }[];
}

export interface SteerResult {
  outcome: "DONE" | "PENDING" | "REFUSED";
  message: string;
}
