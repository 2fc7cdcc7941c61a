// Converts between the JSON of the HTTP API and the library's types.
import {
  HoldfastError,
  InvalidArgumentError,
  NotFoundError,
  PermissionDeniedError,
  RefusedError,
  UnauthenticatedError,
  UnavailableError,
  UnknownOutcomeError,
  UnsupportedError,
} from "./errors.js";
import type { Holder, Leader, LockChange, LockDescription, Share, Sharing } from "./types.js";
import type * as wire from "./wire.js";

export function formatDuration(milliseconds: number): string {
  return `${(milliseconds / 1000).toFixed(3)}s`;
}

/** Returns milliseconds. A missing or malformed duration is 0, which promises nothing. */
export function parseDuration(text: string | undefined): number {
  return Number(/^(\d+(?:\.\d+)?)s$/.exec(text ?? "")?.[1] ?? 0) * 1000;
}

/** Returns undefined unless the text is a JSON object. */
export function parseObject(text: string): object | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the error for a problem. `status` decides if a proxy has responded without one. */
export function toError(problem: wire.Problem, status: number, endpoint: string): HoldfastError {
  const message =
    problem.detail ?? `the HTTP status is ${status}, and the response is not from Holdfast`;
  const located = `${endpoint}: ${message}`;
  switch (problem.reason ?? status) {
    case "INVALID_ARGUMENT":
      return new InvalidArgumentError(problem.field ?? "", problem.limit ?? "", message);
    case "UNAUTHENTICATED":
    case 401:
    case 407:
      return new UnauthenticatedError(located);
    case "PERMISSION_DENIED":
    case 403:
      return new PermissionDeniedError(message);
    case "NOT_FOUND":
      return new NotFoundError(message, problem.field);
    case "FAILED_PRECONDITION":
    case "UNSUPPORTED":
      return new UnsupportedError(message);
    case "OVERLOADED":
    case "UNAVAILABLE":
      return new UnavailableError(located, { code: problem.reason });
    case "UNKNOWN_OUTCOME":
    case "INTERNAL":
      return new UnknownOutcomeError(located);
  }
  // A proxy may have forwarded the request before it failed.
  if (status >= 500 || status < 300) return new UnknownOutcomeError(located);
  if (problem.reason === undefined) return new UnavailableError(located);
  return new HoldfastError(problem.reason, message);
}

function toCause(cause: wire.Cause | undefined): string | undefined {
  return cause === "CAUSE_UNSPECIFIED" ? undefined : cause;
}

export function toRefusedError(name: string, refusal: wire.Refusal): RefusedError {
  const code = refusal.code === "ACQUIRE_CANCELLED" ? "CANCELLED" : (refusal.code ?? "REFUSED");
  const holder = refusal.holder && toHolder(refusal.holder);
  const reason = code === "ENDED" || code === "CANCELLED" ? toCause(refusal.cause) : undefined;
  const limit = refusal.limit === "" ? undefined : refusal.limit;
  const sharing = refusal.sharing && toSharing(refusal.sharing);
  const usage = sharing?.limit && `${sharing.permitsInUse} of ${sharing.limit} permits in use`;
  const details = [code, holder && `held by "${holder.owner}"`, usage, reason, limit];
  const message = `the lock "${name}" was not acquired: ${details.filter(Boolean).join(", ")}`;
  return new RefusedError(code, message, {
    holder,
    sharing,
    reason,
    limit,
    queueLength: refusal.queue_length,
    retryAfterMs:
      refusal.retry_after === undefined ? undefined : parseDuration(refusal.retry_after),
  });
}

function toShare({ limit = 0, permits = 1 }: wire.Share): Share {
  return { limit: limit === 0 ? undefined : limit, permits };
}

function toSharing(sharing: wire.Sharing): Sharing {
  return {
    holders: sharing.holders ?? 0,
    delayedHolds: sharing.delayed_holds ?? 0,
    permitsInUse: sharing.permits_in_use ?? 0,
    limit: sharing.limit === 0 ? undefined : sharing.limit,
  };
}

function toHolder(holder: wire.Holder): Holder {
  return {
    owner: holder.owner ?? "",
    principal: holder.principal ?? "",
    token: Number(holder.fencing_token ?? 0),
    heldForMs: parseDuration(holder.held_for),
    leaseLeftMs: parseDuration(holder.lease_left),
    provisional: holder.provisional ?? false,
    revoking: holder.revoking ?? false,
    metadata: holder.metadata ?? {},
    share: holder.shared && toShare(holder.shared),
    generation: holder.shared && Number(holder.shared.generation ?? 0),
    slot: holder.slot,
  };
}

export function toDescription(response: wire.DescribeResponse): LockDescription {
  return {
    name: response.name ?? "",
    holder: response.holder && toHolder(response.holder),
    holders: (response.holders ?? []).map(toHolder),
    sharing: response.sharing && toSharing(response.sharing),
    delayLeftMs: parseDuration(response.delay_left),
    queueLength: response.queue_length ?? 0,
    queue: (response.queue ?? []).map((waiter) => ({
      owner: waiter.owner ?? "",
      principal: waiter.principal ?? "",
      waitingForMs: parseDuration(waiter.waiting_for),
      detached: waiter.detached ?? false,
      share: waiter.shared && toShare(waiter.shared),
      blocksQueue: waiter.blocks_queue ?? false,
    })),
    transitions: (response.transitions ?? []).map((transition) => ({
      at: new Date(transition.at ?? 0),
      cause: transition.cause ?? "",
      token: Number(transition.fencing_token ?? 0),
      owner: transition.owner ?? "",
      reason: transition.reason ?? "",
      holders: transition.holders,
    })),
    index: response.index ?? "0",
  };
}

export function toLeader(response: wire.LeaderResponse): Leader | undefined {
  if (response.vacant === true) return undefined;
  return {
    value: response.value ?? "",
    token: Number(response.fencing_token ?? 0),
    owner: response.owner ?? "",
  };
}

export function toChange(event: wire.WatchEvent): LockChange {
  return {
    type: "change",
    kind: event.kind ?? "",
    name: event.name ?? "",
    token: Number(event.fencing_token ?? 0),
    owner: event.owner ?? "",
    cause: toCause(event.cause),
    value: event.value ?? "",
    reason: event.reason ?? "",
    at: new Date(event.at ?? 0),
    share: event.shared && toShare(event.shared),
    slot: event.slot,
    holders: event.holders,
    index: event.index ?? "0",
  };
}
