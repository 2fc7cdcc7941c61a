// The rules by which the holds of the in-memory service share a lock.
import type { Share } from "../types.js";
import type * as wire from "../wire.js";

/** What a hold has of a lock. All fields are undefined for an exclusive one. */
export interface Portion {
  share?: Share | undefined;
  generation?: string | undefined;
  slot?: number | undefined;
}

/** Returns undefined unless the lock has shared holds. */
export function sharingOf(holds: readonly Portion[]): Required<wire.Sharing> | undefined {
  if (holds[0]?.share === undefined) return undefined;
  let [permits, limit] = [0, Infinity];
  for (const { share } of holds) {
    permits += share?.permits ?? 0;
    limit = Math.min(limit, share?.limit ?? Infinity);
  }
  return {
    holders: holds.length,
    delayed_holds: 0,
    permits_in_use: permits,
    limit: limit === Infinity ? 0 : limit,
  };
}

/** Returns whether a request can hold the lock beside these holds (rules H1 and H2). */
export function fits(holds: readonly Portion[], share: Share | undefined): boolean {
  if (holds.length === 0) return true;
  const sharing = sharingOf(holds);
  if (share === undefined || sharing === undefined) return false;
  const permits = sharing.permits_in_use + share.permits;
  return [share.limit ?? 0, sharing.limit].every((limit) => limit === 0 || permits <= limit);
}

/** Returns the generation and the slot of a new hold with this token (rules H7 and H8). */
export function allot(holds: readonly Portion[], share: Share | undefined, token: string): Portion {
  if (share === undefined) return {};
  const generation = holds[0]?.generation ?? token;
  if (share.limit === undefined || share.permits > 1) return { generation };
  const taken = new Set(holds.map((hold) => hold.slot));
  let slot = 0;
  while (taken.has(slot)) slot++;
  return { generation, slot };
}

export function describePortion({ share, generation, slot }: Portion) {
  return { shared: share && { ...share, generation }, slot };
}
