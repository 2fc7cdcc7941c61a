import { useEffect, useRef, useState } from "preact/hooks";
import { Api } from "../api/client";
import type { ApiError } from "../api/error";
import { FAST_MS, type Outcome, poll } from "../logic/poller";
import { Store } from "./store";

export interface Polled<Data> {
  /** The last result. It stays while refreshes fail for a transient reason. */
  data?: Data;
  /** Why the last refresh failed. */
  error?: ApiError;
  /** When `data` arrived, by performance.now(). */
  at: number;
}

/** The transient errors of the pollers that are failing right now, for the banner. */
export const failures = new Store<ReadonlyMap<object, ApiError>>(new Map());

function recordFailure(poller: object, error: ApiError | undefined): void {
  const next = new Map(failures.value);
  if (error?.transient) {
    failures.set(next.set(poller, error));
  } else if (next.delete(poller)) {
    failures.set(next);
  }
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** A hidden tab sends no requests, and refreshes as soon as it is shown again. */
async function pauseUntilVisible(ms: number): Promise<void> {
  await sleep(ms);
  while (document.hidden) {
    await new Promise((resolve) => {
      document.addEventListener("visibilitychange", resolve, { once: true });
    });
  }
}

/**
 * Keeps the result of `load` up to date while the component is mounted. `inputs` must contain all
 * that `load` depends on. When they change, the old result stays until the new one arrives, so
 * that a list does not flicker while the user types. With null, nothing is loaded.
 */
export function usePoll<Data>(
  inputs: unknown,
  load: (api: Api) => Promise<Data>,
  intervalMs = FAST_MS,
): Polled<Data> {
  const key = inputs === null ? null : JSON.stringify(inputs);
  const [state, setState] = useState<Polled<Data> & { key?: string }>({ at: 0 });
  const latestLoad = useRef(load);
  latestLoad.current = load;

  useEffect(() => {
    if (key === null) {
      return;
    }
    const controller = new AbortController();
    const refresh = () => {
      const api = new Api(controller.signal);
      return { result: latestLoad.current(api), requests: () => api.requests };
    };
    const report = (outcome: Outcome<Data>) => {
      recordFailure(controller, "error" in outcome ? outcome.error : undefined);
      setState((old) => {
        if ("data" in outcome) {
          return { ...outcome, key, at: performance.now() };
        }
        // The result of other inputs must not pass for an older result of these.
        const keep = outcome.error.transient && old.key === key;
        return keep ? { ...old, ...outcome } : { ...outcome, key, at: 0 };
      });
    };
    void poll({ refresh, report, intervalMs, pause: pauseUntilVisible, signal: controller.signal });
    return () => {
      controller.abort();
      recordFailure(controller, undefined);
    };
  }, [key, intervalMs]);

  return state;
}
