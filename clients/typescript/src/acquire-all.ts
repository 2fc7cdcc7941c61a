// Acquires several locks in an order that all clients share, which prevents deadlocks (rule C8).
import { acquire, checkLockOptions } from "./acquire.js";
import { InvalidArgumentError } from "./errors.js";
import type { LockLease, Origin } from "./grant.js";
import { escapeName, inLockOrder } from "./names.js";
import type { LockOptions } from "./options.js";
import { onAbort } from "./waiting.js";

/** Returns a lease for each name, in the order of `names`. Duplicates share a lease. */
export async function acquireAll(
  origin: Origin,
  names: readonly string[],
  options: LockOptions,
  hasWork: boolean,
): Promise<LockLease[]> {
  const given: unknown = names;
  if (!Array.isArray(given) || given.length === 0) {
    throw new InvalidArgumentError("names", "an array of at least one name", "there are no names");
  }
  checkLockOptions(origin, options);
  options.signal?.throwIfAborted();
  const sorted = inLockOrder(names, (name) => name);
  const { maxHoldMs, ...shared } = options;
  const { now } = origin.scope;
  const end = now() + (options.waitMs ?? 0);
  const leases = new Map<string, LockLease>();
  // The loss of an earlier lock ends the wait for a later one.
  const controller = new AbortController();
  const abort = (reason: unknown) => controller.abort(reason);
  const listeners = [onAbort([options.signal], abort)];
  try {
    for (const name of sorted) {
      const rest = { ...shared, signal: controller.signal, waitMs: Math.max(end - now(), 0) };
      const lease = await acquire(origin, { name, options: rest, hasWork });
      leases.set(escapeName(name), lease);
      listeners.push(onAbort([lease.signal], abort));
    }
    for (const lease of leases.values()) {
      lease.check();
      lease.limitHold(maxHoldMs);
    }
    return names.flatMap((name) => leases.get(escapeName(name)) ?? []);
  } catch (error) {
    const released = Promise.all([...leases.values()].map((lease) => lease.release()));
    if (options.signal?.aborted !== true) await released;
    throw error;
  } finally {
    for (const stopListening of listeners) stopListening();
  }
}
