import assert from "node:assert/strict";
import { test } from "node:test";
import type { LeasedPool } from "../../src/api/quota";
import * as quota from "../../src/logic/quota";

test("amounts are parsed and spelled without rounding", () => {
  const cases = {
    "0.001": "1",
    "1.5": "1500",
    "100": "100000",
    "999999999999999.9": "999999999999999900",
  };
  for (const [text, amount] of Object.entries(cases)) {
    assert.equal(quota.parseTokens(text), amount);
    assert.equal(quota.spellTokens(amount), text);
  }
  for (const text of ["", "0", "-1", "1e3", "1,000", "0.0001", "many"]) {
    assert.equal(quota.parseTokens(text), null, text);
  }
});

test("only a central limit can be 0, and its burst is then 0 too", () => {
  const shape = { tokens: "0", period: "second", burst: "0" };
  assert.deepEqual(quota.parseLimit(shape, { tokens: "0", burst: "5" }, "central"), shape);
  assert.equal(quota.parseLimit(shape, { tokens: "0", burst: "5" }, "leased"), null);
  assert.equal(quota.parseLimit(shape, { tokens: "5", burst: "0" }, "central"), null);
  assert.equal(quota.spellTokens("0"), "0");
});

test("a window has no burst", () => {
  const spec = {
    tokens: "5000",
    period_seconds: "3600",
    burst: "9000",
    per_key: false,
    max_keys: "0",
    shadow: false,
  };
  const describe = (window: "TOKEN_BUCKET" | "CALENDAR_MONTH") =>
    quota.describeLimit(quota.centralLimit({ ...spec, window }));
  assert.equal(describe("TOKEN_BUCKET"), "5 per hour, burst 9");
  assert.equal(describe("CALENDAR_MONTH"), "5 per month");
});

const size = (rate: string) => ({ rate, burst: "0" });
const pool: LeasedPool = {
  pool: "api",
  spec: {
    limit: size("100000"),
    regions: ["eu", "us"].map((name) => ({ name, weight: 1 })),
    lease: "10s",
    shadow: false,
  },
  leases: [
    { agent: "a", region: "eu", lease: { size: size("60000") } },
    { agent: "c", region: "former", lease: { size: size("10000") } },
  ],
  usage: [
    {
      agent: "a",
      region: "eu",
      demand: { rate: "90000", refused: "30000", last_refusal: { reason: "EMPTY" } },
    },
    {
      agent: "b",
      region: "eu",
      demand: { rate: "5000", refused: "5000", last_refusal: { reason: "NO_LEASE" } },
    },
  ],
};

test("regions add up agents that have only a lease or only a report", () => {
  assert.deepEqual(quota.usageByRegion(pool), [
    { region: "eu", agents: 2, share: 60, demand: 95, refused: 35 },
    { region: "us", agents: 0, share: 0, demand: 0, refused: 0 },
    { region: "former", agents: 1, share: 10, demand: 0, refused: 0 },
  ]);
});

test("refusals are grouped by their cause", () => {
  assert.deepEqual(quota.refusalsByCause(pool), [
    { cause: "EMPTY", amount: 30 },
    { cause: "NO_LEASE", amount: 5 },
  ]);
});
