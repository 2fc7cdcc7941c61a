// The rate limits of the in-memory service: a token bucket for each key.
import type { Clock } from "../clock.js";
import { checkDuration, checkOptionNames, checkType } from "../config.js";
import { formatDuration } from "../convert.js";
import { InvalidArgumentError, NotFoundError, UnsupportedError } from "../errors.js";
import type { HttpResponse } from "../transport.js";
import type * as wire from "../wire.js";

export interface PoolOptions {
  /** The tokens that a bucket gains in `perMs`. */
  rate: number;
  perMs: number;
  /** The most tokens that a bucket holds. It starts full. */
  burst: number;
}

interface Pool extends PoolOptions {
  buckets: Map<string, { tokens: number; at: number }>;
}

export class Pools {
  readonly #now: Clock;
  readonly #pools = new Map<string, Pool>();

  constructor(now: Clock) {
    this.#now = now;
  }

  set(name: string, options: PoolOptions): void {
    checkType("name", name, "string");
    checkOptionNames(options, ["rate", "perMs", "burst"]);
    checkDuration("perMs", options.perMs, 1);
    for (const field of ["rate", "burst"] as const) {
      if (Number.isFinite(options[field]) && options[field] > 0) continue;
      throw new InvalidArgumentError(field, "a positive number", `${field} is ${options[field]}`);
    }
    this.#pools.set(name, { ...options, buckets: new Map() });
  }

  allow(request: wire.AllowRequest): HttpResponse {
    const { namespace = "default", pool: name = "", key = "", cost = 1, action = "take" } = request;
    const pool = this.#pools.get(name);
    if (pool === undefined) throw new NotFoundError(`there is no pool "${name}"; call setPool`);
    if (key === "") {
      const problem = `the pool ${name} is per key, but the request has no key`;
      throw new InvalidArgumentError("key", "at least one byte", problem);
    }
    if (!["take", "check", "charge"].includes(action)) {
      throw new UnsupportedError(`the in-memory service does not support the action ${action}`);
    }
    if (cost > pool.burst && action !== "charge") {
      const problem = `the cost exceeds the burst of the pool ${name}, so the request can never be admitted`;
      throw new InvalidArgumentError("cost", "at most the burst of the pool", problem);
    }
    const id = `${namespace} ${key}`;
    const at = this.#now();
    const tokensPerMs = pool.rate / pool.perMs;
    const last = pool.buckets.get(id) ?? { tokens: pool.burst, at };
    let tokens = Math.min(last.tokens + (at - last.at) * tokensPerMs, pool.burst);
    const allowed = action === "charge" || tokens >= cost;
    if (allowed && action !== "check") tokens -= cost;
    pool.buckets.set(id, { tokens, at });

    const retryAfter = formatDuration(Math.ceil((cost - tokens) / tokensPerMs));
    return {
      status: allowed ? 200 : 429,
      headers: { ratelimit: `"rate";r=${Math.max(Math.floor(tokens), 0)}` },
      text: JSON.stringify(allowed ? { allowed } : { reason: "EMPTY", retry_after: retryAfter }),
    };
  }
}
