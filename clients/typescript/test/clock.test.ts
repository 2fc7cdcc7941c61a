import assert from "node:assert/strict";
import { test } from "node:test";

import { BootClock } from "../src/clock.js";
import { seededRandom } from "./support.js";

function machine(resolution = 10) {
  const time = { awake: 5003, suspended: 1e9, wallStep: 0, uptimeReads: 0 };
  const clock = new BootClock({
    monotonic: () => time.awake,
    wall: () => time.awake + time.suspended + time.wallStep,
    uptime: () => {
      time.uptimeReads++;
      return Math.floor((time.awake + time.suspended) / resolution) * resolution;
    },
  });
  return { time, clock };
}

test("the clock starts at the boot clock, and does not read the uptime for each question", () => {
  const { time, clock } = machine();
  for (let step = 0; step < 100; step++, time.awake++) {
    assert.ok(Math.abs(clock.now() - time.awake - time.suspended) <= 10);
  }
  assert.equal(time.uptimeReads, 1);
});

test("a suspension counts at once, and never as less than it was", () => {
  const { time, clock } = machine();
  const random = seededRandom(1);
  const errors: number[] = [];
  for (let round = 0; round < 1000; round++) {
    time.awake += random(3000);
    const before = clock.now();
    const suspension = 21 + random(100_000);
    time.suspended += suspension;
    const error = clock.now() - before - suspension;
    errors.push(error);
  }
  // One reading in a hundred has whole seconds by chance, and is then trusted less.
  assert.ok(errors.every((error) => error >= 0 && error <= 1010));
  assert.ok(errors.filter((error) => error > 20).length < 20);
});

test("with an uptime in whole seconds, the clock is steady and counts a suspension", () => {
  const { time, clock } = machine(1000);
  const random = seededRandom(2);
  const offset = clock.now() - time.awake;
  for (let round = 0; round < 1000; round++) {
    time.awake += random(3000);
    time.wallStep = random(2) * 500;
    assert.equal(clock.now() - time.awake, offset);
  }
  time.suspended += 60_000;
  const error = clock.now() - time.awake - offset - 60_000;
  assert.ok(error >= 0 && error <= 2000, `the error is ${error} ms`);
});

test("steps of the wall clock have no effect", () => {
  const { time, clock } = machine();
  const offset = clock.now() - time.awake;
  for (const step of [3_600_000, -86_400_000, 15, 0]) {
    time.awake += 1237;
    time.wallStep = step;
    assert.equal(clock.now(), time.awake + offset);
  }
});

test("a suspension that a step of the wall clock hides counts within a second", () => {
  const { time, clock } = machine();
  const before = clock.now();
  time.suspended += 60_000;
  time.wallStep -= 60_000;
  time.awake += 1001;
  assert.ok(clock.now() >= before + 61_001);
});
