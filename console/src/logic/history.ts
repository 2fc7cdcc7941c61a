/** How far back a chart reaches. */
export const HISTORY_SECONDS = 300;

// After a longer silence, a line between two samples would show values that nobody has measured.
const GAP_SECONDS = 8;

export interface Sample<Value> {
  /** Seconds since the Unix epoch. */
  time: number;
  /** Null stands for a gap in the chart. */
  value: Value | null;
}

/** Returns the history with one more sample, and without those that are too old. */
export function appendSample<Value>(
  history: Sample<Value>[],
  sample: Sample<Value>,
): Sample<Value>[] {
  // Samples from the future exist after the clock was set back.
  const kept = history.filter(
    ({ time }) => time > sample.time - HISTORY_SECONDS && time < sample.time,
  );
  const last = kept.at(-1);
  if (last !== undefined && sample.time - last.time > GAP_SECONDS) {
    kept.push({ time: last.time + 1, value: null });
  }
  return [...kept, sample];
}

/** Adds to each series those before it, which gives the upper edges of stacked areas. */
export function stack(series: (number | null)[][]): (number | null)[][] {
  const totals: number[] = [];
  return series.map((values) =>
    values.map((value, position) =>
      value === null ? null : (totals[position] = (totals[position] ?? 0) + value),
    ),
  );
}
