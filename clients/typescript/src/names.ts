// The spellings of a lock's name.
import { checkType } from "./config.js";

// The service escapes other characters, a first one that is no letter or digit, and the segments
// "", "." and "..".
const ESCAPED_BYTE = /[^a-z0-9._:/-]|^[^a-z0-9]|(?<=\/)\/|\/$|(?<=\/)\.(?=\.?(?:\/|$))/g;
const PRINTABLE_ASCII_WITHOUT_ESCAPES = /^[ -$&-~]*$/;

/** Returns the bytes that a name stands for, each as one character. */
export function bytesOf(name: string): string {
  if (PRINTABLE_ASCII_WITHOUT_ESCAPES.test(name)) return name;
  return Buffer.from(name)
    .toString("latin1")
    .replace(/%([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
}

export function escapeByte(byte: string): string {
  return `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
}

/** Returns the form in which the service stores a name, and by which clients compare names. */
export function escapeName(name: string): string {
  checkType("name", name, "string");
  return bytesOf(name).replace(ESCAPED_BYTE, escapeByte);
}

/** Returns the items in the order in which all clients take locks, without duplicates (rule C8). */
export function inLockOrder<Item>(items: readonly Item[], nameOf: (item: Item) => string): Item[] {
  const byName = new Map(items.map((item) => [escapeName(nameOf(item)), item]));
  return [...byName].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, item]) => item);
}
