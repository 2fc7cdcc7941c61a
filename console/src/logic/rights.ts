// Mirrors the server's rules, so that the console offers and polls only what would be allowed. The
// server still decides each request.
import type { Identity } from "../api/admin";

/** Whether the identity may list identities, make the leader step down, and steer domains. */
export function mayAdministerService(identity: Identity): boolean {
  return identity.role === "ADMIN" && identity.namespaces.length === 0;
}

/** Whether the identity may break this lock, or change this pool. */
export function mayAdminister(identity: Identity, resource: string): boolean {
  return (
    identity.role === "ADMIN" &&
    (identity.allow.length === 0 ||
      identity.allow.some((right) => right.may_lock && resource.startsWith(right.prefix)))
  );
}

/** Returns disjoint prefixes that cover all readable names that begin with `wanted`. */
export function readablePrefixes(identity: Identity, wanted: string): string[] {
  const allowed = [...new Set(identity.allow.map((right) => right.prefix))];
  if (allowed.length === 0 || allowed.some((prefix) => wanted.startsWith(prefix))) {
    return [wanted];
  }
  return allowed
    .filter((prefix) => prefix.startsWith(wanted))
    .filter((prefix) => !allowed.some((other) => other !== prefix && prefix.startsWith(other)))
    .sort();
}
