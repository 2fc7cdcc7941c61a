import { useState } from "preact/hooks";
import type { BreakResult, Holder, LockDescription, Sharing, Waiter } from "../api/locks";
import { ProcessName } from "../components/lock_tables";
import { Owner, Text } from "../components/text";
import { formatCount, formatDuration, plural } from "../logic/format";
import { findUnsafety, matchesPreview, type Unsafety, unseenHolders } from "../logic/sharing";
import { ActionDialog, type Attempt, refusal } from "./dialog";
import { usePreview } from "./preview";

// A dry run is audited and needs a reason, but it comes before the user has given one.
const PREVIEW_REASON = "preview in the web console";

const UNSAFE_LABELS: Record<Unsafety, string> = {
  advisory: "unsafe without fencing",
  "no slot": "unsafe without a slot",
};

const UNSAFE_WARNINGS: Record<Unsafety, string> = {
  advisory: "This namespace is advisory, so two clients may then act together.",
  "no slot": "This holder has no slot, so no guard rejects it while others use the same fence.",
};

interface BreakPreview extends BreakResult {
  /** The waiter that gets the lock if the holder releases it now. */
  first?: Waiter;
}

/** The server's `next_owner` is the first waiter that stays until the lock is certainly free. */
function Successor({ result, now }: { result: BreakPreview; now: boolean }) {
  const { first, next_owner } = result;
  if (first === undefined) {
    return null;
  }
  const leavesEarly = !now && first.owner !== next_owner;
  return (
    <li>
      {leavesEarly && next_owner === "" ? (
        "May leave the lock free."
      ) : (
        <>
          Hands the lock over to{" "}
          <strong>
            <Owner name={next_owner} />
          </strong>
          .
        </>
      )}
      {leavesEarly && (
        <>
          {" The first waiter, "}
          <Owner name={first.owner} />, gives up in {formatDuration(first.wait_left)}, so it gets
          the lock only if {result.sharing ? "the holders release" : "the holder releases"} it
          before then.
        </>
      )}
    </li>
  );
}

function OneHolder({ holder }: { holder: Holder }) {
  return (
    <>
      <li>
        Takes {holder.slot === undefined ? "the lock" : `slot ${holder.slot}`} from{" "}
        <strong>
          <Owner name={holder.owner} />
        </strong>
        , which has had token {holder.fencing_token} for {formatDuration(holder.held_for)}.
      </li>
      {holder.process && (
        <li>
          The process <ProcessName process={holder.process} /> keeps running.
        </li>
      )}
    </>
  );
}

function AllHolders({ holders, sharing }: { holders: Holder[]; sharing: Sharing }) {
  const unlisted = sharing.holders - holders.length;
  return (
    <li>
      Takes the lock from {plural(sharing.holders, "shared holder")}:
      <ul class="scrolling" aria-label="Holders" tabIndex={0}>
        {holders.map((holder) => (
          <li key={holder.fencing_token}>
            <strong>
              <Owner name={holder.owner} />
            </strong>
            , token {holder.fencing_token}
            {holder.slot !== undefined && `, slot ${holder.slot}`}
          </li>
        ))}
        {unlisted > 0 && <li>and {formatCount(unlisted)} more</li>}
      </ul>
    </li>
  );
}

interface EffectsProps {
  result: BreakPreview;
  /** Whether the break applies to one holder of a shared lock. */
  single: boolean;
  now: boolean;
  unsafety: Unsafety | undefined;
  pendingReason: string | undefined;
}

function describeEnd({ result, single, now }: EffectsProps, holder: Holder): string {
  if (result.sharing && !single) {
    return now
      ? "Ends all leases at once, while the holders may still be working."
      : "Refuses their renewals. Each hold ends when its holder releases it, or after the rest of its lease and the lock-delay. New shared requests are not refused.";
  }
  const rest = formatDuration(holder.lease_left);
  return now
    ? "Ends the lease at once, while the holder may still be working."
    : `Refuses further renewals. The ${single ? "hold ends" : "lock is free"} when the holder releases it, or after the rest of its lease (${rest}) and the lock-delay.`;
}

function Effects(props: EffectsProps) {
  const { result, single, now, unsafety, pendingReason } = props;
  const { holder, holders = [], sharing } = result;
  if (holder === undefined || result.outcome !== "WOULD_BREAK") {
    const why = single ? "this hold has ended" : "nobody holds this lock any more";
    return <p>Nothing, because {why}.</p>;
  }
  const others = single && sharing ? sharing.holders - 1 : 0;
  const delayed = sharing?.delayed_holds ?? 0;
  return (
    <ul>
      {sharing && !single ? (
        <AllHolders holders={holders} sharing={sharing} />
      ) : (
        <OneHolder holder={holder} />
      )}
      <li>
        {describeEnd(props, holder)}{" "}
        {now && unsafety && <strong>{UNSAFE_WARNINGS[unsafety]}</strong>}
        {now && !unsafety && single && "Only a guard of its slot will reject it."}
      </li>
      {pendingReason && (
        <li>
          Replaces the reason of the pending break: <Text value={pendingReason} />
        </li>
      )}
      {others > 0 && <li>Leaves the lock to {plural(others, "other holder")}.</li>}
      {delayed > 0 && (
        <li>Does not shorten the lock-delay of {plural(delayed, "earlier hold")}.</li>
      )}
      {/* While other holds remain, the next waiter may not fit. */}
      {others + delayed === 0 && <Successor result={result} now={now} />}
    </ul>
  );
}

function describeResult(result: BreakResult, single: boolean): string {
  const several = !single && (result.sharing?.holders ?? 1) > 1;
  if (result.outcome === "ENDED_NOW") {
    return several ? "The leases have ended." : "The lease has ended.";
  }
  return `The ${several ? "holders" : "holder"} can no longer renew.`;
}

/** Breaks one holder of a shared lock, or without `only` every holder of a lock. */
export function BreakDialog({ lock, only }: { lock: LockDescription; only?: Holder }) {
  const [now, setNow] = useState(false);
  const single = only !== undefined;
  const target = { namespace: lock.namespace, resource: lock.resource };
  const unsafety = findUnsafety(lock.guarantee, only);
  const path = single ? "/v1/locks/break-holder" : "/v1/locks/break";
  const unsafe = now && unsafety !== undefined;
  const request = { ...target, fencing_token: only?.fencing_token, now, unsafe };
  const preview = usePreview(String(now), async (api): Promise<BreakPreview> => {
    const [result, { queue }] = await Promise.all([
      api.post(path, { ...request, reason: PREVIEW_REASON, dry_run: true }),
      api.get("/v1/locks/describe", target),
    ]);
    return { ...result, first: queue.find((waiter) => !waiter.detached) };
  });
  const run = async ({ api, previewed, reason }: Attempt<BreakPreview>) => {
    // A break without a token would also hit a holder that the user has never seen.
    if (!single && !matchesPreview(await api.get("/v1/locks/describe", target), previewed)) {
      preview.reload();
      const changed = previewed.sharing ? "holders have" : "holder has";
      throw refusal(`The ${changed} changed, so nothing was broken. Check the new preview.`);
    }
    const result = await api.post(path, { ...request, reason });
    if (result.outcome !== "ENDED_NOW" && result.outcome !== "REVOKING_STARTED") {
      preview.reload();
      throw refusal("The lock has changed, so nothing was broken. Check the new preview.");
    }
    const hit = unseenHolders(result, previewed)
      .map((holder) => `${holder.owner} (token ${holder.fencing_token})`)
      .join(", ");
    if (hit !== "") {
      return <Text value={`The lock changed hands at that moment, so the break has hit ${hit}.`} />;
    }
    return describeResult(result, single);
  };
  const all = !single && lock.sharing !== undefined;
  const pendingReason = all ? undefined : (only ?? lock.holder)?.break_reason;
  return (
    <ActionDialog
      title={
        <>
          Break {single && "one holder of "}
          {all && "all holders of "}
          <Text value={lock.name} />
        </>
      }
      confirmLabel={single ? "Break holder" : all ? "Break all holders" : "Break lock"}
      danger
      preview={preview}
      describe={(result) => <Effects {...{ result, single, now, unsafety, pendingReason }} />}
      possible={(result) => result.outcome === "WOULD_BREAK"}
      run={run}
    >
      <label class="choice">
        <input type="checkbox" checked={now} onChange={() => setNow(!now)} />
        End the {all ? "leases" : "lease"} immediately
        {unsafety && ` (${UNSAFE_LABELS[unsafety]})`}
      </label>
    </ActionDialog>
  );
}
