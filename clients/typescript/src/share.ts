// The options with which a lock is requested in shared mode.
import { inspect } from "node:util";

import { checkType } from "./config.js";
import { InvalidArgumentError } from "./errors.js";
import type { ShareOptions } from "./options.js";
import type { Share } from "./types.js";

export const SHARE_OPTIONS = ["shared", "limit", "permits"];

const LIMIT_MAX = 1_000_000;

function isCount(value: number, most: number): boolean {
  return Number.isInteger(value) && value >= 1 && value <= most;
}

/** Checks a number of permits or slots. */
export function checkLimit(field: string, value: number): void {
  if (isCount(value, LIMIT_MAX)) return;
  throw new InvalidArgumentError(field, `1 to ${LIMIT_MAX}`, `${field} is ${inspect(value)}`);
}

/** Checks the options, and returns undefined if they ask for an exclusive lock. */
export function readShare({ shared, limit, permits }: ShareOptions): Share | undefined {
  if (shared !== undefined) checkType("shared", shared, "boolean");
  if (limit === undefined) {
    if (permits === undefined) return shared === true ? { limit, permits: 1 } : undefined;
    throw new InvalidArgumentError("permits", "no value without a limit", "permits needs a limit");
  }
  checkLimit("limit", limit);
  if (permits !== undefined && !isCount(permits, limit)) {
    const problem = `permits is ${inspect(permits)}, and the limit is ${limit}`;
    throw new InvalidArgumentError("permits", "1 to the limit", problem);
  }
  if (shared === false) {
    const problem = "a lock with a limit is shared";
    throw new InvalidArgumentError("shared", "true or no value with a limit", problem);
  }
  return { limit, permits: permits ?? 1 };
}

/**
 * Returns the mode that satisfies two requests for one lock, in which the permits may exceed the
 * limit. Undefined stands for exclusive.
 */
export function strongerShare(a: Share | undefined, b: Share | undefined): Share | undefined {
  if (a === undefined || b === undefined) return undefined;
  if (a.limit === undefined) return b;
  const limit = Math.min(a.limit, b.limit ?? Infinity);
  return { limit, permits: Math.max(a.permits, b.permits) };
}
