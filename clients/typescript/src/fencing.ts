// Passes a lock's fence to the guards for PostgreSQL and HTTP.
import { checkType } from "./config.js";
import { InvalidArgumentError } from "./errors.js";
import type { Lock, LockSet } from "./lock.js";
import { inLockOrder } from "./names.js";

/** The part of a `pg` client that `applyFence` and `readFenced` use. */
export interface PostgresConnection {
  query(text: string, values: string[]): PromiseLike<{ rows: unknown[] }>;
}

export interface SlotOptions {
  /**
   * Uses the `slotFence` of each lock that has one, for a resource that is divided by slot. At least
   * one lock must have a slot.
   */
  slot?: boolean | undefined;
}

export interface FenceOptions extends SlotOptions {
  /**
   * Also shows the fence to the guard now, instead of at the first write. Use this if the
   * transaction reads what it is going to change, so that an old holder cannot write in between.
   */
  beforeRead?: boolean | undefined;
}

type Fenced = Pick<Lock, "fence" | "check"> & Partial<Pick<Lock, "name" | "slot" | "slotFence">>;
type OneOrSeveral =
  Pick<Lock, "fence" | "check"> | LockSet | readonly (Pick<Lock, "fence" | "check"> | LockSet)[];

const STALE_FENCE = "LF004";
const SERIALIZATION_FAILURE = "40001";

/** Returns the lock as the guard names it, which for a long name is a digest. */
function guardedName({ fence }: Fenced): string {
  checkType("fence", fence, "string");
  return fence.slice(fence.indexOf("@") + 1);
}

/** Returns the lock as a guard of its slot sees it, or undefined if it has no slot. */
function toSlot({ name, slot, slotFence, check }: Fenced): Fenced | undefined {
  if (slot === undefined || slotFence === undefined) return undefined;
  return { name: name && `${name}/${slot}`, fence: slotFence, check };
}

function noSlotError(): InvalidArgumentError {
  return new InvalidArgumentError(
    "slot",
    "true only with a limit and one permit",
    "no lock has a slot",
  );
}

/** Returns the fences to show to the guard, and a function that checks all locks locally. */
function selectFences(held: OneOrSeveral, { slot = false }: SlotOptions) {
  const given = [held].flat().flatMap<Fenced>((one) => ("locks" in one ? one.locks : one));
  if (given.length === 0) {
    throw new InvalidArgumentError("locks", "at least one lock", "there are no locks");
  }
  if (slot && !given.some(toSlot)) throw noSlotError();
  const chosen = slot ? given.map((lock) => toSlot(lock) ?? lock) : given;
  // The guard locks a row for each fence that it checks, so a common order prevents deadlocks.
  const locks = inLockOrder(chosen, (lock) => lock.name ?? guardedName(lock));
  return { locks, check: () => given.forEach((lock) => lock.check()) };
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
  held: OneOrSeveral,
  { beforeRead = false, slot }: FenceOptions = {},
): Promise<void> {
  const { locks, check } = selectFences(held, { slot });
  const fence = locks.map((lock) => lock.fence).join("\n");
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

/**
 * Runs `read` between two checks of the fences, and returns its result only if no later holder has
 * written. Each check is a transaction of its own, so that readers do not wait for each other. Pass a
 * pool, or a connection on which no transaction is open before or after `read`.
 *
 * @throws LostError if a lock is not held.
 * @throws The driver's error, which `isStaleFence` recognizes, if the guard has seen a later holder.
 */
export async function readFenced<Result>(
  connection: PostgresConnection,
  held: OneOrSeveral,
  read: () => Result | PromiseLike<Result>,
  options: SlotOptions = {},
): Promise<Result> {
  checkType("read", read, "function");
  const { locks, check } = selectFences(held, options);
  const checkAtGuard = async () => {
    for (const lock of locks) {
      do check();
      while (!(await tryCheck(connection, lock)));
    }
  };
  await checkAtGuard();
  const result = await read();
  await checkAtGuard();
  return result;
}

/** Returns false if the check has met that of another reader, as it can above READ COMMITTED. */
async function tryCheck(connection: PostgresConnection, lock: Fenced): Promise<boolean> {
  try {
    await connection.query("SELECT holdfast.check_fence($1, $2)", [guardedName(lock), lock.fence]);
    return true;
  } catch (error) {
    if (hasSqlState(error, SERIALIZATION_FAILURE)) return false;
    throw error;
  }
}

function hasSqlState(error: unknown, state: string): boolean {
  const hasState = (value: unknown) =>
    typeof value === "object" && value !== null && "code" in value && value.code === state;
  // Query builders wrap the driver's error.
  return hasState(error) || (error instanceof Error && hasState(error.cause));
}

/** Returns whether PostgreSQL has rejected a fence because a newer holder has the lock. */
export function isStaleFence(error: unknown): boolean {
  return hasSqlState(error, STALE_FENCE);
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

/** Is `fenceHeaders` for the lock's slot. It throws an `InvalidArgumentError` if there is none. */
export function slotFenceHeaders(lock: Lock): { "Holdfast-Fence": string } {
  const slot = toSlot(lock);
  if (slot === undefined) throw noSlotError();
  return fenceHeaders(slot);
}
