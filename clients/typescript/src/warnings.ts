// Warns of two mistakes that would otherwise look like a lock that is busy forever.
import { AsyncLocalStorage } from "node:async_hooks";

import type { LockLease, Origin } from "./grant.js";
import type { Lease } from "./lease.js";
import { escapeName } from "./names.js";

function warn(code: string, message: string): void {
  process.emitWarning(message, { type: "HoldfastWarning", code });
}

const heldByCaller = new AsyncLocalStorage<readonly LockLease[]>();

function callersLeases(): LockLease[] {
  return heldByCaller.getStore()?.filter((lease) => lease.isHeld()) ?? [];
}

/** Runs `work`, and all that it starts, as the holder of the leases. */
export function runAsHolder<Result>(leases: readonly LockLease[], work: () => Result): Result {
  return heldByCaller.run([...callersLeases(), ...leases], work);
}

/** Two clients of one service and namespace compete for the same locks. */
function identify({ scope }: Origin, name: string): string {
  const { endpoints, namespace } = scope.rpc.config;
  return [...endpoints.map(({ address }) => address).sort(), namespace, escapeName(name)].join(" ");
}

/** Call this before a wait for a lock (rule C22). */
export function warnOfSelfWait(origin: Origin, name: string): void {
  const { session } = origin;
  for (const { grant } of callersLeases()) {
    if (identify(grant.origin, grant.requestedName) !== identify(origin, name)) continue;
    // The service refuses such a request at once.
    if (session && session === grant.origin.session && session.queue === undefined) continue;
    const problem = `the function that holds the lock "${grant.name}" is waiting for it again`;
    warn("HOLDFAST_SELF_WAIT", `${problem}, but locks are not reentrant`);
  }
}

const handles = new FinalizationRegistry<readonly Lease[]>((leases) => {
  for (const lease of new Set(leases)) {
    if (!lease.isHeld()) continue;
    const { kind, name } = lease.subject;
    const problem = `the program has dropped the ${kind} "${name}" without releasing it`;
    warn("HOLDFAST_DROPPED", `${problem}, so it is renewed until the client is closed`);
  }
});

/**
 * Warns if the only means to release the leases is garbage-collected while they are held. They are
 * not released then, because the work that they protect may still be running.
 */
export function warnIfDropped(handle: object, leases: readonly Lease[]): void {
  handles.register(handle, leases);
}
