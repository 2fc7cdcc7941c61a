// Reads tokens and certificates, which may be replaced while the client runs (rule C18).
import { readFileSync } from "node:fs";
import { createSecureContext, type SecureContext } from "node:tls";
import { isDeepStrictEqual } from "node:util";

import { clockMs } from "./clock.js";
import { InvalidArgumentError, messageOf, UnauthenticatedError } from "./errors.js";
import type { TlsOptions } from "./options.js";

/** Supplies the bearer token of each attempt. */
export interface TokenSource {
  get(): string | undefined | Promise<string>;
  /** Forgets a token that the service has rejected. Returns whether the next one may differ. */
  invalidate(): boolean;
}

const TOKEN_FILE_CACHE_MS = 1000;
// A header of more than 16 KiB would make an agent close the connection and release its locks.
const VALID_TOKEN = /^[ -~]{1,15000}$/;

function checkToken(token: unknown, field: string): string {
  if (typeof token === "string" && VALID_TOKEN.test(token)) return token;
  const limit = "1 to 15,000 printable ASCII characters";
  throw new InvalidArgumentError(field, limit, "the token is not valid in an HTTP header");
}

export function readFile(path: string, field: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (cause) {
    const problem = `cannot read ${path}: ${messageOf(cause)}`;
    throw new InvalidArgumentError(field, "a readable file", problem, { cause });
  }
}

/** Returns the first token. A comment begins with a # at the start of a line or after a blank. */
function readToken(path: string): string {
  const token = readFile(path, "tokenFile")
    .replace(/^\uFEFF/, "")
    .split(/[\r\n]/)
    .map((line) => line.replace(/(?:^|[ \t])#.*/s, "").replace(/^[ \t]+|[ \t]+$/g, ""))
    .find((line) => line !== "");
  if (token === undefined) {
    const problem = `${path} contains no token (a line that begins with # is a comment)`;
    throw new InvalidArgumentError("tokenFile", "a file with a token", problem);
  }
  return checkToken(token, "tokenFile");
}

export function fixedToken(token: string | undefined): TokenSource {
  if (token !== undefined) checkToken(token, "token");
  return { get: () => token, invalidate: () => false };
}

export function tokenFromFile(path: string): TokenSource {
  let token = readToken(path);
  let readAt = clockMs();
  return {
    get() {
      if (clockMs() - readAt < TOKEN_FILE_CACHE_MS) return token;
      readAt = clockMs();
      try {
        token = readToken(path);
      } catch {
        // The file can be missing or empty while it is replaced, and the last token may still work.
      }
      return token;
    },
    invalidate() {
      readAt = -Infinity;
      return true;
    },
  };
}

export function tokenFromFunction(getToken: () => string | Promise<string>): TokenSource {
  return {
    async get() {
      let token: string;
      try {
        token = await getToken();
      } catch (cause) {
        throw new UnauthenticatedError("the token function has failed", { cause });
      }
      return checkToken(token, "token");
    },
    invalidate: () => true,
  };
}

/** Checks the TLS files, and returns a function that reads them again for a new connection. */
export function certificateSource({ caFile, certFile, keyFile }: TlsOptions): () => SecureContext {
  if ((certFile === undefined) !== (keyFile === undefined)) {
    const limit = "both certFile and keyFile, or neither";
    throw new InvalidArgumentError("tls", limit, "a client certificate needs its key");
  }
  const read = (path: string | undefined, field: string): string | undefined => {
    const text = path === undefined ? undefined : readFile(path, field);
    if (text === undefined || text.includes("-----BEGIN ")) return text;
    throw new InvalidArgumentError(field, "a PEM file", `${String(path)} is not in PEM format`);
  };
  const readAll = () => ({
    ca: read(caFile, "tls.caFile"),
    cert: read(certFile, "tls.certFile"),
    key: read(keyFile, "tls.keyFile"),
  });
  let contents = readAll();
  const parse = (): SecureContext => {
    try {
      // An intermediate CA is then a trust anchor too.
      return createSecureContext({ ...contents, allowPartialTrustChain: true });
    } catch (cause) {
      const problem = `cannot use the TLS files: ${messageOf(cause)}`;
      throw new InvalidArgumentError("tls", "a certificate and its key", problem, { cause });
    }
  };
  let context = parse();
  return () => {
    try {
      const latest = readAll();
      // Parsing costs far more than reading, and many connections are opened just after a failure.
      if (isDeepStrictEqual(latest, contents)) return context;
      contents = latest;
      context = parse();
    } catch {
      // A certificate and its key do not match while they are replaced one after the other.
    }
    return context;
  };
}
