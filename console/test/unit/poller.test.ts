import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError, UNREACHABLE } from "../../src/api/error";
import { nextDelay, poll } from "../../src/logic/poller";

const errorOf = (reason: string) => new ApiError(reason, "");

test("the interval grows with the requests of one refresh beyond twelve", () => {
  assert.deepEqual(
    [1, 12, 36].map((requests) => nextDelay(750, requests)),
    [750, 750, 2250],
  );
});

test("an outage is retried soon, a missing feature rarely, and a denial never", () => {
  const reasons = [
    UNREACHABLE,
    "UNAVAILABLE",
    "FAILED_PRECONDITION",
    "PERMISSION_DENIED",
    "UNAUTHENTICATED",
  ];
  const delays = reasons.map((reason) => nextDelay(3000, 1, errorOf(reason)));
  assert.deepEqual(delays, [1000, 1000, 60_000, null, null]);
});

/** Polls a script of results, and returns what happened in its order. */
async function play(script: (string | ApiError)[], abortAt?: string): Promise<string[]> {
  const controller = new AbortController();
  const log: string[] = [];
  await poll<string>({
    refresh: () => {
      const step = script.shift() ?? assert.fail("the poller did not stop");
      if (step === abortAt) {
        controller.abort();
      }
      const result = step instanceof ApiError ? Promise.reject(step) : Promise.resolve(step);
      return { result, requests: () => 1 };
    },
    report: (outcome) => log.push("data" in outcome ? outcome.data : outcome.error.reason),
    pause: () => Promise.resolve(void log.push("pause")),
    intervalMs: 750,
    signal: controller.signal,
  });
  return log;
}

test("a poller continues after an outage, and ends at a denial", async () => {
  assert.deepEqual(await play([errorOf("UNAVAILABLE"), "a", errorOf("PERMISSION_DENIED")]), [
    "UNAVAILABLE",
    "pause",
    "a",
    "pause",
    "PERMISSION_DENIED",
  ]);
});

test("a result that arrives after the end is not reported", async () => {
  assert.deepEqual(await play(["a", "late"], "late"), ["a", "pause"]);
});
