// One timer for a lease, or for a session and all of its locks.
import { clockMs } from "./clock.js";
import { startTimer } from "./waiting.js";

export interface Sleeper {
  /** Does what is due, and calls `wakeAt` again if there is more to come. */
  poll(): void;
}

// Timers stop while the machine is suspended, so the clock is read at least this often (rule C2).
const LOOK_INTERVAL_MS = 250;

export class Alarm {
  readonly #sleepers = new Set<Sleeper>();
  #dueAt = Infinity;
  #timer: NodeJS.Timeout | undefined;

  /** Polls the sleeper at the given time or earlier. The timer does not keep the process alive. */
  wakeAt(sleeper: Sleeper, time: number): void {
    this.#sleepers.add(sleeper);
    if (time >= this.#dueAt) return;
    this.#dueAt = time;
    this.#arm();
  }

  remove(sleeper: Sleeper): void {
    this.#sleepers.delete(sleeper);
    if (this.#sleepers.size > 0) return;
    clearTimeout(this.#timer);
    this.#dueAt = Infinity;
  }

  #arm(): void {
    clearTimeout(this.#timer);
    const delayMs = Math.min(this.#dueAt - clockMs(), LOOK_INTERVAL_MS);
    this.#timer = startTimer(() => this.#look(), delayMs).unref();
  }

  #look(): void {
    if (clockMs() < this.#dueAt) {
      this.#arm();
      return;
    }
    this.#dueAt = Infinity;
    for (const sleeper of this.#sleepers) sleeper.poll();
  }
}
