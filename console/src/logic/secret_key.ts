// Hashes a secret key as the proxies do, so that the secret never leaves the page. Browsers offer
// their own SHA-256 only to pages from HTTPS or loopback, and the console also runs without TLS.
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

/** Returns the key that the service sees, like HashedKey() in src/common/base/limit_key.h. */
export function hashedKey(secret: string): string {
  return `sha256:${bytesToHex(sha256(new TextEncoder().encode(secret))).slice(0, 32)}`;
}
