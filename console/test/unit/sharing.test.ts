import assert from "node:assert/strict";
import { test } from "node:test";
import type { Holder, Holding, LockState, Share, Sharing, Waiter } from "../../src/api/locks";
import { distinctKeys } from "../../src/logic/group";
import {
  describeSharing,
  describeTransition,
  findBlocker,
  findUnsafety,
  firstHolders,
  matchesPreview,
  unseenHolders,
} from "../../src/logic/sharing";

function sharingOf(holders: number, rest: Partial<Sharing> = {}): Sharing {
  return { holders, delayed_holds: 0, permits_in_use: holders, limit: 0, ...rest };
}

const holderOf = (token: number, rest: Partial<Holder> = {}) =>
  ({ fencing_token: String(token), ...rest }) as Holder;

function sharedBy(tokens: number[], count = tokens.length): Holding {
  const holders = tokens.map((token) => holderOf(token));
  return { holder: holders[0], holders, sharing: sharingOf(count) };
}

const READER = { limit: 0, permits: 1 };

function blockerOf(waiters: Partial<Waiter>[], sharing?: Sharing, state: LockState = "TAKEN") {
  return findBlocker({ state, sharing, queue: waiters as Waiter[], queue_length: waiters.length });
}

function reasonOf(shared: Share | undefined, sharing?: Sharing, state?: LockState): string {
  const explanation = blockerOf([{ shared, blocks_queue: true }], sharing, state)?.explanation;
  return (explanation ?? "").replace(" New requests cannot overtake it.", "");
}

test("a summary has the permits only if there is a limit", () => {
  assert.equal(describeSharing(sharingOf(1200)), "1,200 holders");
  assert.equal(describeSharing(sharingOf(3, { limit: 4 })), "3 holders, 3 of 4 permits");
  assert.equal(
    describeSharing(sharingOf(0, { delayed_holds: 1, permits_in_use: 1, limit: 1 })),
    "0 holders, 1 of 1 permit",
  );
});

test("a writer waits for shared holders and for their lock-delays", () => {
  const reason = (holders: number, delayed_holds: number) =>
    reasonOf(undefined, sharingOf(holders, { delayed_holds }));
  assert.match(reason(3, 0), /waits for 3 shared holders to leave\.$/);
  assert.match(reason(1, 2), /waits for 1 shared holder to leave and 2 lock-delays to end\.$/);
  assert.match(reason(0, 1), /waits for 1 lock-delay to end\.$/);
});

test("a shared waiter is told the lowest limit that stops it", () => {
  const three = sharingOf(3, { limit: 4 });
  const twoPermits = "It needs 2 permits, but 3 of 4 are in use.";
  assert.equal(reasonOf({ permits: 2, limit: 4 }, three), twoPermits);
  assert.equal(reasonOf({ permits: 2, limit: 9 }, three), twoPermits);
  const ownLimit = "It needs 1 permit, but 3 are in use and its own limit is 2.";
  assert.equal(reasonOf({ permits: 1, limit: 2 }, three), ownLimit);
  assert.equal(reasonOf({ permits: 1, limit: 2 }, sharingOf(3)), ownLimit);
  assert.equal(
    reasonOf(READER, sharingOf(1, { limit: 1 })),
    "It needs 1 permit, but 1 of 1 is in use.",
  );
  assert.match(reasonOf({ permits: 1, limit: 4 }, three), /namespace's policy/);
});

test("a reader waits for an exclusive holder and for its lock-delay", () => {
  assert.equal(reasonOf(READER), "It waits for the exclusive holder to leave.");
  assert.equal(reasonOf(READER, undefined, "IN_DELAY"), "It waits for the lock-delay to end.");
});

test("the blocker is the waiter that the server has marked", () => {
  const writer = { owner: "writer", blocks_queue: true };
  const blocker = blockerOf([{ detached: true }, writer, { shared: READER }, {}], sharingOf(1));
  assert.equal(blocker?.waiter, writer);
  assert.match(blocker.explanation, /2 more requests wait behind it/);
  assert.equal(blockerOf([{ detached: true }], sharingOf(1)), undefined);
  assert.equal(blockerOf([writer, {}]), undefined);
});

test("the history counts the holders only for a shared hold", () => {
  const explain = (cause: string, holders?: number) =>
    describeTransition({ index: "1", fencing_token: "1", owner: "", reason: "", cause, holders })
      .explanation;
  assert.equal(explain("ACQUIRED"), "The lock was free.");
  assert.equal(explain("ACQUIRED", 1), "It was the only shared holder.");
  assert.equal(explain("HANDED_OVER", 3), "Shared with 2 other holders.");
  assert.equal(explain("RELEASED", 0), "No shared holder remained.");
  assert.equal(explain("BROKEN", 2), "Its hold was broken. 2 shared holders remained.");
});

test("the next page of holders begins after the last token of a description", () => {
  assert.equal(firstHolders(sharedBy([7, 9])).next, "");
  assert.equal(firstHolders(sharedBy([7, 9], 3)).next, "9");
  // An exclusive lock has no list of holders.
  assert.deepEqual(firstHolders({ holder: holderOf(7) }), { rows: [holderOf(7)], next: "" });
  assert.deepEqual(firstHolders({}), { rows: [], next: "" });
});

test("a preview stays valid when holders leave, but not when one arrives", () => {
  const previewed = sharedBy([1, 2, 3]);
  assert.ok(matchesPreview(sharedBy([2]), previewed));
  assert.ok(!matchesPreview(sharedBy([2, 4]), previewed));
  assert.deepEqual(unseenHolders(sharedBy([2, 4]), previewed), [holderOf(4)]);
  assert.ok(!matchesPreview({ holder: holderOf(4) }, previewed));
  assert.ok(!matchesPreview({}, previewed));
  assert.ok(matchesPreview({ holder: holderOf(1) }, { holder: holderOf(1) }));
  assert.ok(!matchesPreview(sharedBy([2]), { holder: holderOf(1) }));
});

test("a preview that lists only some holders stays valid unless their number rises", () => {
  const previewed = sharedBy([1, 2], 5);
  assert.ok(matchesPreview(sharedBy([2, 3], 4), previewed));
  assert.ok(!matchesPreview(sharedBy([1, 2], 6), previewed));
  assert.ok(!matchesPreview({ holder: holderOf(6) }, previewed));
});

test("ending one shared hold at once is safe only with fencing and a slot", () => {
  const inSlot = holderOf(1, { shared: { limit: 2, permits: 1 }, slot: 0 });
  assert.equal(findUnsafety("FENCED"), undefined);
  assert.equal(findUnsafety("FENCED", inSlot), undefined);
  assert.equal(findUnsafety("FENCED", holderOf(1, { shared: READER })), "no slot");
  assert.equal(findUnsafety("ADVISORY", inSlot), "advisory");
});

test("rows with the same name get different keys", () => {
  assert.deepEqual(["a", "b", "a"].map(distinctKeys(String)), ["1 a", "1 b", "2 a"]);
});
