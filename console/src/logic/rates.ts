import type { Activity } from "../api/admin";
import { toSeconds } from "./format";

/** What happened between two readings of the counters. Rates are per second. */
export interface Rates {
  commands: number;
  grants: number;
  waits: number;
  expiries: number;
  /** The latencies are in seconds, and null if the node has responded to no command. */
  p50: number | null;
  p99: number | null;
}

/** Estimates a quantile of a histogram whose last bucket has no bound. */
export function quantile(bounds: number[], counts: number[], fraction: number): number | null {
  let missing = fraction * sum(counts);
  for (const [position, count] of counts.entries()) {
    if (count > 0 && count >= missing) {
      const lower = bounds[position - 1] ?? 0;
      return lower + ((bounds[position] ?? lower) - lower) * (missing / count);
    }
    missing -= count;
  }
  return null;
}

/** Returns null unless both readings come from one run of the server, in this order. */
export function ratesBetween(before: Activity, after: Activity): Rates | null {
  const elapsed = toSeconds(after.uptime) - toSeconds(before.uptime);
  const rate = (name: "commands" | "grants" | "waits" | "expiries") =>
    (Number(after[name]) - Number(before[name])) / elapsed;
  const counts = after.latency_counts.map(
    (count, position) => Number(count) - Number(before.latency_counts[position] ?? 0),
  );
  const rates = {
    commands: rate("commands"),
    grants: rate("grants"),
    waits: rate("waits"),
    expiries: rate("expiries"),
  };
  if (elapsed <= 0 || [...Object.values(rates), ...counts].some((value) => value < 0)) {
    return null;
  }
  const bounds = after.latency_bounds_seconds;
  return { ...rates, p50: quantile(bounds, counts, 0.5), p99: quantile(bounds, counts, 0.99) };
}

export function sum(values: number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
