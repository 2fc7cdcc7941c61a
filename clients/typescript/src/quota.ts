// Rate limit requests, which are never sent again once they may have arrived (rule C15).
import { checkDuration, checkOptionNames, checkType } from "./config.js";
import { formatDuration } from "./convert.js";
import { decideWithoutService, toDecision } from "./decisions.js";
import {
  type HoldfastError,
  InvalidArgumentError,
  isTransient,
  UnauthenticatedError,
  UnavailableError,
  UnsupportedError,
} from "./errors.js";
import type { AllowAllOptions, AllowOptions, Price } from "./options.js";
import { OutageDetector } from "./outages.js";
import type { CallOptions } from "./rpc.js";
import type { Scope } from "./scope.js";
import type { Decision } from "./types.js";
import { throwIfAborted } from "./waiting.js";
import type * as wire from "./wire.js";

const PRICE_OPTIONS = ["key", "cost", "action", "window", "hashKey"];
const CALL_OPTIONS = ["waitMs", "timeoutMs", "onUnavailable", "signal"];

/** The service reserves no turn that is further away. */
export const WAIT_MAX_MS = 24 * 3_600_000;

export class Quota {
  readonly #scope: Scope;
  readonly #outages: OutageDetector;
  #sendsNamespace: boolean;

  constructor(scope: Scope) {
    this.#scope = scope;
    this.#outages = new OutageDetector(scope);
    this.#sendsNamespace = scope.rpc.config.namespace !== "default";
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
    if (![undefined, "allow", "deny"].includes(onUnavailable)) {
      const problem = `onUnavailable is ${String(onUnavailable)}`;
      throw new InvalidArgumentError("onUnavailable", "allow or deny", problem);
    }
    if (waitMs !== 0) {
      const longestMs = waitMs === Infinity ? WAIT_MAX_MS : checkDuration("waitMs", waitMs, 0);
      request.wait = formatDuration(longestMs);
    }
    let decision: Decision;
    try {
      decision = await this.#sendUnlessSilent(request, options);
    } catch (error) {
      if (onUnavailable === undefined || !isTransient(error)) throw error;
      const reason = error instanceof UnavailableError ? error.code : "UNAVAILABLE";
      return applyPolicy(onUnavailable, request, reason);
    }
    const overrules = onUnavailable === (decision.allowed ? "deny" : "allow");
    if (overrules && !decision.counted) return applyPolicy(onUnavailable, request, decision.reason);
    if (decision.waitedMs > 0) await this.#scope.sleep(decision.waitedMs, signal);
    return decision;
  }

  async #sendUnlessSilent(request: wire.AllowRequest, { timeoutMs, signal }: AllowAllOptions) {
    const { rpc, now } = this.#scope;
    if (timeoutMs !== undefined) checkDuration("timeoutMs", timeoutMs, 1);
    const signals = [signal, this.#scope.signal];
    throwIfAborted(signals);
    const startedAt = now();
    const limitMs = timeoutMs ?? rpc.config.timeoutMs;
    const toleranceMs = Math.min(limitMs, rpc.config.attemptTimeoutMs);
    this.#outages.check(limitMs, toleranceMs);
    try {
      // There is no second attempt after a timeout, so the caller's own time applies to the first.
      const attemptTimeoutMs = timeoutMs ?? toleranceMs;
      const deadline = () => startedAt + limitMs;
      const decision = await this.#send(request, { signals, deadline, attemptTimeoutMs });
      this.#outages.recordDecision();
      return decision;
    } catch (error) {
      if (isTransient(error)) {
        this.#outages.recordFailure(startedAt, toleranceMs, (ms) => this.#probe(request, ms));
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

  async #send(request: wire.AllowRequest, options: CallOptions): Promise<Decision> {
    const { rpc } = this.#scope;
    const namespace = this.#sendsNamespace ? rpc.config.namespace : undefined;
    // The attempt with a new token may meet an outage, which must not admit a refused caller.
    let denial: HoldfastError | undefined;
    const onFailure = (error: HoldfastError) => {
      if (error instanceof UnauthenticatedError) denial = error;
    };
    try {
      const reply = await rpc.call("allow", { ...request, namespace }, { ...options, onFailure });
      if (denial !== undefined && reply.status === 503) throw denial;
      return toDecision(reply);
    } catch (error) {
      if (denial !== undefined && isTransient(error)) throw denial;
      // An earlier release rejects a field that it does not know, and spends nothing.
      const rejected = error instanceof InvalidArgumentError && error.field === "body";
      const unknown = rejected ? /unknown field: (\w+)/.exec(error.message)?.[1] : undefined;
      if (unknown === undefined) throw error;
      if (unknown !== "namespace" || namespace === undefined) {
        throw new UnsupportedError(`${unknown} needs a server or agent newer than 0.2.0`);
      }
      this.#sendsNamespace = false;
      return this.#send(request, options);
    }
  }
}

function formatPrice(pool: string, price: Omit<Price, "pool">): wire.AllowPrice {
  const { key, cost, action, window, hashKey = false } = price;
  checkType("pool", pool, "string");
  checkType("hashKey", hashKey, "boolean");
  // An earlier release rejects `hash_key` even if it is false.
  return { pool, key, cost: roundCost(cost), action, window, hash_key: hashKey || undefined };
}

/** Rounds to thousandths, but never down to 0. An earlier release would reject 0.1 + 0.2. */
function roundCost(cost: number | undefined): number | undefined {
  if (cost === undefined) return undefined;
  if (!(Number.isFinite(cost) && cost >= 0)) {
    throw new InvalidArgumentError("cost", "a number from 0", `cost is ${String(cost)}`);
  }
  return cost === 0 || cost >= 1e12 ? cost : Math.max(Math.round(cost * 1000), 1) / 1000;
}

/** A flood must not switch the limit off, and a refund that is lost must not look like a success. */
function applyPolicy(policy: "allow" | "deny", request: wire.AllowRequest, reason = "UNAVAILABLE") {
  const prices = request.prices ?? [request];
  const returnsTokens = prices.some(({ action }) => action === "refund" || action === "reset");
  const allowed = policy === "allow" && reason !== "OVERLOADED" && !returnsTokens;
  return decideWithoutService(allowed, reason);
}
