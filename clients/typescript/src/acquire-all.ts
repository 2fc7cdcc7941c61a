// Acquires several locks in an order that all clients share, which prevents deadlocks (rule C8).
import { acquire, checkLockOptions } from "./acquire.js";
import { checkOptionNames, checkType } from "./config.js";
import { InvalidArgumentError, LostError } from "./errors.js";
import type { LockLease, LockRequest, Origin } from "./grant.js";
import { escapeName, inLockOrder } from "./names.js";
import type { LockItem, LockOptions, ShareOptions } from "./options.js";
import { readShare, SHARE_OPTIONS, strongerShare } from "./share.js";
import type { Share } from "./types.js";
import { Wait } from "./wait.js";
import { onAbort } from "./waiting.js";

function nameOf(item: LockItem): string {
  return typeof item === "string" ? item : item.name;
}

/** Returns the strongest mode in which each lock is wanted, by its escaped name. */
function readModes(items: readonly LockItem[], options: ShareOptions) {
  const common = readShare(options);
  const modes = new Map<string, Share | undefined>();
  for (const item of items) {
    const given: unknown = item;
    if (typeof given !== "string") {
      if (typeof given !== "object" || given === null) checkType("name", given, "string");
      checkOptionNames(given, ["name", ...SHARE_OPTIONS]);
      if (common !== undefined) {
        const problem = "an item that is an object has its own mode";
        throw new InvalidArgumentError("options", "no shared, limit or permits", problem);
      }
    }
    const key = escapeName(nameOf(item));
    const share = typeof item === "string" ? common : readShare(item);
    modes.set(key, modes.has(key) ? strongerShare(modes.get(key), share) : share);
  }
  for (const share of modes.values()) readShare(toOptions(share));
  return modes;
}

function toOptions(share: Share | undefined): ShareOptions {
  const permits = share?.limit === undefined ? undefined : share.permits;
  return { shared: share !== undefined, limit: share?.limit, permits };
}

/** Returns a lease for each name, in the order of `names`. Duplicates share a lease. */
export async function acquireAll(
  origin: Origin,
  names: readonly LockItem[],
  options: LockOptions,
  hasWork: boolean,
): Promise<LockLease[]> {
  const given: unknown = names;
  if (!Array.isArray(given) || given.length === 0) {
    throw new InvalidArgumentError("names", "an array of at least one name", "there are no names");
  }
  checkLockOptions(origin, options);
  options.signal?.throwIfAborted();
  const modes = readModes(names, options);
  const wait = new Wait(origin.scope, options.waitMs ?? 0);
  for (;;) {
    try {
      return await acquireInOrder(origin, { names, modes, options, hasWork, wait });
    } catch (error) {
      // If an outage has cost an earlier lock, the call begins again at the first.
      const hasExpired = error instanceof LostError && error.reason === "EXPIRED";
      if (!hasExpired || origin.scope.signal.aborted || !wait.outlasts(error.cause)) throw error;
      options.signal?.throwIfAborted();
    }
  }
}

interface SetRequest extends Pick<LockRequest, "options" | "hasWork" | "wait"> {
  names: readonly LockItem[];
  modes: ReadonlyMap<string, Share | undefined>;
}

async function acquireInOrder(
  origin: Origin,
  { names, modes, options, hasWork, wait }: SetRequest,
) {
  const sorted = inLockOrder(names, nameOf).map(nameOf);
  const { maxHoldMs, ...common } = options;
  const leases = new Map<string, LockLease>();
  // The loss of an earlier lock ends the wait for a later one.
  const controller = new AbortController();
  const abort = (reason: unknown) => controller.abort(reason);
  const listeners = [onAbort([options.signal], abort)];
  try {
    for (const name of sorted) {
      const key = escapeName(name);
      const waitMs = Math.max(wait.leftMs, 0);
      const rest = { ...common, ...toOptions(modes.get(key)), signal: controller.signal, waitMs };
      const lease = await acquire(origin, { name, options: rest, hasWork }, wait);
      leases.set(key, lease);
      listeners.push(onAbort([lease.signal], abort));
    }
    for (const lease of leases.values()) {
      lease.check();
      lease.limitHold(maxHoldMs);
    }
    return names.flatMap((item) => leases.get(escapeName(nameOf(item))) ?? []);
  } catch (error) {
    const released = Promise.all([...leases.values()].map((lease) => lease.release()));
    if (options.signal?.aborted !== true) await released;
    throw error;
  } finally {
    for (const stopListening of listeners) stopListening();
  }
}
