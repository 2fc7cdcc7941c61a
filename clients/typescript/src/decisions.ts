// Converts the responses of /v1/allow to decisions.
import type { ResponseOf } from "./operations.js";
import { retryAfterOf } from "./retries.js";
import type { Reply } from "./rpc.js";
import type { BucketState, Decision } from "./types.js";
import type * as wire from "./wire.js";

export function decideWithoutService(allowed: boolean, reason: string): Decision {
  const state = toBucketState({ reason, retry_after_ms: allowed ? undefined : 1000 });
  const headers: Decision["headers"] = allowed ? {} : { "Retry-After": "1" };
  return { allowed, ...state, waitedMs: 0, counted: false, results: [], headers };
}

export function toDecision({ body, status, headers }: Reply<ResponseOf<"allow">>): Decision {
  const counted = status !== 503 && body.counted !== false;
  const state = toBucketState(body);
  if (!counted) state.resetAfterMs = undefined;
  state.retryAfterMs ??= retryAfterOf(body, headers);
  const forwarded: Record<string, string> = {};
  const { ratelimit, "ratelimit-policy": policy, "retry-after": retryAfter } = headers;
  if (ratelimit !== undefined) forwarded.RateLimit = ratelimit;
  if (policy !== undefined) forwarded["RateLimit-Policy"] = policy;
  if (retryAfter !== undefined) forwarded["Retry-After"] = retryAfter;
  return {
    allowed: body.allowed === true,
    ...state,
    waitedMs: body.wait_ms ?? 0,
    counted,
    results: (body.results ?? []).map((each) => ({
      pool: each.pool ?? "",
      ...toBucketState(each),
    })),
    headers: forwarded,
  };
}

function toBucketState(result: wire.AllowResult): BucketState {
  return {
    reason: result.reason,
    retryAfterMs: result.retry_after_ms,
    remaining: result.remaining === undefined ? undefined : Math.floor(result.remaining),
    limit: result.capacity,
    used: result.used,
    capped: result.capped ?? 0,
    resetAfterMs: result.reset_after_ms,
    window: result.window,
  };
}
