// Rate limit requests, which are never sent again once they may have arrived (rule C15).
import { checkOptionNames, checkType } from "./config.js";
import { InvalidArgumentError } from "./errors.js";
import type { AllowOptions } from "./options.js";
import { retryAfterOf } from "./rpc.js";
import type { Scope } from "./scope.js";
import type { Decision } from "./types.js";
import type * as wire from "./wire.js";

export class Quota {
  readonly #scope: Scope;
  #sendsNamespace: boolean;

  constructor(scope: Scope) {
    this.#scope = scope;
    this.#sendsNamespace = scope.rpc.config.namespace !== "default";
  }

  async allow(pool: string, options: AllowOptions): Promise<Decision> {
    checkType("pool", pool, "string");
    checkOptionNames(options, ["key", "cost", "action", "signal"]);
    const { key, cost, action, signal } = options;
    if (cost !== undefined && !(Number.isFinite(cost) && cost >= 0)) {
      throw new InvalidArgumentError("cost", "a number from 0", `cost is ${String(cost)}`);
    }
    const request = { pool, key, cost, action };
    if (!this.#sendsNamespace) return this.#send(request, signal);
    try {
      return await this.#send({ ...request, namespace: this.#scope.rpc.config.namespace }, signal);
    } catch (error) {
      // An agent of an earlier release rejects the field, and spends nothing.
      const rejected = error instanceof InvalidArgumentError && error.field === "body";
      if (!rejected || !error.message.includes("unknown field: namespace")) throw error;
      this.#sendsNamespace = false;
      return this.#send(request, signal);
    }
  }

  async #send(request: wire.AllowRequest, signal: AbortSignal | undefined): Promise<Decision> {
    const signals = [signal, this.#scope.signal];
    const { body, headers } = await this.#scope.rpc.call("allow", request, { signals });
    const remaining = /;\s*r=(\d+)/.exec(headers.ratelimit ?? "")?.[1];
    return {
      allowed: body.allowed === true,
      reason: body.reason,
      retryAfterMs: retryAfterOf(body, headers),
      remaining: remaining === undefined ? undefined : Number(remaining),
    };
  }
}
