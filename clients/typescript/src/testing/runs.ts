// The records of the in-memory service about jobs that have succeeded.
import type { Clock } from "../clock.js";
import { formatDuration, parseDuration } from "../convert.js";
import { InvalidArgumentError } from "../errors.js";
import type * as wire from "../wire.js";
import { checkText, readDuration } from "./inputs.js";
import type { Locks } from "./locks.js";
import { calendarPeriod, fixedPeriod } from "./periods.js";

const EARLY_START_MAX_MS = 30_000;

export class Runs {
  readonly #now: Clock;
  readonly #locks: Locks;
  readonly #records = new Map<string, { done: wire.CheckRunResponseDone; until: number }>();

  constructor(now: Clock, locks: Locks) {
    this.#now = now;
    this.#locks = locks;
  }

  /** Takes only a key, because the client sends a period only to `checkPeriod`. */
  check(request: wire.CheckRunRequest): wire.CheckRunResponse {
    const { id } = this.#locks.find(request);
    const { key = "", remember } = request;
    if (key === "") throw new InvalidArgumentError("key", "1 to 256 bytes", "the key is empty");
    checkText("key", key);
    readDuration("remember", remember);
    return this.#findDone(id, key) ?? { due: { key, remember } };
  }

  checkPeriod(request: wire.CheckPeriodRequest): wire.CheckRunResponse {
    const { id } = this.#locks.find(request);
    const { calendar, time_zone: zone = "" } = request;
    const periodMs = calendar === undefined ? readDuration("period", request.period) : Infinity;
    const leadMs = Math.min(EARLY_START_MAX_MS, periodMs / 2);
    const now = this.#now();
    const time = now - parseDuration(request.elapsed) + leadMs;
    const { key, start, nextEnd } =
      calendar === undefined ? fixedPeriod(time, periodMs) : calendarPeriod(time, calendar, zone);
    const rememberMs = nextEnd - start;
    const leftMs = nextEnd - leadMs - rememberMs / 20 - now;
    const due = { key, remember: formatDuration(rememberMs), time_left: formatDuration(leftMs) };
    return this.#findDone(id, key) ?? (leftMs > 0 ? { due } : { missed: { key } });
  }

  record(request: wire.RecordRunRequest): wire.RecordRunResponse {
    const { key = "", remember } = request;
    const { lock, hold, cause } = this.#locks.findHold(request);
    if (hold === undefined) return { recorded: false, cause };
    const succeeded_at = new Date(this.#now()).toISOString();
    this.#records.set(`${lock.id} ${key}`, {
      done: { key, owner: hold.request.owner, fencing_token: hold.token, succeeded_at },
      until: this.#now() + readDuration("remember", remember),
    });
    return { recorded: true };
  }

  #findDone(id: string, key: string): wire.CheckRunResponse | undefined {
    const record = this.#records.get(`${id} ${key}`);
    return record !== undefined && this.#now() < record.until ? { done: record.done } : undefined;
  }
}
