// The options that say when a job is due.
import { inspect } from "node:util";

import { checkDuration, checkType } from "./config.js";
import { formatDuration } from "./convert.js";
import { InvalidArgumentError } from "./errors.js";
import type { RunOnceOptions } from "./options.js";
import type * as wire from "./wire.js";

export const SCHEDULE_OPTIONS = ["per", "timeZone", "perMs", "key", "rememberMs"];

const DAY_MS = 86_400_000;
const CALENDARS = {
  day: { calendar: "DAY", lengthMs: DAY_MS },
  week: { calendar: "WEEK", lengthMs: 7 * DAY_MS },
  month: { calendar: "MONTH", lengthMs: 31 * DAY_MS },
} as const;

export interface Schedule {
  /** The fields of the first check. */
  request: wire.CheckPeriodRequest | wire.CheckRunRequest;
  /** The length of a period. A key has no end. */
  lengthMs: number;
}

export function readSchedule({ per, timeZone, perMs, key, rememberMs }: RunOnceOptions): Schedule {
  if (per !== undefined && !Object.hasOwn(CALENDARS, per)) {
    throw new InvalidArgumentError("per", "day, week or month", `per is ${inspect(per)}`);
  }
  if (per === undefined ? timeZone !== undefined : typeof timeZone !== "string" || !timeZone) {
    const limit = "a name such as Europe/London with per, and no value without it";
    throw new InvalidArgumentError("time_zone", limit, `timeZone is ${inspect(timeZone)}`);
  }
  const given = [per, perMs, key, rememberMs].filter((value) => value !== undefined).length;
  if (given === 1 && per !== undefined) {
    const { calendar, lengthMs } = CALENDARS[per];
    return { request: { calendar, time_zone: timeZone }, lengthMs };
  }
  if (given === 1 && perMs !== undefined) {
    if (checkDuration("perMs", perMs, 1000) % 1000 !== 0) {
      throw new InvalidArgumentError("perMs", "a multiple of 1000", `perMs is ${perMs}`);
    }
    return { request: { period: formatDuration(perMs) }, lengthMs: perMs };
  }
  if (given === 2 && key !== undefined && rememberMs !== undefined) {
    checkType("key", key, "string");
    const remember = formatDuration(checkDuration("rememberMs", rememberMs, 1000));
    return { request: { key, remember }, lengthMs: Infinity };
  }
  const limit = "either per and timeZone, or perMs, or key and rememberMs";
  throw new InvalidArgumentError("options", limit, "the options do not say when the job is due");
}
