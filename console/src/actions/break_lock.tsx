import { useState } from "preact/hooks";
import type { BreakResult, LockDescription, Waiter } from "../api/locks";
import { ProcessName } from "../components/lock_tables";
import { Owner, Text } from "../components/text";
import { formatDuration } from "../logic/format";
import { ActionDialog, type Attempt, refusal } from "./dialog";
import { usePreview } from "./preview";

// A dry run is audited and needs a reason, but it comes before the user has given one.
const PREVIEW_REASON = "preview in the web console";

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
          the lock only if the holder releases it before then.
        </>
      )}
    </li>
  );
}

function Effects(props: {
  result: BreakPreview;
  now: boolean;
  fenced: boolean;
  pendingReason: string | undefined;
}) {
  const { result, now, fenced, pendingReason } = props;
  const { holder } = result;
  if (holder === undefined || result.outcome !== "WOULD_BREAK") {
    return <p>Nothing, because nobody holds this lock any more.</p>;
  }
  return (
    <ul>
      <li>
        Takes the lock from{" "}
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
      {now ? (
        <li>
          Ends the lease at once, while the holder may still be working.{" "}
          {!fenced && (
            <strong>This namespace is advisory, so two clients may then act together.</strong>
          )}
        </li>
      ) : (
        <li>
          Refuses further renewals. The lock is free when the holder releases it, or after the rest
          of its lease ({formatDuration(holder.lease_left)}) and the lock-delay.
        </li>
      )}
      {pendingReason && (
        <li>
          Replaces the reason of the pending break: <Text value={pendingReason} />
        </li>
      )}
      <Successor result={result} now={now} />
    </ul>
  );
}

export function BreakDialog({ lock }: { lock: LockDescription }) {
  const [now, setNow] = useState(false);
  const target = { namespace: lock.namespace, resource: lock.resource };
  const fenced = lock.guarantee === "FENCED";
  const request = { ...target, now, unsafe: now && !fenced };
  const preview = usePreview(String(now), async (api): Promise<BreakPreview> => {
    const [result, { queue }] = await Promise.all([
      api.post("/v1/locks/break", { ...request, reason: PREVIEW_REASON, dry_run: true }),
      api.get("/v1/locks/describe", target),
    ]);
    return { ...result, first: queue.find((waiter) => !waiter.detached) };
  });
  const run = async ({ api, previewed, reason }: Attempt<BreakPreview>) => {
    // A break names no token, so it would also hit a holder that the user has never seen.
    const { holder } = await api.get("/v1/locks/describe", target);
    if (holder?.fencing_token !== previewed.holder?.fencing_token) {
      preview.reload();
      throw refusal("The holder has changed, so nothing was broken. Check the new preview.");
    }
    const { outcome, holder: broken } = await api.post("/v1/locks/break", { ...request, reason });
    if (outcome !== "ENDED_NOW" && outcome !== "REVOKING_STARTED") {
      preview.reload();
      throw refusal("The lock has changed, so nothing was broken. Check the new preview.");
    }
    if (broken !== undefined && broken.fencing_token !== holder?.fencing_token) {
      const hit = `${broken.owner} (token ${broken.fencing_token})`;
      return <Text value={`The lock changed hands at that moment, so the break has hit ${hit}.`} />;
    }
    return outcome === "ENDED_NOW" ? "The lease has ended." : "The holder can no longer renew.";
  };
  return (
    <ActionDialog
      title={
        <>
          Break <Text value={lock.name} />
        </>
      }
      confirmLabel="Break lock"
      danger
      preview={preview}
      describe={(result) => (
        <Effects
          result={result}
          now={now}
          fenced={fenced}
          pendingReason={lock.holder?.break_reason}
        />
      )}
      possible={(result) => result.outcome === "WOULD_BREAK"}
      run={run}
    >
      <label class="choice">
        <input type="checkbox" checked={now} onChange={() => setNow(!now)} />
        End the lease immediately{fenced ? "" : " (unsafe without fencing)"}
      </label>
    </ActionDialog>
  );
}
