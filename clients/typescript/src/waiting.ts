// Timers and waits that an abort signal can end.
import timers from "node:timers";

/** Is taken now, so that requests still finish in a test that has replaced the timers. */
export const { setImmediate } = timers;
const { setInterval } = timers;

/** An operation ends as soon as one of its signals aborts. */
export type Signals = readonly (AbortSignal | undefined)[];

// Node fires a timer with a longer delay at once.
const TIMER_MAX_MS = 2 ** 31 - 1;
// A name lookup, a connect, a TLS handshake and a response take up to six turns of the event loop.
const TURNS_TO_CONNECT = 8;

type AbortListener = (reason: unknown) => void;

// All operations on a signal share one listener, since Node warns about more than ten.
const listenersOf = new WeakMap<AbortSignal, Set<AbortListener>>();

function dispatchAbort(this: AbortSignal): void {
  for (const listener of listenersOf.get(this) ?? []) listener(this.reason);
}

/** Calls `listener` when one of the signals aborts later. Returns a function that removes it. */
export function onAbort(signals: Signals, listener: AbortListener): () => void {
  for (const signal of signals) {
    if (!signal) continue;
    let listeners = listenersOf.get(signal);
    if (listeners === undefined) listenersOf.set(signal, (listeners = new Set()));
    if (listeners.size === 0) signal.addEventListener("abort", dispatchAbort);
    listeners.add(listener);
  }
  return () => {
    for (const signal of signals) {
      const listeners = signal && listenersOf.get(signal);
      if (listeners?.delete(listener) && listeners.size === 0) {
        signal?.removeEventListener("abort", dispatchAbort);
      }
    }
  };
}

export function throwIfAborted(signals: Signals): void {
  for (const signal of signals) signal?.throwIfAborted();
}

/** Is `setTimeout` for any delay. One of more than 24 days ends after that time. */
export function startTimer(callback: () => void, delayMs: number): NodeJS.Timeout {
  return setTimeout(callback, Math.min(Math.max(Math.ceil(delayMs), 0), TIMER_MAX_MS));
}

let keepers = 0;
let keeperTimer: NodeJS.Timeout | undefined;

/** Keeps the process alive until `allowExit` has been called as often as this function. */
export function preventExit(): void {
  if (keepers++ === 0) (keeperTimer ??= setInterval(() => undefined, TIMER_MAX_MS)).ref();
}

export function allowExit(): void {
  if (--keepers === 0) keeperTimer?.unref();
}

export interface WaitOptions {
  signals?: Signals | undefined;
  /** A wait in the background does not keep the process alive. */
  background?: boolean | undefined;
}

/**
 * Returns the promise's value, or undefined after `limitMs`. An abort throws its reason. After a
 * pause, Node runs timers before it reads sockets, so the timeout lets it read first (rule C23).
 */
export function waitAtMost<T>(
  promise: Promise<T> | undefined,
  limitMs: number,
  { signals = [], background = false }: WaitOptions = {},
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const finish = (value: T | undefined) => {
      clearTimeout(timer);
      stopListening();
      resolve(value);
    };
    const fail = (reason: unknown) => {
      // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- An abort can have any reason.
      reject(reason);
      finish(undefined);
    };
    const timer = startTimer(() => setImmediate(finish, undefined), limitMs);
    if (background) timer.unref();
    const stopListening = onAbort(signals, fail);
    promise?.then(finish, fail);
    for (const signal of signals) if (signal?.aborted === true) fail(signal.reason);
  });
}

/**
 * Is `waitAtMost` for a promise that needs several turns of the event loop, as a new connection
 * does. While `needsTurns` is true, a pause of any length uses up only a part of the limit.
 */
export async function waitInTurns<T>(
  promise: Promise<T>,
  limitMs: number,
  options: WaitOptions,
  needsTurns = () => true,
): Promise<T | undefined> {
  const partMs = limitMs / TURNS_TO_CONNECT;
  for (let turnsLeft = TURNS_TO_CONNECT; turnsLeft > 0; turnsLeft--) {
    if (!needsTurns()) return waitAtMost(promise, turnsLeft * partMs, options);
    const value = await waitAtMost(promise, partMs, options);
    if (value !== undefined) return value;
  }
  return undefined;
}

export async function sleep(delayMs: number, options?: WaitOptions): Promise<void> {
  await waitAtMost(undefined, delayMs, options);
}

/** Returns after the event loop has read its sockets once. */
export async function letEventLoopPoll(): Promise<void> {
  // The first immediate can run in the current iteration, whose poll phase is over.
  await new Promise((resolve) => setImmediate(resolve));
  await new Promise((resolve) => setImmediate(resolve));
}

/** Returns a random delay that doubles with each failure, from at most `firstMs` up to `maxMs`. */
export function backoffMs(failures: number, maxMs: number, firstMs = 50): number {
  return Math.min(firstMs * 2 ** (failures - 1), maxMs) * (0.5 + Math.random() / 2);
}

/** Limits how many operations run at once. The others wait in order. */
export class Semaphore {
  #free: number;
  readonly #waiters = new Set<(entered: true) => void>();

  constructor(size: number) {
    this.#free = size;
  }

  /** Returns false if no place is free now. */
  tryEnter(): boolean {
    if (this.#free === 0) return false;
    this.#free--;
    return true;
  }

  /** Returns false if no place became free within `limitMs`. */
  async enter(limitMs: number, options: WaitOptions): Promise<boolean> {
    if (this.tryEnter()) return true;
    let waiter!: (entered: true) => void;
    const turn = new Promise<true>((resolve) => this.#waiters.add((waiter = resolve)));
    let entered = false;
    try {
      entered = (await waitAtMost(turn, limitMs, options)) ?? false;
      return entered;
    } finally {
      // A place that arrived together with the timeout or the abort goes to the next waiter.
      if (!this.#waiters.delete(waiter) && !entered) this.leave();
    }
  }

  leave(): void {
    const next = this.#waiters.values().next().value;
    if (next === undefined) {
      this.#free++;
    } else {
      this.#waiters.delete(next);
      next(true);
    }
  }
}
