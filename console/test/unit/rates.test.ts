import assert from "node:assert/strict";
import { test } from "node:test";
import type { Activity } from "../../src/api/admin";
import { appendSample, stack } from "../../src/logic/history";
import { quantile, RateMeter, ratesBetween } from "../../src/logic/rates";

function reading(uptime: number, commands: number, counts: number[]): Activity {
  return {
    uptime: `${uptime}s`,
    commands: String(commands),
    grants: String(commands / 2),
    waits: "0",
    expiries: "0",
    latency_bounds_seconds: [1, 3],
    latency_counts: counts.map(String),
    throttled: [],
  };
}

test("a quantile is interpolated within its bucket", () => {
  assert.equal(quantile([1, 3], [10, 0, 0], 0.5), 0.5);
  assert.equal(quantile([1, 3], [0, 10, 0], 0.5), 2);
  assert.equal(quantile([1, 3], [1, 0, 9], 0.99), 3);
  assert.equal(quantile([1, 3], [0, 0, 0], 0.5), null);
});

test("rates and latencies cover only the time between two readings", () => {
  assert.deepEqual(ratesBetween(reading(10, 100, [100, 0, 0]), reading(12, 300, [100, 200, 0])), {
    commands: 100,
    grants: 50,
    waits: 0,
    expiries: 0,
    p50: 2,
    p99: 2.98,
  });
});

test("readings from before and after a restart give no rates", () => {
  const before = reading(10, 100, [5, 0, 0]);
  assert.equal(ratesBetween(before, reading(1, 200, [5, 0, 0])), null);
  assert.equal(ratesBetween(before, reading(20, 4, [5, 0, 0])), null);
  assert.equal(ratesBetween(before, before), null);
});

test("behind a load balancer, a reading is compared only with those of its own node", () => {
  const meter = new RateMeter();
  const record = (node: string, uptime: number, commands: number, counts: number[]) =>
    meter.record({ ...reading(uptime, commands, counts), node }, 0);
  assert.equal(record("n0", 10, 100, [0, 0, 0]), null);
  assert.equal(record("n1", 5000, 90_000, [0, 700, 0]), null);
  assert.equal(record("n0", 12, 120, [10, 0, 0])?.commands, 10);
  assert.equal(record("n2", 70, 800, [0, 0, 0])?.commands, 10);
  const rates = record("n1", 5004, 90_080, [0, 720, 0]);
  assert.deepEqual([rates?.commands, rates?.p50, rates?.p99], [20, 1, 2.96]);
  assert.equal(record("n0", 1, 0, [0, 0, 0]), null, "it has restarted");
});

test("a history has a gap after a silence, and forgets old samples", () => {
  const first = [{ time: 100, value: 1 }];
  const valuesAt = (time: number) =>
    appendSample(first, { time, value: 2 }).map(({ value }) => value);
  assert.deepEqual(valuesAt(101), [1, 2]);
  assert.deepEqual(valuesAt(160), [1, null, 2]);
  assert.deepEqual(valuesAt(500), [2]);
  assert.deepEqual(valuesAt(50), [2]);
});

test("stacking adds up the series and keeps their gaps", () => {
  assert.deepEqual(
    stack([
      [1, null, 3],
      [10, null, 30],
    ]),
    [
      [1, null, 3],
      [11, null, 33],
    ],
  );
});
