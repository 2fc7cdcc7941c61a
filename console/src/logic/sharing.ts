// What the console says about shared locks, and the rules for breaking their holders.
import type {
  Guarantee,
  Holder,
  Holding,
  LockDescription,
  Share,
  Sharing,
  Transition,
  Waiter,
} from "../api/locks";
import { formatCount, plural } from "./format";
import type { Page } from "./paging";
import { transitionWords, type Wording } from "./words";

/** Returns "3 holders, 3 of 4 permits". */
export function describeSharing({ holders, permits_in_use, limit }: Sharing): string {
  const permits = limit > 0 ? `, ${formatCount(permits_in_use)} of ${plural(limit, "permit")}` : "";
  return plural(holders, "holder") + permits;
}

export function describeShare({ permits, limit }: Share): string {
  return `${plural(permits, "permit")}, limit ${formatCount(limit)}`;
}

export function describeTransition({ cause, holders }: Transition): Wording {
  const words = transitionWords(cause);
  if (holders === undefined) {
    return words;
  }
  if (cause === "ACQUIRED" || cause === "HANDED_OVER") {
    const others = plural(holders - 1, "other holder");
    const explanation = holders > 1 ? `Shared with ${others}.` : "It was the only shared holder.";
    return { ...words, explanation };
  }
  // A break may have hit this hold alone, and a restore breaks shared holds too.
  const why =
    cause === "BROKEN" || cause === "REVOKING" ? "Its hold was broken." : words.explanation;
  const left = holders > 0 ? plural(holders, "shared holder") : "No shared holder";
  return { ...words, explanation: `${why} ${left} remained.`.trim() };
}

type Queued = Pick<LockDescription, "state" | "sharing" | "queue" | "queue_length">;

export function involvesSharing({ sharing, queue }: Queued): boolean {
  return sharing !== undefined || queue.some((waiter) => waiter.shared);
}

function explainExclusiveWait({ holders, delayed_holds }: Sharing): string {
  const parts = [
    holders > 0 && `${plural(holders, "shared holder")} to leave`,
    delayed_holds > 0 && `${plural(delayed_holds, "lock-delay")} to end`,
  ];
  return `It is exclusive, and waits for ${parts.filter(Boolean).join(" and ")}.`;
}

function explainSharedWait(share: Share, { permits_in_use, limit }: Sharing): string {
  const exceeds = (most: number) => most > 0 && permits_in_use + share.permits > most;
  const need = `It needs ${plural(share.permits, "permit")}`;
  const used = formatCount(permits_in_use);
  const inUse = `${permits_in_use === 1 ? "is" : "are"} in use`;
  if (exceeds(share.limit) && (limit === 0 || share.limit < limit)) {
    return `${need}, but ${used} ${inUse} and its own limit is ${formatCount(share.limit)}.`;
  }
  if (exceeds(limit)) {
    return `${need}, but ${used} of ${formatCount(limit)} ${inUse}.`;
  }
  return "It has room within every limit, so either the lock has as many holds as the namespace's policy allows, or the hand-over is under way.";
}

function explainWait({ shared }: Waiter, { state, sharing }: Queued): string {
  if (sharing) {
    return shared ? explainSharedWait(shared, sharing) : explainExclusiveWait(sharing);
  }
  return {
    TAKEN: "It waits for the exclusive holder to leave.",
    IN_DELAY: "It waits for the lock-delay to end.",
    FREE: "It is about to get the lock.",
  }[state];
}

/** Returns the waiter that nobody may overtake, unless all holds and requests are exclusive. */
export function findBlocker(lock: Queued): { waiter: Waiter; explanation: string } | undefined {
  const position = lock.queue.findIndex((waiter) => waiter.blocks_queue);
  const waiter = lock.queue[position];
  if (waiter === undefined || !involvesSharing(lock)) {
    return undefined;
  }
  const behind = lock.queue_length - position - 1;
  const delayed = `${plural(behind, "more request")} ${behind === 1 ? "waits" : "wait"} behind it`;
  const effect = behind > 0 ? `${delayed}.` : "New requests cannot overtake it.";
  const explanation = `${explainWait(waiter, lock)} ${effect}`;
  return { waiter, explanation };
}

/** The holders that a response lists. A page's token is the last fencing token before it. */
export function firstHolders({ holder, holders = [], sharing }: Holding): Page<Holder> {
  if (sharing === undefined) {
    return { rows: holder ? [holder] : [], next: "" };
  }
  const last = holders.length < sharing.holders ? holders.at(-1) : undefined;
  return { rows: holders, next: last?.fencing_token ?? "" };
}

/** Returns the present holders that a preview has neither listed nor counted as "more". */
export function unseenHolders(present: Holding, previewed: Holding): Holder[] {
  const { rows, next } = firstHolders(previewed);
  if (next !== "" && present.sharing) {
    return [];
  }
  const seen = new Set(rows.map((holder) => holder.fencing_token));
  return firstHolders(present).rows.filter((holder) => !seen.has(holder.fencing_token));
}

/** Whether a break would hit only what was previewed. Some shared holders may have left. */
export function matchesPreview(present: Holding, previewed: Holding): boolean {
  return (
    present.holder !== undefined &&
    (present.sharing?.holders ?? 1) <= (previewed.sharing?.holders ?? 1) &&
    unseenHolders(present, previewed).length === 0
  );
}

export type Unsafety = "advisory" | "no slot";

/** Returns why no guard would reject a holder whose lease ends at once, if that is so. */
export function findUnsafety(guarantee: Guarantee, only?: Holder): Unsafety | undefined {
  if (guarantee !== "FENCED") {
    return "advisory";
  }
  return only?.shared && only.slot === undefined ? "no slot" : undefined;
}
