import { useContext, useRef } from "preact/hooks";
import type { Duration, Timestamp } from "../api/scalars";
import { formatAgo, formatClock, formatTime, NONE, toSeconds } from "../logic/format";
import { Store, useStore } from "../state/store";
import { Bar } from "./layout";
import { Freshness } from "./loaded";

const TICK_MS = 200;
// Clients renew when a third of the lease has passed, so less than this means that one is late.
const LOW_FRACTION = 0.25;

const ticks = new Store(0);
setInterval(() => {
  if (!document.hidden) {
    ticks.set(ticks.value + 1);
  }
}, TICK_MS);

/** Stale durations stand still, because the lease may have been renewed or released meanwhile. */
function useSecondsSinceLoad(): number {
  useStore(ticks);
  const { at, stale } = useContext(Freshness);
  return stale ? 0 : (performance.now() - at) / 1000;
}

/** A duration that grows between polls. */
export function Age({ value }: { value: Duration }) {
  return <span class="clock">{formatClock(toSeconds(value) + useSecondsSinceLoad())}</span>;
}

/** A duration that shrinks between polls. */
export function Remaining({ value }: { value: Duration | undefined }) {
  return <span class="clock">{formatClock(toSeconds(value) - useSecondsSinceLoad())}</span>;
}

/** A lease with a bar. Without `total`, a full bar stands for the longest value seen so far. */
export function Countdown(props: {
  left: Duration | undefined;
  total?: Duration;
  large?: boolean;
}) {
  const longest = useRef(0);
  longest.current = Math.max(longest.current, toSeconds(props.left), toSeconds(props.total));
  const left = toSeconds(props.left) - useSecondsSinceLoad();
  const fraction = left / longest.current;
  return (
    <span class={props.large ? "countdown large" : "countdown"} role="timer">
      <span class="clock">{formatClock(left)}</span>
      <Bar fraction={fraction} tone={fraction < LOW_FRACTION ? "warning" : undefined} />
    </span>
  );
}

export function Time({ value }: { value: Timestamp | undefined }) {
  if (value === undefined) {
    return <>{NONE}</>;
  }
  return (
    <time dateTime={new Date(value).toISOString()} title={value}>
      {formatTime(value)}
    </time>
  );
}

/** The age of an event by the browser's clock. */
export function TimeAgo({ value }: { value: Timestamp }) {
  return (
    <time dateTime={new Date(value).toISOString()} title={value}>
      {formatAgo(value)}
    </time>
  );
}
