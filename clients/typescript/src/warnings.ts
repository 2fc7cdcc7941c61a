// Warns of two mistakes that would otherwise look like a lock that is busy forever.
import type { LockLease, Origin } from "./grant.js";
import type { Lease } from "./lease.js";
import { warn } from "./log.js";
import { bytesOf } from "./names.js";

/** An async function with a unique name, which runs one piece of work at a time. */
type Frame = <Result>(work: () => Result | PromiseLike<Result>) => Promise<Result>;

// Naming a function is slow, so frames are used again.
const IDLE_FRAMES_MAX = 256;
const idleFrames: Frame[] = [];
let frames = 0;

const FRAME_NAMES = /holdfast_\d+_work/g;

/** The leases under which functions run, by their lock and the name of the function's frame. */
const holders = new Map<string, Map<string, LockLease>>();

function createFrame(): Frame {
  const frame: Frame = async (work) => await work();
  return Object.defineProperty(frame, "name", { value: `holdfast_${++frames}_work` });
}

function identify({ scope }: Origin, name: string): string {
  return `${scope.rpc.serviceKey} ${bytesOf(name)}`;
}

/**
 * Runs `work` below a stack frame with a unique name, which the stack trace of everything that it
 * awaits then shows. An `AsyncLocalStorage` would slow down every promise of the process, and would
 * also mark the tasks that `work` starts but does not wait for.
 */
export async function runAsHolder<Result>(
  leases: readonly LockLease[],
  work: () => Result | PromiseLike<Result>,
): Promise<Result> {
  const frame = idleFrames.pop() ?? createFrame();
  const locks = leases.map((lease) => {
    const lock = identify(lease.grant.origin, lease.grant.requestedName);
    holders.set(lock, (holders.get(lock) ?? new Map<string, LockLease>()).set(frame.name, lease));
    return lock;
  });
  try {
    return await frame(work);
  } finally {
    for (const lock of locks) {
      const byFrame = holders.get(lock);
      if (byFrame?.delete(frame.name) && byFrame.size === 0) holders.delete(lock);
    }
    if (idleFrames.length < IDLE_FRAMES_MAX) idleFrames.push(frame);
  }
}

function captureWholeStack(): string {
  const { stackTraceLimit } = Error;
  // An assignment would throw with `node --frozen-intrinsics`.
  Reflect.set(Error, "stackTraceLimit", Infinity);
  const error = new Error();
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  return String(error.stack);
}

/** Call this before a wait for a lock (rule C22). */
export function warnOfSelfWait(origin: Origin, name: string, isShared: boolean): void {
  const byFrame = holders.get(identify(origin, name));
  if (byFrame === undefined) return;
  const callers = captureWholeStack().match(FRAME_NAMES) ?? [];
  const grant = callers.map((frame) => byFrame.get(frame)).find((lease) => lease?.isHeld())?.grant;
  if (grant === undefined) return;
  const { session } = origin;
  const areShared = isShared && grant.shared;
  // The service refuses such a request at once.
  if (!areShared && session && session === grant.origin.session && !session.queue) return;
  const problem = `the function that holds the lock "${grant.name}" is waiting for it again`;
  const danger = areShared ? ": a second request queues behind a waiting writer" : "";
  warn("HOLDFAST_SELF_WAIT", `${problem}, but locks are not reentrant${danger}`);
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
  handles.register(handle, leases, leases[0]);
}

/**
 * Call this when the leases are released. Otherwise they stay in memory until the next full garbage
 * collection, which then pauses a busy process for tens of milliseconds.
 */
export function cancelDropWarning([first]: readonly Lease[]): void {
  if (first !== undefined) handles.unregister(first);
}
