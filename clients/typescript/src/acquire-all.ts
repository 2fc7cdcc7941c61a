// Acquires several locks in an order that all clients share, which prevents deadlocks (rule C8).
import { acquire, checkLockOptions } from "./acquire.js";
import { clockMs } from "./clock.js";
import { checkType } from "./config.js";
import { InvalidArgumentError } from "./errors.js";
import type { LockLease, Origin } from "./grant.js";
import type { LockOptions } from "./options.js";
import { onAbort } from "./waiting.js";

// The service escapes other characters, a first one that is no letter or digit, and the segments
// "", "." and "..".
const ESCAPED_BYTE = /[^a-z0-9._:/-]|^[^a-z0-9]|(?<=\/)\/|\/$|(?<=\/)\.(?=\.?(?:\/|$))/g;

/** Returns the form in which the service stores a name, and by which all clients sort names. */
function keyOf(name: string): string {
  checkType("name", name, "string");
  return Buffer.from(name)
    .toString("latin1")
    .replace(/%([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)))
    .replace(ESCAPED_BYTE, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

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
  const sorted = [...new Map(names.map((name) => [keyOf(name), name]))];
  sorted.sort(([a], [b]) => (a < b ? -1 : 1));

  const end = clockMs() + (options.waitMs ?? 0);
  const leases = new Map<string, LockLease>();
  // The loss of an earlier lock ends the wait for a later one.
  const controller = new AbortController();
  const abort = (reason: unknown) => controller.abort(reason);
  const listeners = [onAbort([options.signal], abort)];
  try {
    for (const [key, name] of sorted) {
      const rest = { ...options, signal: controller.signal, waitMs: Math.max(end - clockMs(), 0) };
      const lease = await acquire(origin, { name, options: rest, hasWork });
      leases.set(key, lease);
      listeners.push(onAbort([lease.signal], abort));
    }
    for (const lease of leases.values()) lease.check();
    return names.flatMap((name) => leases.get(keyOf(name)) ?? []);
  } catch (error) {
    const released = Promise.all([...leases.values()].map((lease) => lease.release()));
    if (options.signal?.aborted !== true) await released;
    throw error;
  } finally {
    for (const stopListening of listeners) stopListening();
  }
}
