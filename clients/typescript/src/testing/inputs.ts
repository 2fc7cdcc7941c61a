// Checks the fields of a request as a server with the default policy does.
import { createHash } from "node:crypto";

import { parseDuration } from "../convert.js";
import { InvalidArgumentError } from "../errors.js";
import { bytesOf, escapeByte, escapeName } from "../names.js";

const KEY_BYTES_MAX = 1024;
const FENCE_NAME_BYTES_MAX = 255;
const CONTROL_CHARACTER = /\p{Cc}/u;
// This matches one character in UTF-8 that is neither a control character nor "%", or else a byte.
const PRINTABLE_OR_BYTE =
  /([ -$&-~]|\xc2[\xa0-\xbf]|[\xc3-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3})|./gs;
const DAY_MS = 86_400_000;
const DURATIONS = {
  ttl: [1000, 600_000, "1s to 10m"],
  wait: [0, 3_600_000, "0s to 1h"],
  period: [1000, 366 * DAY_MS, "1s to 366 days"],
  remember: [1000, 3650 * DAY_MS, "1s to 3650 days"],
} as const;

/** Returns milliseconds. */
export function readDuration(field: keyof typeof DURATIONS, text: string | undefined): number {
  const [leastMs, mostMs, limit] = DURATIONS[field];
  const milliseconds = parseDuration(text);
  if (milliseconds >= leastMs && milliseconds <= mostMs) return milliseconds;
  throw new InvalidArgumentError(field, limit, `${field} is out of range`);
}

export function checkText(field: string, text: string, bytes: number, bytesMax: number): void {
  if (bytes > 0 && bytes <= bytesMax && !CONTROL_CHARACTER.test(text)) return;
  const limit = `1 to ${bytesMax} bytes of UTF-8 without control characters`;
  throw new InvalidArgumentError(field, limit, `${field} ${JSON.stringify(text)} is not valid`);
}

export interface Spellings {
  resource: string;
  name: string;
  inFence: string;
}

export function readName(given = ""): Spellings {
  checkText("resource", given, bytesOf(given).length, KEY_BYTES_MAX);
  return spell(given);
}

/** Returns the spellings of a name of any length, such as that of a slot. */
export function spell(given: string): Spellings {
  const bytes = bytesOf(given);
  const resource = escapeName(given);
  const readable = bytes.replace(
    PRINTABLE_OR_BYTE,
    (byte, kept?: string) => kept ?? escapeByte(byte),
  );
  const name = Buffer.from(readable, "latin1").toString();
  const inFence =
    [resource, name.replace(/ $/, "%20")].find(
      (one) => Buffer.byteLength(one) <= FENCE_NAME_BYTES_MAX,
    ) ?? `sha256:${createHash("sha256").update(bytes, "latin1").digest("hex")}`;
  return { resource, name, inFence };
}

/** Escapes the beginning of a name, at whose end a slash or a dot stays as it is. */
export function readPrefix(prefix: string): string {
  return escapeName(`${prefix}x`).slice(0, -1);
}
