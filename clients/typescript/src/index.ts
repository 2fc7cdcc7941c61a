export { Client } from "./client.js";
export { clockMs } from "./clock.js";
export {
  ClientClosedError,
  HoldfastError,
  InvalidArgumentError,
  LostError,
  NotFoundError,
  PermissionDeniedError,
  RefusedError,
  RunMissedError,
  RunNotRecordedError,
  UnauthenticatedError,
  UnavailableError,
  UnknownOutcomeError,
  UnsupportedError,
} from "./errors.js";
export { applyFence, fenceHeaders, isStaleFence, readFenced, slotFenceHeaders } from "./fencing.js";
export type { FenceOptions, PostgresConnection, SlotOptions } from "./fencing.js";
export { slotFences } from "./lock.js";
export type { Held, Leadership, Lock, LockSet, Releasable } from "./lock.js";
export type { Locker, Work } from "./locker.js";
export type * from "./options.js";
export type { Job } from "./run-once.js";
export type { Session } from "./session.js";
export type * from "./types.js";
