// Runs a job until it has succeeded once in a period or for a key (rule C25).
import { types } from "node:util";

import { acquire, checkLockOptions, EXCLUSIVE_OPTIONS } from "./acquire.js";
import { checkDuration, checkOptionNames, checkType } from "./config.js";
import { formatDuration, toRefusedError } from "./convert.js";
import {
  explainSupport,
  InvalidArgumentError,
  RefusedError,
  RunNotRecordedError,
} from "./errors.js";
import type { LockLease, Origin } from "./grant.js";
import { type Lock, runWork, toLock } from "./lock.js";
import type { RunOnceOptions } from "./options.js";
import type { Run } from "./types.js";
import type { Signals } from "./waiting.js";
import type * as wire from "./wire.js";

/** A function that runs under a lock. `key` names its period, or is the caller's own key. */
export type Job<Result> = (lock: Lock, key: string) => Result | PromiseLike<Result>;

type Schedule = Pick<wire.CheckRunRequest, "period" | "key" | "remember">;

const RECORD_TIMEOUT_MS = 60_000;

export async function runOnce<Result>(
  origin: Origin,
  name: string,
  given: RunOnceOptions,
  job: Job<Result>,
): Promise<Run<Result>> {
  checkType("name", name, "string");
  checkOptionNames(given, [...EXCLUSIVE_OPTIONS, "perMs", "key", "rememberMs"]);
  checkType("job", job, "function");
  const { perMs, key, rememberMs, waitMs = Infinity, ...rest } = given;
  const options = { ...rest, waitMs };
  const schedule = toSchedule(perMs, key, rememberMs);
  checkLockOptions(origin, options);

  const signals = [options.signal, origin.scope.signal];
  const first = await checkRun(origin, name, schedule, signals);
  if ("ran" in first) return first;
  // With the first key, a wait into the next period still ends when the caller's own one is done.
  const checkAgain = (until: Signals) =>
    checkRun(origin, name, { ...schedule, key: first.key }, until);

  let lease: LockLease;
  try {
    lease = await acquire(origin, { name, options, hasWork: true });
  } catch (error) {
    const last = error instanceof RefusedError ? await checkAgain(signals) : undefined;
    if (last === undefined || !("ran" in last)) throw error;
    return last;
  }

  let outcome: Run<Result> | RunNotRecordedError | undefined;
  const work = async () => {
    const second = await checkAgain([lease.signal]);
    outcome = "ran" in second ? second : await runJob(lease, second, job);
    return outcome;
  };
  const result = await runWork([lease], options.signal, work).catch((error: unknown) => {
    // A loss after the end of the job does not change what has become of it.
    if (outcome === undefined) throw error;
    return outcome;
  });
  if (result instanceof RunNotRecordedError) throw result;
  return result;
}

function toSchedule(perMs?: number, key?: string, rememberMs?: number): Schedule {
  if (perMs !== undefined && key === undefined && rememberMs === undefined) {
    if (checkDuration("perMs", perMs, 1000) % 1000 === 0) return { period: formatDuration(perMs) };
    throw new InvalidArgumentError("perMs", "a multiple of 1000", `perMs is ${perMs}`);
  }
  if (perMs === undefined && key !== undefined && rememberMs !== undefined) {
    checkType("key", key, "string");
    return { key, remember: formatDuration(checkDuration("rememberMs", rememberMs, 1000)) };
  }
  const limit = "either perMs, or both key and rememberMs";
  throw new InvalidArgumentError("options", limit, "the options do not say when the job is due");
}

/** Returns the run that has succeeded, or else what to record when the job has. */
async function checkRun(
  { scope: { rpc } }: Origin,
  name: string,
  schedule: Schedule,
  signals: Signals,
): Promise<Run<never> | wire.CheckRunResponseDue> {
  const request = { namespace: rpc.config.namespace, resource: name, ...schedule };
  const { body } = await rpc
    .call("locks/check-run", request, { signals })
    .catch((error: unknown) => explainSupport("runOnce", error));
  const { done, due, refused = {} } = body;
  if (due !== undefined) return { key: due.key, remember: due.remember };
  if (done === undefined) throw toRefusedError(name, refused);
  return {
    ran: false,
    key: done.key ?? "",
    result: undefined,
    owner: done.owner ?? "",
    token: Number(done.fencing_token ?? 0),
    succeededAt: done.succeeded_at === undefined ? undefined : new Date(done.succeeded_at),
  };
}

/** Throws if the job has failed, and returns an error if only its record has. */
async function runJob<Result>(lease: LockLease, due: wire.CheckRunResponseDue, job: Job<Result>) {
  const { name, token, owner, origin } = lease.grant;
  const { key = "" } = due;
  lease.signal.throwIfAborted();
  const result = await job(toLock(lease), key);
  if (types.isGeneratorObject(result)) {
    const problem = "the job has returned a generator, so it has not run";
    throw new InvalidArgumentError("job", "a plain or async function", problem);
  }
  lease.check();
  const end = origin.scope.now() + RECORD_TIMEOUT_MS;
  try {
    const deadline = () => (lease.isHeld() ? end : -Infinity);
    const { recorded, refused, cause } = await lease.grant.recordRun(due, { deadline });
    if (refused !== undefined) throw toRefusedError(name, refused);
    if (recorded !== true) {
      lease.lose(cause ?? "CAUSE_UNSPECIFIED");
      lease.check();
    }
  } catch (cause) {
    return new RunNotRecordedError(name, key, result, { cause });
  }
  return { ran: true, key, result, owner, token, succeededAt: undefined } as const;
}
