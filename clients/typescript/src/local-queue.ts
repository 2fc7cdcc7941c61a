// Makes the calls of one session take turns for a lock, which the service would refuse (rule C21).
import type { Alarm } from "./alarm.js";
import type { Clock } from "./clock.js";
import { toRefusedError } from "./convert.js";
import { escapeName } from "./names.js";
import { type Signals, waitAtMost } from "./waiting.js";

/** The place of one call, from its start until it has failed or its lock has been released. */
export interface Turn {
  /** Returns true as soon as no call ahead of this one conflicts with it, or false at the time `end`. */
  wait(end: number, signals: Signals): Promise<boolean>;
  readonly recordGrant: () => void;
  readonly leave: () => void;
}

interface Place {
  readonly isShared: boolean;
  /** Whether this is an exclusive call with a wait that does not have its lock yet. */
  isWaitingWriter: boolean;
  poll(): void;
}

/** Returns how many calls may go to the service: the first, or all shared ones at the front. */
function countAdmitted(line: readonly Place[]): number {
  const exclusive = line.findIndex((place) => !place.isShared);
  return exclusive < 0 ? line.length : Math.max(exclusive, 1);
}

export class LocalQueue {
  readonly #alarm: Alarm;
  readonly #now: Clock;
  readonly #lines = new Map<string, Place[]>();

  constructor(alarm: Alarm, now: Clock) {
    this.#alarm = alarm;
    this.#now = now;
  }

  /** The number of names for which a call is in progress or holds the lock. */
  get size(): number {
    return this.#lines.size;
  }

  /** A call that does not wait goes to the service at once, so it is ahead of all that do. */
  enter(name: string, waits: boolean, isShared = false): Turn {
    const key = escapeName(name);
    const line = this.#lines.get(key) ?? [];
    // The service may not know of the writer, and would let readers overtake it forever.
    if (isShared && !waits && line.some((other) => other.isWaitingWriter)) {
      throw toRefusedError(name, { code: "ALREADY_WAITING" });
    }
    const place: Place = { isShared, isWaitingWriter: waits && !isShared, poll: () => undefined };
    this.#lines.set(key, line);
    if (waits) line.push(place);
    else line.unshift(place);
    const isNext = () => !waits || line.indexOf(place) < countAdmitted(line);
    return {
      wait: (end, signals) => this.#wait(place, isNext, end, signals),
      recordGrant: () => (place.isWaitingWriter = false),
      leave: () => {
        line.splice(line.indexOf(place), 1);
        if (line.length === 0) this.#lines.delete(key);
        for (const next of line.slice(0, countAdmitted(line))) next.poll();
      },
    };
  }

  async #wait(place: Place, isNext: () => boolean, end: number, signals: Signals) {
    const outcome = new Promise<boolean>((resolve) => {
      place.poll = () => {
        if (isNext() || this.#now() >= end) resolve(isNext());
        else this.#alarm.wakeAt(place, end);
      };
    });
    place.poll();
    try {
      return (await waitAtMost(outcome, Infinity, { signals })) === true;
    } finally {
      place.poll = () => undefined;
      this.#alarm.remove(place);
    }
  }
}
