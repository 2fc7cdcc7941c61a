// Checks the fields of a request as a server with the default policy does.
import { parseDuration } from "../convert.js";
import { InvalidArgumentError } from "../errors.js";
import { bytesOf, escapeName, readableName } from "../names.js";
import type * as wire from "../wire.js";

const NAME_BYTES_MAX = 1024;
const TEXT_BYTES_MAX = { owner: 128, value: 1024, metadata: 1024, key: 256 };
const METADATA_ENTRIES_MAX = 16;
const CONTROL_CHARACTER = /\p{Cc}/u;
const LONE_SURROGATE = /\p{Cs}/u;
const NAMESPACE = /^(?=.{1,63}$)(?:[a-z0-9][a-z0-9-]*\.)?[a-z0-9][a-z0-9-]*$/;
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

/** JSON can spell half of a surrogate pair, but UTF-8 cannot. */
export function readBody(body: string): object {
  return JSON.parse(body, (name, value: unknown) => {
    if (LONE_SURROGATE.test(name) || (typeof value === "string" && LONE_SURROGATE.test(value))) {
      throw new InvalidArgumentError(
        "body",
        "one JSON object in UTF-8",
        "the body is not valid JSON",
      );
    }
    return value;
  }) as object;
}

/** The JSON mapping takes null for an absent field. */
function readString(field: string, value: unknown): string {
  if (typeof (value ?? "") === "string") return (value ?? "") as string;
  // The server's parser does not say where it has met an unexpected object or list, except in a map.
  const isLocated = typeof value !== "object" || (Array.isArray(value) && field.includes("["));
  throw new InvalidArgumentError(
    isLocated ? field : "body",
    "a string",
    `${field} has the type ${typeof value}`,
  );
}

function checkPrintable(field: string, text: string, bytes: number, bytesMax: number): void {
  if (bytes <= bytesMax && !CONTROL_CHARACTER.test(text)) return;
  const limit = `at most ${bytesMax} bytes of UTF-8 without control characters`;
  throw new InvalidArgumentError(field, limit, `${field} ${JSON.stringify(text)} is not valid`);
}

/** `path` is the place of the field in the request, which only an error about its type names. */
export function checkText(
  field: keyof typeof TEXT_BYTES_MAX,
  value: unknown,
  path: string = field,
): void {
  const text = readString(path, value);
  checkPrintable(field, text, Buffer.byteLength(text), TEXT_BYTES_MAX[field]);
}

export function checkNamespace(value: unknown): void {
  const namespace = readString("namespace", value);
  if (namespace === "" || NAMESPACE.test(namespace)) return;
  const limit = "1 to 63 lower-case letters, digits and - (a letter or digit first)";
  throw new InvalidArgumentError("namespace", limit, `namespace "${namespace}" is not valid`);
}

/** Checks what others see of a holder. `prefix` is the place of the request in a campaign. */
export function checkHolder({ owner, metadata }: wire.AcquireRequest, prefix = ""): void {
  checkText("owner", owner, `${prefix}owner`);
  const entries = Object.entries(metadata ?? {});
  let bytes = 0;
  for (const [at, [key, value]] of entries.entries()) {
    checkText("metadata", value, `${prefix}metadata[${at}].value`);
    checkText("metadata", key);
    bytes += Buffer.byteLength(key + readString("metadata", value));
  }
  if (entries.length > METADATA_ENTRIES_MAX || bytes > TEXT_BYTES_MAX.metadata) {
    const problem = `metadata has ${entries.length} entries and ${bytes} bytes`;
    throw new InvalidArgumentError("metadata", "at most 16 entries and 1024 bytes in all", problem);
  }
  if (entries.some(([key]) => key === "")) {
    throw new InvalidArgumentError("metadata", "keys of at least 1 byte", "a key is empty");
  }
}

export interface Spellings {
  resource: string;
  name: string;
}

export function readName(given = "", field = "resource"): Spellings {
  if (given === "") throw new InvalidArgumentError(field, "1 to 1024 bytes", `${field} is empty`);
  checkPrintable(field, given, bytesOf(given).length, NAME_BYTES_MAX);
  return { resource: escapeName(given), name: readableName(given) };
}

/** Escapes the beginning of a name, at whose end a slash or a dot stays as it is. */
export function readPrefix(prefix: string): string {
  checkPrintable("prefix", prefix, bytesOf(prefix).length, NAME_BYTES_MAX);
  return escapeName(`${prefix}x`).slice(0, -1);
}
