// Runs a job until it has succeeded once in a period or for a key (rule C25).
import { types } from "node:util";

import { acquire, checkLockOptions, EXCLUSIVE_OPTIONS } from "./acquire.js";
import { checkOptionNames, checkType } from "./config.js";
import { formatDuration, parseDuration, toRefusedError } from "./convert.js";
import {
  InvalidArgumentError,
  isTransient,
  RefusedError,
  RunMissedError,
  RunNotRecordedError,
} from "./errors.js";
import type { LockLease, Origin } from "./grant.js";
import { type Lock, runWork, toLock } from "./lock.js";
import { warnAtExit } from "./log.js";
import type { ExclusiveLockOptions, RunOnceOptions } from "./options.js";
import type { CallOptions, Reply } from "./rpc.js";
import { readSchedule, type Schedule, SCHEDULE_OPTIONS } from "./schedule.js";
import type { Run } from "./types.js";
import { Wait } from "./wait.js";
import type * as wire from "./wire.js";

/** A function that runs under a lock. `key` names its period, or is the caller's own key. */
export type Job<Result> = (lock: Lock, key: string) => Result | PromiseLike<Result>;

type Due = Pick<wire.CheckRunResponseDue, "key" | "remember">;

const RECORD_TIMEOUT_MS = 60_000;

export async function runOnce<Result>(
  origin: Origin,
  name: string,
  given: RunOnceOptions,
  job: Job<Result>,
): Promise<Run<Result>> {
  checkType("name", name, "string");
  checkOptionNames(given, [...EXCLUSIVE_OPTIONS, ...SCHEDULE_OPTIONS]);
  checkType("job", job, "function");
  const { per, timeZone, perMs, key, rememberMs, waitMs = Infinity, ...rest } = given;
  const options = { ...rest, waitMs };
  const schedule = readSchedule({ per, timeZone, perMs, key, rememberMs });
  checkLockOptions(origin, options);
  return await new RunCall(origin, name, options, job).run(schedule);
}

/** One call of `runOnce`, which keeps the key of its first check however long it waits. */
class RunCall<Result> {
  readonly #origin: Origin;
  readonly #name: string;
  readonly #options: ExclusiveLockOptions;
  readonly #job: Job<Result>;
  readonly #wait: Wait;
  #due: Due = {};

  constructor(origin: Origin, name: string, options: ExclusiveLockOptions, job: Job<Result>) {
    this.#origin = origin;
    this.#name = name;
    this.#options = options;
    this.#job = job;
    this.#wait = new Wait(origin.scope, options.waitMs ?? 0);
  }

  async run(schedule: Schedule): Promise<Run<Result>> {
    this.#wait.deadline = this.#wait.startedAt + schedule.lengthMs;
    const { body } = await this.#checkFirst(schedule);
    let run: Run<Result> | undefined = this.#readCheck(body);
    this.#due = { key: body.due?.key, remember: body.due?.remember };
    while (run === undefined) run = await this.#takeTurn();
    return run;
  }

  async #checkFirst({ request }: Schedule): Promise<Reply<wire.CheckRunResponse>> {
    const { signal } = this.#options;
    if ("key" in request) return this.#check("locks/check-run", request, signal);
    const reply = await this.#check("locks/check-period", request, signal);
    const timeLeft = reply.body.due?.time_left;
    if (timeLeft !== undefined) this.#wait.deadline = reply.sentAt + parseDuration(timeLeft);
    return reply;
  }

  async #checkAgain(signal: AbortSignal | undefined): Promise<Run<never> | undefined> {
    return this.#readCheck((await this.#check("locks/check-run", this.#due, signal)).body);
  }

  /** Returns undefined if the lock has expired before the job could start, and the wait goes on. */
  async #takeTurn(): Promise<Run<Result> | undefined> {
    const { signal, waitMs } = this.#options;
    const wait = this.#wait;
    // The refusal of a call with a wait is WAIT_TIMEOUT, even if the first check has used it up.
    const leftMs = waitMs === 0 ? 0 : Math.max(wait.end - this.#origin.scope.now(), 1);
    const options = { ...this.#options, waitMs: leftMs };
    let lease: LockLease;
    try {
      lease = await acquire(this.#origin, { name: this.#name, options, hasWork: true }, wait);
    } catch (error) {
      const isMissed = this.#isEndedByDeadline(error);
      const done =
        isMissed || error instanceof RefusedError ? await this.#checkAgain(signal) : undefined;
      if (done !== undefined) return done;
      throw isMissed ? this.#missed() : error;
    }
    return this.#runUnder(lease);
  }

  async #runUnder(lease: LockLease): Promise<Run<Result> | undefined> {
    const { scope } = this.#origin;
    const progress: { hasStarted?: true; outcome?: Run<Result> | RunNotRecordedError } = {};
    const isLate = () => scope.now() >= this.#wait.deadline;
    const work = async () => {
      progress.outcome = await this.#checkAgain(lease.signal);
      if (progress.outcome !== undefined) return;
      if (isLate()) throw this.#missed();
      lease.signal.throwIfAborted();
      progress.hasStarted = true;
      const subject = `the job "${this.#name}" was not recorded for ${this.#due.key ?? ""}`;
      const cancelWarning = warnAtExit(
        "HOLDFAST_NOT_RECORDED",
        `${subject}, because the process has exited first`,
      );
      progress.outcome = await runJob(lease, this.#due, this.#job).finally(cancelWarning);
    };
    try {
      await runWork([lease], this.#options.signal, work);
    } catch (error) {
      // A loss after the end of the job does not change what has become of it.
      if (progress.outcome === undefined) {
        if (progress.hasStarted || lease.loss?.reason !== "EXPIRED") throw error;
        if (isLate()) throw this.#missed();
        if (this.#wait.leftMs <= 0) throw error;
      }
    }
    if (progress.outcome instanceof RunNotRecordedError) throw progress.outcome;
    return progress.outcome;
  }

  /** Repeats a check for as long as the wait lasts, and at least for the client's timeout. */
  async #check(
    operation: "locks/check-period" | "locks/check-run",
    fields: object,
    signal: AbortSignal | undefined,
  ): Promise<Reply<wire.CheckRunResponse>> {
    const { scope } = this.#origin;
    const { namespace, timeoutMs, attemptTimeoutMs } = scope.rpc.config;
    const wait = this.#wait;
    const end = Math.min(Math.max(wait.end, scope.now() + timeoutMs), wait.deadline);
    // A success outranks a missed run, so a later check has one attempt even after the deadline.
    const isLater = this.#due.key !== undefined && end === wait.deadline;
    let limit = isLater ? Math.max(end, scope.now() + attemptTimeoutMs) : end;
    const request: wire.CheckPeriodRequest = { namespace, resource: this.#name, ...fields };
    const options: CallOptions = {
      signals: [signal, scope.signal],
      deadline: () => limit,
      onOutage: (error) => {
        limit = end;
        wait.recordOutage(this.#name, error);
      },
    };
    if (operation === "locks/check-period") {
      options.amend = (sentAt) => (request.elapsed = formatDuration(sentAt - wait.startedAt));
    }
    for (;;) {
      try {
        return await scope.rpc.call(operation, request, options);
      } catch (error) {
        if (wait.outlasts(error)) await wait.pause(signal);
        if (this.#isEndedByDeadline(error)) throw this.#missed();
        if (!wait.outlasts(error)) throw error;
      }
    }
  }

  /** Returns the run that has succeeded, or undefined if the job is due. */
  #readCheck({ done, due, missed, refused = {} }: wire.CheckRunResponse): Run<never> | undefined {
    if (due !== undefined) return undefined;
    if (missed !== undefined) throw this.#missed(missed.key);
    if (done === undefined) throw toRefusedError(this.#name, refused);
    return {
      ran: false,
      key: done.key ?? "",
      result: undefined,
      owner: done.owner ?? "",
      token: Number(done.fencing_token ?? 0),
      succeededAt: done.succeeded_at === undefined ? undefined : new Date(done.succeeded_at),
    };
  }

  /** Returns whether the error has ended a wait that would have gone on without the deadline. */
  #isEndedByDeadline(error: unknown): boolean {
    const { deadline, end } = this.#wait;
    const isOver = deadline < end && this.#origin.scope.now() >= deadline;
    return isOver && (isTransient(error) || error instanceof RefusedError);
  }

  #missed(key = this.#due.key): RunMissedError {
    const { outage } = this.#wait;
    return new RunMissedError(this.#name, key, outage && { cause: outage });
  }
}

/** Throws if the job has failed, and returns an error if it has returned but has no record. */
async function runJob<Result>(lease: LockLease, due: Due, job: Job<Result>) {
  const { name, token, owner, origin } = lease.grant;
  const { key = "" } = due;
  const result = await job(toLock(lease), key);
  if (types.isGeneratorObject(result)) {
    const problem = "the job has returned a generator, so it has not run";
    throw new InvalidArgumentError("job", "a plain or async function", problem);
  }
  lease.check();
  const end = origin.scope.now() + RECORD_TIMEOUT_MS;
  try {
    // A job that was told to stop may have returned without finishing.
    lease.signal.throwIfAborted();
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
