// Finds the period that contains a time, as a server does.
import { InvalidArgumentError } from "../errors.js";
import type { CheckPeriodRequestCalendar as Calendar } from "../wire.js";

const DAY_MS = 86_400_000;
// Intl also accepts offsets, other capitalizations and abbreviations such as BST.
const ZONE_NAME = /^(?:[A-Z][\w+-]*\/)*[A-Z][\w+-]*$/;
const ABBREVIATION = /^(?!UTC|UCT|GMT|[EHM]ST|[CEMW]ET|PRC|RO[CK])\w{3}$/;

export interface Period {
  key: string;
  start: number;
  /** The end of the next period, until which a success is remembered. */
  nextEnd: number;
}

export function fixedPeriod(time: number, periodMs: number): Period {
  const start = Math.floor(time / periodMs) * periodMs;
  const key = `${new Date(start).toISOString().replace(".000", "")}/PT${periodMs / 1000}S`;
  return { key, start, nextEnd: start + 2 * periodMs };
}

/** A date is the time of its midnight in UTC here. */
export function calendarPeriod(time: number, calendar: Calendar, zone: string): Period {
  const dateAt = readZone(zone);
  const today = new Date(dateAt(time));
  const span = (key: string, first: number, afterNext: number) => ({
    key,
    start: beginningOf(first, dateAt),
    nextEnd: beginningOf(afterNext, dateAt),
  });
  const [date, text] = [today.getTime(), today.toISOString()];
  if (calendar === "DAY") return span(text.slice(0, 10), date, date + 2 * DAY_MS);
  if (calendar === "MONTH") {
    const [year, month] = [today.getUTCFullYear(), today.getUTCMonth()];
    return span(text.slice(0, 7), Date.UTC(year, month), Date.UTC(year, month + 2));
  }
  const monday = date - ((today.getUTCDay() + 6) % 7) * DAY_MS;
  // An ISO week belongs to the year of its Thursday.
  const thursday = monday + 3 * DAY_MS;
  const year = new Date(thursday).getUTCFullYear();
  const week = Math.floor((thursday - Date.UTC(year, 0)) / (7 * DAY_MS)) + 1;
  return span(`${year}-W${String(week).padStart(2, "0")}`, monday, monday + 14 * DAY_MS);
}

/** Returns a function that gives the date of a time in the zone. */
function readZone(timeZone: string): (time: number) => number {
  let format: Intl.DateTimeFormat | undefined;
  try {
    format = new Intl.DateTimeFormat("en-US", { timeZone });
  } catch {
    // The zone is unknown.
  }
  const known = format?.resolvedOptions().timeZone;
  const isMisspelled = known !== timeZone && known?.toLowerCase() === timeZone.toLowerCase();
  if (!format || isMisspelled || !ZONE_NAME.test(timeZone) || ABBREVIATION.test(timeZone)) {
    const problem = `the time zone ${JSON.stringify(timeZone)} is unknown`;
    throw new InvalidArgumentError("time_zone", "an IANA name such as Europe/London", problem);
  }
  return (time) => Date.parse(`${format.format(time)} UTC`);
}

/** Searches for the first instant of a date, because some zones skip midnight. */
function beginningOf(date: number, dateAt: (time: number) => number): number {
  let [before, after] = [date - DAY_MS, date + DAY_MS];
  while (after - before > 1) {
    const middle = Math.floor((before + after) / 2);
    if (dateAt(middle) < date) before = middle;
    else after = middle;
  }
  return after;
}
