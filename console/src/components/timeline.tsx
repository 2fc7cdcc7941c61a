import type { ComponentChildren } from "preact";
import type { Timestamp } from "../api/scalars";
import type { Wording } from "../logic/words";
import { Text } from "./text";
import { Time } from "./time";

export interface TimelineEvent {
  key: string;
  at: Timestamp | undefined;
  words: Wording;
  /** What follows the label in the event's first line. */
  subject: ComponentChildren;
  /** The event's token or epoch. */
  tag: string;
  /** An administrator's own words, and their name. */
  reason?: string;
  principal?: string;
}

/** The events must be ordered with the newest first. */
export function Timeline({ events }: { events: TimelineEvent[] }) {
  return (
    <ol class="timeline">
      {events.map(({ key, at, words, subject, tag, reason, principal }) => (
        <li key={key} class={words.tone}>
          <Time value={at} />
          <span class="marker" />
          <div>
            <p>
              {words.label} <strong>{subject}</strong>
            </p>
            {words.explanation && <p class="detail">{words.explanation}</p>}
            {(reason || principal) && (
              <blockquote>
                <Text value={reason ?? ""} fallback="No reason was given." />
                {principal && (
                  <span class="muted">
                    {" — "}
                    <Text value={principal} />
                  </span>
                )}
              </blockquote>
            )}
          </div>
          <span class="tag">{tag}</span>
        </li>
      ))}
    </ol>
  );
}

/** Shows where something has moved. If it came from nowhere else, `place` precedes the name. */
export function FromTo({ from, to, place }: { from: string; to: string; place: "in" | "on" }) {
  const moved = from !== "" && from !== to;
  return (
    <>
      {moved && (
        <>
          <span class="plain">from</span> <Text value={from} />{" "}
        </>
      )}
      <span class="plain">{moved ? "to" : place}</span> <Text value={to} />
    </>
  );
}
