// The clock of all deadlines (rule C2 of the client protocol).
import os from "node:os";

/** Returns a time in milliseconds, as `clockMs` does. */
export type Clock = () => number;

/** The clocks that a `BootClock` combines, all in milliseconds. */
export interface ClockSources {
  /** Is precise and cheap, but stops while the machine is suspended. */
  monotonic(): number;
  /** Counts suspended time, but is rounded down to 10 ms or to a second, and reads a file. */
  uptime(): number;
  /** Counts suspended time, but can be set. It only says when to read `uptime` again. */
  wall(): number;
}

/** Bounds on how far the boot clock is ahead of the monotonic clock. */
interface Measurement {
  low: number;
  high: number;
  at: number;
  wallAhead: number;
}

const UPTIME_RESOLUTION_MS = 10;
// A step of the wall clock can hide a suspension, so the uptime is also read at this interval.
const MEASURE_INTERVAL_MS = 1000;

/** Follows Linux's CLOCK_BOOTTIME, which Node cannot read directly. */
export class BootClock {
  readonly #sources: ClockSources;
  #last: Measurement;
  #offset: number;

  constructor(sources: ClockSources) {
    this.#sources = sources;
    this.#last = this.#measure();
    this.#offset = this.#last.low;
  }

  now(): number {
    const monotonic = this.#sources.monotonic();
    const drift = Math.abs(this.#sources.wall() - monotonic - this.#last.wallAhead);
    if (drift > UPTIME_RESOLUTION_MS || monotonic - this.#last.at > MEASURE_INTERVAL_MS) {
      this.#addSuspendedTime();
    }
    return monotonic + this.#offset;
  }

  #addSuspendedTime(): void {
    const last = this.#last;
    const next = this.#measure();
    if (next.low > last.high) {
      // This is the longest suspension that fits both measurements, so deadlines err to be early.
      this.#offset += next.high - last.low;
      this.#last = next;
    } else {
      this.#last = { ...next, low: last.low, high: Math.min(last.high, next.high) };
    }
  }

  #measure(): Measurement {
    // Reading the wall clock first makes a suspension during the measurement trigger another one.
    const wall = this.#sources.wall();
    const before = this.#sources.monotonic();
    const uptime = this.#sources.uptime();
    const after = this.#sources.monotonic();
    // Node has only whole seconds while /proc/uptime is hidden, or no descriptor is left to read it.
    const resolutionMs = uptime % 1000 === 0 ? 1000 : UPTIME_RESOLUTION_MS;
    return {
      low: uptime - after,
      high: uptime + resolutionMs - before,
      at: after,
      wallAhead: wall - before,
    };
  }
}

function monotonic(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1e3 + nanoseconds / 1e6;
}

// On other systems, the uptime is too coarse or is derived from the wall clock.
const clock =
  process.platform === "linux"
    ? new BootClock({ monotonic, uptime: () => os.uptime() * 1e3, wall: () => Date.now() })
    : { now: monotonic };

/**
 * Returns the time in milliseconds on the clock of the library's deadlines. It does not follow the
 * wall clock, and on Linux it keeps running while the machine is suspended.
 */
export function clockMs(): number {
  return clock.now();
}
