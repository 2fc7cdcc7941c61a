// Passes a lock's fence to the guards for PostgreSQL and HTTP.
import { checkType } from "./config.js";
import { InvalidArgumentError } from "./errors.js";
import type { Lock, LockSet } from "./lock.js";
import { inLockOrder } from "./names.js";

/** The part of a `pg` client that `applyFence` uses. */
export interface PostgresConnection {
  query(text: string, values: string[]): PromiseLike<{ rows: unknown[] }>;
}

export interface FenceOptions {
  /**
   * Also shows the fence to the guard now, instead of at the first write. Use this if the
   * transaction reads what it is going to change, so that an old holder cannot write in between.
   */
  beforeRead?: boolean | undefined;
}

type Fenced = Pick<Lock, "fence" | "check"> & { readonly name?: string };

/** Returns the lock as the guard names it, which for a long name is a digest. */
function guardedName({ fence }: Fenced): string {
  checkType("fence", fence, "string");
  return fence.slice(fence.indexOf("@") + 1);
}

/**
 * Applies the fences of one or several locks to the open transaction of a PostgreSQL connection.
 * They replace those of an earlier call.
 *
 * @throws LostError if a lock is not held.
 * @throws InvalidArgumentError if no transaction is open.
 */
export async function applyFence(
  connection: PostgresConnection,
  held:
    Pick<Lock, "fence" | "check"> | LockSet | readonly (Pick<Lock, "fence" | "check"> | LockSet)[],
  { beforeRead = false }: FenceOptions = {},
): Promise<void> {
  const given = [held].flat().flatMap<Fenced>((one) => ("locks" in one ? one.locks : one));
  if (given.length === 0) {
    throw new InvalidArgumentError("locks", "at least one lock", "there are no locks");
  }
  // The guard locks a row for each fence that it checks, so a common order prevents deadlocks.
  const locks = inLockOrder(given, (lock) => lock.name ?? guardedName(lock));
  const fence = locks.map((lock) => lock.fence).join("\n");
  const check = () => given.forEach((lock) => lock.check());
  check();
  await connection.query("SELECT set_config('holdfast.fence', $1, true)", [fence]);
  // Outside of a transaction, the setting has ended with the statement that made it.
  const stillSet = "SELECT 1 WHERE current_setting('holdfast.fence', true) = $1";
  if ((await connection.query(stillSet, [fence])).rows.length === 0) {
    const limit = "one connection after BEGIN, and not a pool";
    throw new InvalidArgumentError("connection", limit, "no transaction is open");
  }
  for (const lock of beforeRead ? locks : []) {
    await connection.query("SELECT holdfast.check_fence($1)", [guardedName(lock)]);
  }
  check();
}

/** Returns whether PostgreSQL has rejected a write because a newer holder has the lock. */
export function isStaleFence(error: unknown): boolean {
  const hasState = (value: unknown) =>
    typeof value === "object" && value !== null && "code" in value && value.code === "LF004";
  // Query builders wrap the driver's error.
  return hasState(error) || (error instanceof Error && hasState(error.cause));
}

/**
 * Returns the header for a request to `holdfast guard`, for `fetch` or `node:http`.
 *
 * @throws LostError if the lock is not held.
 */
export function fenceHeaders({ fence, check }: Pick<Lock, "fence" | "check">): {
  "Holdfast-Fence": string;
} {
  checkType("fence", fence, "string");
  check();
  return { "Holdfast-Fence": fence.replace(/[^ -~]+/gu, encodeURIComponent) };
}
