import type { Duration, Int64, Timestamp } from "../api/scalars";

/** What a table shows in place of a value that does not exist. */
export const NONE = "–";

const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const exact = new Intl.NumberFormat("en-US", { maximumFractionDigits: 3 });
const rough = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 2 });
const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumFractionDigits: 1 });

export function toSeconds(duration: Duration | undefined): number {
  return duration === undefined ? 0 : parseFloat(duration);
}

export function formatCount(count: number | Int64): string {
  return whole.format(Number(count));
}

/** Formats a number that somebody has configured, and that must therefore not be rounded. */
export function formatExact(value: number): string {
  return exact.format(value);
}

/** Formats a measured number with about as many digits as the eye can follow while it changes. */
export function formatMeasure(value: number): string {
  if (value >= 10_000) {
    return compact.format(value);
  }
  return value >= 10 ? whole.format(value) : rough.format(Math.round(value * 100) / 100);
}

export function formatRate(perSecond: number): string {
  return `${formatMeasure(perSecond)}/s`;
}

/** Returns "1 lock", "14 locks" or "2 identities". */
export function plural(count: number | Int64, noun: string): string {
  const several = `${noun.replace(/([^aeiou])y$/, "$1ie")}s`;
  return `${formatCount(count)} ${Number(count) === 1 ? noun : several}`;
}

const UNITS = [
  ["d", 86_400, "h", 3_600],
  ["h", 3_600, "min", 60],
  ["min", 60, "s", 1],
] as const;

/** Formats seconds in at most two units, such as "350 ms", "4.2 s" or "3 min 20 s". */
export function formatSeconds(seconds: number): string {
  for (const [name, size, smallName, smallSize] of UNITS) {
    if (seconds >= size) {
      const rest = Math.floor((seconds % size) / smallSize);
      const first = `${formatCount(Math.floor(seconds / size))} ${name}`;
      return rest === 0 ? first : `${first} ${rest} ${smallName}`;
    }
  }
  if (seconds >= 0.9995 || seconds <= 0) {
    return `${Math.max(0, Math.floor(seconds * 10 + 0.005) / 10)} s`;
  }
  return `${formatMeasure(seconds * 1000)} ms`;
}

export function formatDuration(duration: Duration | undefined): string {
  return formatSeconds(toSeconds(duration));
}

/** Formats a running clock. It has tenths only in its last ten seconds, so that it stays calm. */
export function formatClock(seconds: number): string {
  return seconds < 10
    ? `${(Math.floor(Math.max(0, seconds) * 10) / 10).toFixed(1)} s`
    : formatSeconds(Math.floor(seconds));
}

/** Formats an age in one unit. It has no seconds, because the server's clock may differ a little. */
export function formatAgo(time: Timestamp, now = Date.now()): string {
  const seconds = (now - Date.parse(time)) / 1000;
  const unit = UNITS.find(([, size]) => seconds >= size);
  return unit ? `${formatCount(Math.floor(seconds / unit[1]))} ${unit[0]} ago` : "just now";
}

export function formatBytes(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${formatExact(bytes / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power] ?? ""}`;
}

const timeOfDay = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const day = new Intl.DateTimeFormat("en-US", { month: "short", day: "numeric" });

/** Formats a time in the browser's time zone, with its date unless that is today. */
export function formatTime(time: Timestamp | number, now = new Date()): string {
  const date = new Date(time);
  const text = timeOfDay.format(date);
  return date.toDateString() === now.toDateString() ? text : `${day.format(date)}, ${text}`;
}

const utcDay = new Intl.DateTimeFormat("en-US", { dateStyle: "medium", timeZone: "UTC" });

/** Formats the boundary of a window in UTC, because pools define their windows in UTC. */
export function formatUtc(unixSeconds: Int64): string {
  const date = new Date(Number(unixSeconds) * 1000);
  const time = date.toISOString().slice(11, 19).replace(/:00$/, "");
  return `${utcDay.format(date)}, ${time} UTC`;
}

// Only these words are capitalized at the start of a message, because any other may be a name.
const OPENING_WORD = /^(an?|if|it|no|nobody|node|nothing|region|the|there|this|voter)(?= )/;

/** Turns a message of the server, which is a clause in lower case, into a sentence. */
export function toSentence(message: string): string {
  const text = message.replace(
    OPENING_WORD,
    (word) => word.charAt(0).toUpperCase() + word.slice(1),
  );
  return text === "" || /[.!?]$/.test(text) ? text : `${text}.`;
}
