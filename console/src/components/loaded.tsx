import { type ComponentChildren, createContext } from "preact";
import type { ApiError } from "../api/error";
import { formatTime, toSentence } from "../logic/format";
import type { Polled } from "../state/polling";
import { useService } from "../state/service";
import { Empty } from "./layout";
import { Text } from "./text";

/** When the surrounding data arrived, so that durations in it can run on between polls. */
export const Freshness = createContext({ at: 0, stale: true });

const TITLES: Record<string, string> = {
  PERMISSION_DENIED: "You may not see this",
  NOT_FOUND: "Not found",
  INVALID_ARGUMENT: "This request is not valid",
};

export function Failure({ error }: { error: ApiError }) {
  return (
    <Empty icon="alert" title={TITLES[error.reason] ?? "This cannot be shown right now"}>
      <Text value={toSentence(error.message)} />
      {error.transient && " The console keeps trying."}
    </Empty>
  );
}

/** Renders polled data, or a placeholder or an error while there is none. */
export function Loaded<Data>(props: {
  from: Polled<Data>;
  children: (data: Data) => ComponentChildren;
}) {
  const { data, error, at } = props.from;
  // A node that is not serving still responds to searches, but its state stands still.
  const frozen = Boolean(useService().status.data?.problem);
  if (data === undefined) {
    return error ? <Failure error={error} /> : <p class="loading">Loading…</p>;
  }
  const stale = error !== undefined;
  return (
    <div class={stale ? "loaded stale" : "loaded"}>
      {stale && <p class="stale-mark">As of {formatTime(Date.now() - (performance.now() - at))}</p>}
      <Freshness.Provider value={{ at, stale: stale || frozen }}>
        {props.children(data)}
      </Freshness.Provider>
    </div>
  );
}
