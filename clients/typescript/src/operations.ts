// The requests of the HTTP API that the library uses, by their path after /v1/.
import type * as wire from "./wire.js";

interface Messages {
  "locks/acquire": [wire.AcquireRequest, wire.AcquireResponse];
  "locks/acquire-shared": [wire.AcquireSharedRequest, wire.AcquireResponse];
  "locks/renew": [wire.RenewRequest, wire.RenewResponse];
  "locks/release": [wire.ReleaseRequest, wire.ReleaseResponse];
  "locks/cancel": [wire.CancelRequest, wire.CancelResponse];
  "locks/describe": [wire.DescribeRequest, wire.DescribeResponse];
  "locks/check-run": [wire.CheckRunRequest, wire.CheckRunResponse];
  "locks/check-period": [wire.CheckPeriodRequest, wire.CheckRunResponse];
  "locks/record-run": [wire.RecordRunRequest, wire.RecordRunResponse];
  "sessions/open": [wire.OpenSessionRequest, wire.OpenSessionResponse];
  "sessions/keep-alive": [wire.KeepAliveRequest, wire.KeepAliveResponse];
  "sessions/close": [wire.CloseSessionRequest, wire.CloseSessionResponse];
  "elections/campaign": [wire.CampaignRequest, wire.AcquireResponse];
  "elections/proclaim": [wire.ProclaimRequest, wire.ProclaimResponse];
  "elections/resign": [wire.ReleaseRequest, wire.ReleaseResponse];
  "elections/leader": [wire.LeaderRequest, wire.LeaderResponse];
  allow: [wire.AllowRequest, wire.AllowResponse & wire.Problem];
}

export type Operation = keyof Messages;
export type RequestOf<Op extends Operation> = Messages[Op][0];
export type ResponseOf<Op extends Operation> = Messages[Op][1];

interface Traits {
  /**
   * A request that `leases` obtains or extends a lease, and one that `spends` tokens is the only
   * kind that is not safe to repeat.
   */
  effect: "none" | "writes" | "leases" | "spends";
  /** Requests wait only for those of their own lane, so that nothing else delays a renewal. */
  lane: "request" | "renewal" | "unlimited";
  /** A response from Holdfast has one of these fields with this type, and unrelated JSON has none. */
  outcome: readonly [type: string, ...fields: string[]];
}

const GRANT = ["object", "granted", "refused"] as const;
const RELEASE = ["boolean", "released"] as const;
const CHECK = ["object", "done", "due", "refused", "missed"] as const;

export const OPERATIONS: Readonly<Record<Operation, Traits>> = {
  "locks/acquire": { effect: "leases", lane: "request", outcome: GRANT },
  "locks/acquire-shared": { effect: "leases", lane: "request", outcome: GRANT },
  "locks/renew": {
    effect: "leases",
    lane: "renewal",
    outcome: ["object", "renewed", "not_renewed"],
  },
  "locks/release": { effect: "writes", lane: "request", outcome: RELEASE },
  "locks/cancel": { effect: "writes", lane: "request", outcome: ["string", "outcome"] },
  "locks/describe": { effect: "none", lane: "request", outcome: ["number", "queue_length"] },
  "locks/check-run": { effect: "none", lane: "request", outcome: CHECK },
  "locks/check-period": { effect: "none", lane: "request", outcome: CHECK },
  "locks/record-run": { effect: "writes", lane: "request", outcome: ["boolean", "recorded"] },
  "sessions/open": { effect: "leases", lane: "request", outcome: ["object", "opened", "refused"] },
  "sessions/keep-alive": { effect: "leases", lane: "unlimited", outcome: ["boolean", "alive"] },
  "sessions/close": { effect: "writes", lane: "request", outcome: ["boolean", "closed"] },
  "elections/campaign": { effect: "leases", lane: "request", outcome: GRANT },
  "elections/proclaim": { effect: "writes", lane: "request", outcome: ["boolean", "proclaimed"] },
  "elections/resign": { effect: "writes", lane: "request", outcome: RELEASE },
  "elections/leader": { effect: "none", lane: "request", outcome: ["boolean", "vacant"] },
  allow: { effect: "spends", lane: "request", outcome: ["boolean", "allowed"] },
};
