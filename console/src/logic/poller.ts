import { type ApiError, toApiError } from "../api/error";

/** The interval for what a view is mainly about. It lets a change appear within a second. */
export const FAST_MS = 750;
export const SLOW_MS = 3_000;

const RETRY_MS = 1_000;
const UNSUPPORTED_MS = 60_000;
const REQUESTS_PER_INTERVAL = 12;

/** Returns the time from the start of one refresh to the next, or null if polling must stop. */
export function nextDelay(intervalMs: number, requests: number, error?: ApiError): number | null {
  const stretch = Math.max(1, requests / REQUESTS_PER_INTERVAL);
  if (error === undefined) {
    return intervalMs * stretch;
  }
  if (error.transient) {
    return RETRY_MS * stretch;
  }
  // Any other request would fail again, and each denial would add a line to the audit log.
  return { NOT_FOUND: SLOW_MS, FAILED_PRECONDITION: UNSUPPORTED_MS }[error.reason] ?? null;
}

export type Outcome<Data> = { data: Data } | { error: ApiError };

export interface PollTask<Data> {
  /** Starts one refresh. `requests` is read after it has ended. */
  refresh(): { result: Promise<Data>; requests(): number };
  report(outcome: Outcome<Data>): void;
  /** Waits for this long, and then until the results are wanted again. */
  pause(ms: number): Promise<void>;
  intervalMs: number;
  signal: AbortSignal;
}

/** Refreshes until the signal is aborted or an error is final. Refreshes never overlap. */
export async function poll<Data>(task: PollTask<Data>): Promise<void> {
  const stopped = () => task.signal.aborted;
  while (!stopped()) {
    const started = performance.now();
    const refresh = task.refresh();
    const outcome: Outcome<Data> = await refresh.result.then(
      (data) => ({ data }),
      (error: unknown) => ({ error: toApiError(error) }),
    );
    if (stopped()) {
      return;
    }
    task.report(outcome);
    const error = "error" in outcome ? outcome.error : undefined;
    const delay = nextDelay(task.intervalMs, refresh.requests(), error);
    if (delay === null) {
      return;
    }
    // A slow server gets a rest of at least half of the interval.
    await task.pause(Math.max(delay / 2, delay - (performance.now() - started)));
  }
}
