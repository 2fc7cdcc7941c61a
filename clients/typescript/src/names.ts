// The spellings of a lock's name.
import { createHash } from "node:crypto";

import { checkType } from "./config.js";

// The service escapes other characters, a first one that is no letter or digit, and the segments
// "", "." and "..".
const ESCAPED_BYTE = /[^a-z0-9._:/-]|^[^a-z0-9]|(?<=\/)\/|\/$|(?<=\/)\.(?=\.?(?:\/|$))/g;
const PRINTABLE_ASCII_WITHOUT_ESCAPES = /^[ -$&-~]*$/;
// This matches one character in UTF-8 that is neither a control character nor "%", or else a byte.
const PRINTABLE_OR_BYTE = new RegExp(
  `(${[
    /[ -$&-~]|\xc2[\xa0-\xbf]|[\xc3-\xdf][\x80-\xbf]/.source,
    /(?!\xe0[\x80-\x9f]|\xed[\xa0-\xbf])[\xe0-\xef][\x80-\xbf]{2}/.source,
    /(?!\xf0[\x80-\x8f]|\xf4[\x90-\xbf])[\xf0-\xf4][\x80-\xbf]{3}/.source,
  ].join("|")})|.`,
  "gs",
);
const FENCE_NAME_BYTES_MAX = 255;

/** Returns the bytes that a name stands for, each as one character. */
export function bytesOf(name: string): string {
  if (PRINTABLE_ASCII_WITHOUT_ESCAPES.test(name)) return name;
  return Buffer.from(name)
    .toString("latin1")
    .replace(/%([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
}

function escapeByte(byte: string): string {
  return `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
}

/** Returns the form in which the service stores a name, and by which clients compare names. */
export function escapeName(name: string): string {
  checkType("name", name, "string");
  return bytesOf(name).replace(ESCAPED_BYTE, escapeByte);
}

/** Returns the form in which the service shows a name to people. */
export function readableName(name: string): string {
  const bytes = bytesOf(name).replace(
    PRINTABLE_OR_BYTE,
    (byte, kept?: string) => kept ?? escapeByte(byte),
  );
  return Buffer.from(bytes, "latin1").toString();
}

function chooseFenceName(escaped: string, readable: string, bytes: string): string {
  if (escaped.length <= FENCE_NAME_BYTES_MAX) return escaped;
  if (Buffer.byteLength(readable) <= FENCE_NAME_BYTES_MAX) return readable;
  return `sha256:${createHash("sha256").update(bytes, "latin1").digest("hex")}`;
}

/** Returns the name of a lock in its fence. HTTP would remove a space at the end of a header. */
export function fenceName(name: string): string {
  return chooseFenceName(escapeName(name), readableName(name).replace(/ $/, "%20"), bytesOf(name));
}

/** Returns a function that gives the name of a slot in its fence. The lock is spelled only once. */
export function slotFenceNames(name: string): (slot: number) => string {
  const stem = (spell: (name: string) => string) => spell(`${name}/0`).slice(0, -1);
  const [escaped, readable, bytes] = [stem(escapeName), stem(readableName), stem(bytesOf)];
  return (slot) => chooseFenceName(`${escaped}${slot}`, `${readable}${slot}`, `${bytes}${slot}`);
}

/** Returns the items in the order in which all clients take locks, without duplicates (rule C8). */
export function inLockOrder<Item>(items: readonly Item[], nameOf: (item: Item) => string): Item[] {
  const byName = new Map(items.map((item) => [escapeName(nameOf(item)), item]));
  return [...byName].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, item]) => item);
}
