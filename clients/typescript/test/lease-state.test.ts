import assert from "node:assert/strict";
import { test } from "node:test";

import { LeaseState, type LeaseTerms, renewalTimeoutMs } from "../src/lease-state.js";

function lease(terms: Partial<LeaseTerms> = {}): LeaseState {
  const defaults = { ttlMs: 3000, stopTimeMs: 0, random: () => 0 };
  return new LeaseState({ ...defaults, ...terms }, { sentAt: 1000, remainingMs: 3000 });
}

function keptUntil(promisedUntil: number, revocations: number) {
  return { promisedUntil, deadline: promisedUntil - 150, revocations };
}

test("the deadline counts from the send, less the drift and the stop time", () => {
  const state = lease({ stopTimeMs: 500 });
  assert.equal(state.endReason(3349), undefined);
  assert.equal(state.endReason(3350), "EXPIRED");
});

test("a renewal is due after a third of the promise, or up to a tenth sooner", () => {
  assert.equal(lease().renewAt, 2000);
  assert.equal(lease({ random: () => 1 }).renewAt, 1900);
});

test("a renewal comes before the deadline even with a long stop time", () => {
  const state = lease({ stopTimeMs: 2450 });
  assert.deepEqual([state.renewAt, state.deadline], [1200, 1400]);
});

test("an attempt has a sixth of the TTL, within limits", () => {
  assert.deepEqual([100, 6000, 60_000].map(renewalTimeoutMs), [20, 1000, 3000]);
});

test("a renewal extends the promise, and never shortens it", () => {
  const state = lease();
  state.recordRenewal(2500, { sentAt: 2000, remainingMs: 3000 });
  assert.equal(state.deadline, 4850);
  state.recordRenewal(3100, { sentAt: 3000, remainingMs: 100 });
  assert.equal(state.deadline, 4850);
});

test("a response after the deadline does not bring the lease back", () => {
  const state = lease();
  state.recordRenewal(3850, { sentAt: 3800, remainingMs: 3000 });
  assert.equal(state.endReason(3851), "EXPIRED");
  assert.equal(state.renewAt, Infinity);
});

test("the first reason for the end stays", () => {
  const state = lease();
  state.recordRefusal(2000, "NEVER_HELD", { sentAt: 2000, remainingMs: 0 });
  state.end(2001, "CLIENT_CLOSED");
  assert.equal(state.endReason(9000), "NEVER_HELD");
});

test("a revoked lease is held until its deadline, without renewals", () => {
  for (const [cause, reason] of Object.entries({ REVOKING: "BROKEN", HOLD_LIMIT: "HOLD_LIMIT" })) {
    const state = lease();
    state.recordRefusal(2010, cause, { sentAt: 2000, remainingMs: 1990 });
    assert.equal(state.renewAt, Infinity);
    assert.equal(state.endReason(3849), undefined);
    assert.equal(state.endReason(3850), reason);
  }
});

test("a keepalive extends a lock while the revocations stay the same", () => {
  const state = lease({ revocations: 4 });
  state.recordKeepAlive(2010, keptUntil(5000, 4));
  assert.deepEqual([state.deadline, state.renewAt], [4850, Infinity]);
  assert.equal(state.endReason(4850), "SESSION_EXPIRED");
});

test("after a revocation, only a renewal that was sent later clears a lock", () => {
  const state = lease({ revocations: 0 });
  state.recordKeepAlive(2010, keptUntil(5000, 1));
  assert.deepEqual([state.deadline, state.renewAt], [3850, -Infinity]);
  state.recordKeepAlive(3010, keptUntil(6000, 2));
  state.recordRenewal(3020, { sentAt: 2020, remainingMs: 2980 }, 1);
  assert.deepEqual([state.deadline, state.renewAt], [4850, -Infinity]);
  state.recordRenewal(3030, { sentAt: 3020, remainingMs: 2900 }, 2);
  assert.deepEqual([state.deadline, state.renewAt], [5850, Infinity]);
});

test("a lock does not outlast its session", () => {
  const state = lease({ revocations: 0 });
  state.recordKeepAlive(1010, keptUntil(3000, 0));
  assert.equal(state.deadline, 2850);
});
