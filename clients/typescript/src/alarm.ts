// One timer for a lease, or for a session and all of its locks.
import type { Clock } from "./clock.js";
import { startTimer } from "./waiting.js";

export interface Sleeper {
  /**
   * Does what is due, and calls `wakeAt` again if there is more to come. `pauseMs` is how long the
   * event loop has just been kept from running.
   */
  poll(pauseMs: number): void;
}

// Timers stop while the machine is suspended, so the clock is read at least this often (rule C2).
const LOOK_INTERVAL_MS = 250;

export class Alarm {
  readonly #now: Clock;
  readonly #sleepers = new Set<Sleeper>();
  #dueAt = Infinity;
  #lookAt = Infinity;
  #timer: NodeJS.Timeout | undefined;

  constructor(now: Clock) {
    this.#now = now;
  }

  /** Polls the sleeper at the given time or earlier. The timer does not keep the process alive. */
  wakeAt(sleeper: Sleeper, time: number): void {
    this.#sleepers.add(sleeper);
    this.#dueAt = Math.min(this.#dueAt, time);
    if (this.#lookAt > time) this.#arm();
  }

  remove(sleeper: Sleeper): void {
    this.#sleepers.delete(sleeper);
    if (this.#sleepers.size > 0) return;
    clearTimeout(this.#timer);
    this.#dueAt = this.#lookAt = Infinity;
  }

  /** Reads the clock, and polls the sleepers if one is due or the timer is late. */
  look(): void {
    const now = this.#now();
    const pauseMs = now - this.#lookAt;
    if (now < this.#dueAt && pauseMs < LOOK_INTERVAL_MS) {
      if (this.#sleepers.size > 0) this.#arm();
      return;
    }
    clearTimeout(this.#timer);
    this.#dueAt = this.#lookAt = Infinity;
    for (const sleeper of this.#sleepers) sleeper.poll(pauseMs);
  }

  #arm(): void {
    clearTimeout(this.#timer);
    const now = this.#now();
    this.#lookAt = Math.min(Math.max(this.#dueAt, now), now + LOOK_INTERVAL_MS);
    this.#timer = startTimer(() => this.look(), this.#lookAt - now).unref();
  }
}
