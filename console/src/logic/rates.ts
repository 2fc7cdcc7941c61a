import type { Activity } from "../api/admin";
import { toSeconds } from "./format";
import { RecentByNode } from "./nodes";

// Rates over a shorter time jump too much to be read.
const WINDOW_SECONDS = 3;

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

function secondsBetween(before: Activity, after: Activity): number {
  return toSeconds(after.uptime) - toSeconds(before.uptime);
}

function latenciesBetween(before: Activity, after: Activity): number[] {
  return after.latency_counts.map(
    (count, position) => Number(count) - Number(before.latency_counts[position] ?? 0),
  );
}

function quantiles(bounds: number[], counts: number[]): Pick<Rates, "p50" | "p99"> {
  return { p50: quantile(bounds, counts, 0.5), p99: quantile(bounds, counts, 0.99) };
}

/** Returns null unless both readings come from one run of the server, in this order. */
export function ratesBetween(before: Activity, after: Activity): Rates | null {
  const elapsed = secondsBetween(before, after);
  const rate = (name: "commands" | "grants" | "waits" | "expiries") =>
    (Number(after[name]) - Number(before[name])) / elapsed;
  const counts = latenciesBetween(before, after);
  const rates = {
    commands: rate("commands"),
    grants: rate("grants"),
    waits: rate("waits"),
    expiries: rate("expiries"),
  };
  if (elapsed <= 0 || [...Object.values(rates), ...counts].some((value) => value < 0)) {
    return null;
  }
  return { ...rates, ...quantiles(after.latency_bounds_seconds, counts) };
}

/**
 * Turns readings into rates. Each node has its own counters, so only its own readings are compared.
 * All nodes count the same log, but each measures only its own latencies, so those are added up.
 */
export class RateMeter {
  private readonly nodes = new RecentByNode<{ readings: Activity[]; latencies: number[] }>();
  private latest: Rates | null = null;

  /** `now` is in milliseconds. */
  record(reading: Activity, now: number): Rates | null {
    const node = reading.node ?? "";
    const earlier = this.nodes.get(node)?.readings ?? [];
    const window = earlier.filter((old) => {
      const age = secondsBetween(old, reading);
      return age > 0 && age <= WINDOW_SECONDS;
    });
    const base = window[0] ?? earlier.at(-1);
    const rates = base && ratesBetween(base, reading);
    const latencies = rates
      ? latenciesBetween(base, reading).map((count) => count / secondsBetween(base, reading))
      : [];
    const all = this.nodes.update(node, { readings: [...window, reading], latencies }, now);
    const counts = latencies.map((_, at) => sum(all.map((each) => each.latencies[at] ?? 0)));
    // The first reading of a further node is no reason for a gap in the chart.
    if (base !== undefined) {
      this.latest = rates
        ? { ...rates, ...quantiles(reading.latency_bounds_seconds, counts) }
        : null;
    }
    return this.latest;
  }
}

export function sum(values: number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
