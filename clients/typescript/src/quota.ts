// Rate limit requests, which are never sent again once they may have arrived (rule C15).
import { checkDuration, checkOptionNames, checkType } from "./config.js";
import { formatDuration } from "./convert.js";
import { decideWithoutService, toDecision } from "./decisions.js";
import {
  type HoldfastError,
  InvalidArgumentError,
  isTransient,
  messageOf,
  UnauthenticatedError,
  UnavailableError,
} from "./errors.js";
import type { AllowAllOptions, AllowOptions, Price } from "./options.js";
import { OutageDetector } from "./outages.js";
import { isDeclined } from "./responses.js";
import type { CallOptions, Failure } from "./rpc.js";
import type { Scope } from "./scope.js";
import type { Decision } from "./types.js";
import { UncheckedRequests } from "./unchecked.js";
import { backoffMs, throwIfAborted } from "./waiting.js";
import type * as wire from "./wire.js";

const PRICE_OPTIONS = ["key", "cost", "action", "window", "hashKey"];
const CALL_OPTIONS = ["waitMs", "timeoutMs", "onUnavailable", "signal"];

/** The service reserves no turn that is further away. */
export const WAIT_MAX_MS = 24 * 3_600_000;

// A server that restarts is usually back within this time.
const RESTART_MS = 2000;
const RETRY_PAUSE_MAX_MS = 250;

/** What a round of attempts has found out, besides its result. */
interface Round {
  /** Whether it has certainly spent nothing, and another round may succeed. */
  mayRepeat: boolean;
  /** Whether it had no connection in time, and so has learned nothing about the service. */
  isStarved: boolean;
  /** The pause that the service has asked for. */
  retryAfterMs?: number | undefined;
}

export class Quota {
  readonly unchecked: UncheckedRequests;
  readonly #scope: Scope;
  readonly #outages: OutageDetector;

  constructor(scope: Scope) {
    this.#scope = scope;
    this.unchecked = new UncheckedRequests(scope.now);
    this.#outages = new OutageDetector(scope);
  }

  async allow(pool: string, options: AllowOptions): Promise<Decision> {
    checkOptionNames(options, [...PRICE_OPTIONS, ...CALL_OPTIONS]);
    return this.#allow(formatPrice(pool, options), options);
  }

  async allowAll(prices: readonly Price[], options: AllowAllOptions): Promise<Decision> {
    checkOptionNames(options, CALL_OPTIONS);
    const given: unknown = prices;
    if (!Array.isArray(given) || prices.length === 0) {
      throw new InvalidArgumentError("prices", "an array of prices", "there are no prices");
    }
    for (const price of prices) checkOptionNames(price, ["pool", ...PRICE_OPTIONS]);
    return this.#allow({ prices: prices.map((price) => formatPrice(price.pool, price)) }, options);
  }

  async #allow(request: wire.AllowRequest, options: AllowAllOptions): Promise<Decision> {
    const { waitMs = 0, onUnavailable, signal } = options;
    if (![undefined, "allow", "deny", "retry"].includes(onUnavailable)) {
      const problem = `onUnavailable is ${String(onUnavailable)}`;
      throw new InvalidArgumentError("onUnavailable", "allow, deny or retry", problem);
    }
    if (waitMs !== 0) {
      const longestMs = waitMs === Infinity ? WAIT_MAX_MS : checkDuration("waitMs", waitMs, 0);
      request.wait = formatDuration(longestMs);
    }
    const policy = onUnavailable === "retry" ? undefined : onUnavailable;
    let decision: Decision;
    let detail = "";
    try {
      decision = await this.#sendWithRetries(request, options);
      const overrules = policy === (decision.allowed ? "deny" : "allow");
      if (overrules && !decision.counted) decision = applyPolicy(policy, request, decision.reason);
    } catch (error) {
      if (policy === undefined || !isTransient(error)) throw error;
      const reason = error instanceof UnavailableError ? error.code : "UNAVAILABLE";
      decision = applyPolicy(policy, request, reason);
      detail = describeConnectionFailure(error as Error);
    }
    if (decision.counted) {
      this.unchecked.warnIfDue();
    } else if (decision.allowed || hasAction(request, "charge", "refund")) {
      const pools = (request.prices ?? [request]).map(({ pool = "" }) => pool);
      this.unchecked.record(pools, (decision.reason ?? "UNAVAILABLE") + detail);
    }
    if (decision.waitedMs > 0) await this.#scope.sleep(decision.waitedMs, signal);
    return decision;
  }

  async #sendWithRetries(request: wire.AllowRequest, options: AllowAllOptions): Promise<Decision> {
    const { timeoutMs, onUnavailable, signal } = options;
    const { rpc, now } = this.#scope;
    if (timeoutMs !== undefined) checkDuration("timeoutMs", timeoutMs, 1);
    const end = now() + (timeoutMs ?? rpc.config.timeoutMs);
    for (let rounds = 1; ; rounds++) {
      const round: Round = { mayRepeat: false, isStarved: true };
      const outcome = this.#sendUnlessSilent(request, options, end, round);
      const decision = await outcome.catch(() => undefined);
      if (!round.mayRepeat) return decision ?? outcome;
      const leftMs = Math.min(this.#retriesUntil(onUnavailable), end) - now();
      if (leftMs > 0) {
        const askedMs = decision?.retryAfterMs ?? round.retryAfterMs ?? 0;
        const pauseMs = Math.max(backoffMs(rounds, RETRY_PAUSE_MAX_MS), askedMs);
        await this.#scope.sleep(Math.min(pauseMs, leftMs), signal);
        if (now() < end) continue;
      }
      if (decision === undefined || onUnavailable !== "retry") return outcome;
      const code = decision.reason ?? "UNAVAILABLE";
      throw new UnavailableError("allow has failed: the service cannot decide now", { code });
    }
  }

  #retriesUntil(onUnavailable: AllowAllOptions["onUnavailable"]): number {
    const { awaySince, transport } = this.#scope.rpc;
    if (onUnavailable === "retry") return Infinity;
    return onUnavailable === undefined && !transport.isDown ? awaySince + RESTART_MS : -Infinity;
  }

  async #sendUnlessSilent(
    request: wire.AllowRequest,
    { timeoutMs, onUnavailable, signal }: AllowAllOptions,
    end: number,
    round: Round,
  ): Promise<Decision> {
    const { rpc, now } = this.#scope;
    const signals = [signal, this.#scope.signal];
    throwIfAborted(signals);
    const startedAt = now();
    const limitMs = timeoutMs ?? rpc.config.timeoutMs;
    const toleranceMs = Math.min(limitMs, rpc.config.attemptTimeoutMs);
    if (onUnavailable !== "retry") this.#outages.check(limitMs, toleranceMs);
    try {
      // There is no second attempt after a timeout, so the caller's own time applies to the first.
      const attemptTimeoutMs = timeoutMs ?? toleranceMs;
      const options = { signals, deadline: () => end, attemptTimeoutMs };
      const decision = await this.#send(request, options, round);
      this.#outages.recordDecision();
      return decision;
    } catch (error) {
      if (isTransient(error)) {
        const probe = (limitMs: number) => this.#probe(request, limitMs);
        this.#outages.recordFailure(startedAt, toleranceMs, round.isStarved, probe);
      } else {
        round.mayRepeat = false;
      }
      throw error;
    }
  }

  /** Reads the first bucket. That takes the path of a real request, but spends nothing. */
  #probe(request: wire.AllowRequest, attemptTimeoutMs: number): Promise<unknown> {
    const { pool, key, hash_key } = request.prices?.[0] ?? request;
    const { now, signal } = this.#scope;
    const end = now() + attemptTimeoutMs;
    const options = { signals: [signal], background: true, deadline: () => end, attemptTimeoutMs };
    return this.#send({ pool, key, hash_key, action: "check", cost: 0 }, options);
  }

  async #send(
    request: wire.AllowRequest,
    options: CallOptions,
    round: Partial<Round> = {},
  ): Promise<Decision> {
    const { rpc } = this.#scope;
    const namespace = rpc.config.namespace === "default" ? undefined : rpc.config.namespace;
    // The attempt with a new token may meet an outage, which must not admit a refused caller.
    let denial: HoldfastError | undefined;
    const onFailure = (error: HoldfastError, failure?: Failure) => {
      if (error instanceof UnauthenticatedError) denial = error;
      round.mayRepeat = failure?.written !== true || failure.isDeclined === true;
      round.retryAfterMs = failure?.retryAfterMs;
      round.isStarved = failure?.isStarved === true;
    };
    try {
      const reply = await rpc.call(
        "allow",
        { ...request, namespace },
        { ...options, decisionMs: options.attemptTimeoutMs, onFailure },
      );
      round.mayRepeat = isDeclined(reply.body);
      if (denial !== undefined && reply.status === 503) throw denial;
      return toDecision(reply);
    } catch (error) {
      throw denial !== undefined && isTransient(error) ? denial : error;
    }
  }
}

function formatPrice(pool: string, price: Omit<Price, "pool">): wire.AllowPrice {
  const { key, cost, action, window, hashKey = false } = price;
  checkType("pool", pool, "string");
  checkType("hashKey", hashKey, "boolean");
  return { pool, key, cost: roundCost(cost), action, window, hash_key: hashKey || undefined };
}

/** Rounds to thousandths, but never down to 0. The in-memory service relies on this. */
function roundCost(cost: number | undefined): number | undefined {
  if (cost === undefined) return undefined;
  if (!(Number.isFinite(cost) && cost >= 0)) {
    throw new InvalidArgumentError("cost", "a number from 0", `cost is ${String(cost)}`);
  }
  return cost === 0 || cost >= 1e12 ? cost : Math.max(Math.round(cost * 1000), 1) / 1000;
}

function hasAction(request: wire.AllowRequest, ...actions: string[]): boolean {
  return (request.prices ?? [request]).some(({ action = "take" }) => actions.includes(action));
}

/** Tells a wrong address or certificate from an outage. The text of a response may quote a key. */
function describeConnectionFailure({ cause }: Error): string {
  return cause instanceof Error && cause.cause !== undefined ? `, ${messageOf(cause)}` : "";
}

/** A flood must not switch the limit off, and a refund that is lost must not look like a success. */
function applyPolicy(policy: "allow" | "deny", request: wire.AllowRequest, reason = "UNAVAILABLE") {
  const returnsTokens = hasAction(request, "refund", "reset");
  const allowed = policy === "allow" && reason !== "OVERLOADED" && !returnsTokens;
  return decideWithoutService(allowed, reason);
}
