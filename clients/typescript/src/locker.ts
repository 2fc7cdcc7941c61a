import { acquireAll } from "./acquire-all.js";
import { acquire, EXCLUSIVE_OPTIONS } from "./acquire.js";
import { checkOptionNames, checkType } from "./config.js";
import type { LockLease, Origin } from "./grant.js";
import {
  type Leadership,
  type Lock,
  type LockSet,
  type Releasable,
  runWork,
  toLeadership,
  toLock,
  toLockSet,
  toReleasable,
} from "./lock.js";
import type { CampaignOptions, LockItem, LockOptions, RunOnceOptions } from "./options.js";
import { type Job, runOnce } from "./run-once.js";
import type { Run } from "./types.js";
import { sleep } from "./waiting.js";

/** A function that runs while a lock, a set of locks or a leadership is held. */
export type Work<Argument, Result> = (held: Argument) => Result | PromiseLike<Result>;

type WorkArguments<Options, Fn> = [work: Fn] | [options: Options, work: Fn];

// Work that returns at once must not turn `lead` into a busy loop.
const PAUSE_BETWEEN_TERMS_MS = 250;

function splitArguments<Options, Fn>(args: WorkArguments<Options, Fn>): [Partial<Options>, Fn] {
  const [options, work] = args.length === 1 ? [{}, args[0]] : args;
  checkType("work", work, "function");
  return [options ?? {}, work];
}

/** The operations that obtain locks, which a `Client` and a `Session` have in common. */
export abstract class Locker {
  readonly #origin: Origin;

  /** @internal */
  protected constructor(origin: Origin) {
    this.#origin = origin;
  }

  /**
   * Acquires a lock, runs `work` while renewing the lock, and releases it when `work` has ended.
   *
   * @returns The result of `work`.
   * @throws RefusedError if the lock was not granted.
   * @throws LostError if the lock was lost before `work` ended, whatever `work` returned or threw.
   */
  async withLock<Result>(
    name: string,
    ...args: WorkArguments<LockOptions, Work<Lock, Result>>
  ): Promise<Result> {
    const [options, work] = splitArguments(args);
    const lease = await acquire(this.#origin, { name, options, hasWork: true });
    return await runWork([lease], options.signal, () => work(toLock(lease)));
  }

  /** Is `withLock` for several locks. It acquires them in an order that prevents deadlocks. */
  async withLocks<const Names extends readonly LockItem[], Result>(
    names: Names,
    ...args: WorkArguments<LockOptions, Work<LockSet<Names>, Result>>
  ): Promise<Result> {
    const [options, work] = splitArguments(args);
    const leases = await acquireAll(this.#origin, names, options, true);
    return runWork(leases, options.signal, () => work(toLockSet(leases)));
  }

  /**
   * Runs `job` under a lock, unless it has already succeeded in this period or for this key. It has
   * succeeded when it has returned before its signal has aborted. Other callers wait meanwhile, and
   * one of them takes over if it fails. A call belongs to the period in which it began.
   *
   * @throws RunMissedError if it has become too late to start the job for that period.
   * @throws RunNotRecordedError if the job has returned, but may run again.
   */
  runOnce<Result>(name: string, options: RunOnceOptions, job: Job<Result>): Promise<Run<Result>> {
    return runOnce(this.#origin, name, options, job);
  }

  /**
   * Acquires a lock, and renews it until it is released. The `signal` cancels only the wait.
   *
   * @throws RefusedError if the lock was not granted.
   */
  async acquire(name: string, options: LockOptions = {}): Promise<Lock & Releasable> {
    const lease = await acquire(this.#origin, { name, options, hasWork: false });
    return Object.assign(toLock(lease), toReleasable([lease]));
  }

  /**
   * Acquires all of the locks or none, in an order that prevents deadlocks, within one wait. A
   * repeated name is acquired once, in its strongest mode.
   */
  async acquireAll<const Names extends readonly LockItem[]>(
    names: Names,
    options: LockOptions = {},
  ): Promise<LockSet<Names> & Releasable> {
    const leases = await acquireAll(this.#origin, names, options, false);
    return { ...toLockSet<Names>(leases), ...toReleasable(leases) };
  }

  /** Waits until this client is the leader of an election. `release` resigns. */
  async campaign(name: string, options: CampaignOptions = {}): Promise<Leadership & Releasable> {
    const lease = await this.#campaign(name, options, false);
    return { ...toLeadership(lease), ...toReleasable([lease]) };
  }

  /**
   * Runs `work` each time that this client becomes the leader. When `work` has ended, it resigns
   * and campaigns again. It returns after the options' `signal` has aborted or the client has been
   * closed. It fails if `work` throws while it is the leader, or if its session is lost.
   */
  async lead(
    name: string,
    ...args: WorkArguments<Omit<CampaignOptions, "waitMs">, Work<Leadership, unknown>>
  ): Promise<void> {
    const [options, work] = splitArguments(args);
    const { scope, session } = this.#origin;
    const signals = [options.signal, scope.signal];
    try {
      for (;;) {
        const lease = await this.#campaign(name, options, true);
        try {
          await runWork([lease], options.signal, () => work(toLeadership(lease)));
        } catch (error) {
          if (error !== lease.loss || error === undefined) throw error;
        }
        await sleep(PAUSE_BETWEEN_TERMS_MS, { signals });
      }
    } catch (error) {
      const closed = session === undefined || session.closing;
      if (isAbortOf(options.signal, error) || (closed && isAbortOf(scope.signal, error))) return;
      throw error;
    }
  }

  #campaign(name: string, campaign: CampaignOptions, hasWork: boolean): Promise<LockLease> {
    checkOptionNames(campaign, [...EXCLUSIVE_OPTIONS, "value"]);
    const { value = "", waitMs = Infinity, ...rest } = campaign;
    checkType("value", value, "string");
    return acquire(this.#origin, { name, value, options: { ...rest, waitMs }, hasWork });
  }
}

/** Node's own functions throw an `AbortError` instead of the signal's reason. */
function isAbortOf(signal: AbortSignal | undefined, error: unknown): boolean {
  if (signal?.aborted !== true) return false;
  return error === signal.reason || (error instanceof Error && error.name === "AbortError");
}
