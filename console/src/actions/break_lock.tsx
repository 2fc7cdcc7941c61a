import { useState } from "preact/hooks";
import type { BreakResult, LockDescription } from "../api/locks";
import { ProcessName } from "../components/lock_tables";
import { Owner, Text } from "../components/text";
import { formatDuration } from "../logic/format";
import { ActionDialog, type Attempt, refusal } from "./dialog";
import { usePreview } from "./preview";

// A dry run is audited and needs a reason, but it comes before the user has given one.
const PREVIEW_REASON = "preview in the web console";

function Effects({ result, now, fenced }: { result: BreakResult; now: boolean; fenced: boolean }) {
  const { holder, next_owner } = result;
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
      {next_owner !== "" && (
        <li>
          Hands the lock over to{" "}
          <strong>
            <Text value={next_owner} />
          </strong>
          .
        </li>
      )}
    </ul>
  );
}

export function BreakDialog({ lock }: { lock: LockDescription }) {
  const [now, setNow] = useState(false);
  const target = { namespace: lock.namespace, resource: lock.resource };
  const fenced = lock.guarantee === "FENCED";
  const preview = usePreview("", (api) =>
    api.post("/v1/locks/break", { ...target, reason: PREVIEW_REASON, dry_run: true }),
  );
  const run = async ({ api, previewed, reason }: Attempt<BreakResult>) => {
    // A break names no token, so it would also hit a holder that the user has never seen.
    const { holder } = await api.get("/v1/locks/describe", target);
    if (holder?.fencing_token !== previewed.holder?.fencing_token) {
      preview.reload();
      throw refusal("The holder has changed, so nothing was broken. Check the new preview.");
    }
    const request = { ...target, reason, now, unsafe: now && !fenced };
    const { outcome, holder: broken } = await api.post("/v1/locks/break", request);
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
      describe={(result) => <Effects result={result} now={now} fenced={fenced} />}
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
