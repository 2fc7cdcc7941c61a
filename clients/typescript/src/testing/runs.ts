// The records of the in-memory service about jobs that have succeeded.
import type { Clock } from "../clock.js";
import { formatDuration } from "../convert.js";
import type * as wire from "../wire.js";
import { checkText, readDuration } from "./inputs.js";
import type { Locks } from "./locks.js";

const KEY_BYTES_MAX = 256;
const EARLY_START_MAX_MS = 30_000;

export class Runs {
  readonly #now: Clock;
  readonly #locks: Locks;
  readonly #records = new Map<string, { done: wire.CheckRunResponseDone; until: number }>();

  constructor(now: Clock, locks: Locks) {
    this.#now = now;
    this.#locks = locks;
  }

  check(request: wire.CheckRunRequest): wire.CheckRunResponse {
    const { id } = this.#locks.find(request);
    const due = this.#dueOf(request);
    for (const key of [request.key, due.key]) {
      const record = key === undefined ? undefined : this.#records.get(`${id} ${key}`);
      if (record !== undefined && this.#now() < record.until) return { done: record.done };
    }
    return { due };
  }

  record(request: wire.RecordRunRequest): wire.RecordRunResponse {
    const { key = "", remember } = request;
    const { lock, hold, cause } = this.#locks.findHold(request);
    if (hold === undefined) return { cause };
    const succeeded_at = new Date(this.#now()).toISOString();
    this.#records.set(`${lock.id} ${key}`, {
      done: { key, owner: hold.request.owner, fencing_token: hold.token, succeeded_at },
      until: this.#now() + readDuration("remember", remember),
    });
    return { recorded: true };
  }

  #dueOf({ period, key = "", remember }: wire.CheckRunRequest): wire.CheckRunResponseDue {
    if (period === undefined) {
      checkText("key", key, Buffer.byteLength(key), KEY_BYTES_MAX);
      return { key, remember: formatDuration(readDuration("remember", remember)) };
    }
    const periodMs = readDuration("period", period);
    const earlyMs = Math.min(EARLY_START_MAX_MS, periodMs / 2);
    const start = new Date(Math.floor((this.#now() + earlyMs) / periodMs) * periodMs);
    return {
      key: `${start.toISOString().replace(".000", "")}/PT${periodMs / 1000}S`,
      remember: formatDuration(2 * periodMs),
    };
  }
}
