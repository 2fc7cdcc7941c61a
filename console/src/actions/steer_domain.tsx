import { useState } from "preact/hooks";
import { toApiError } from "../api/error";
import type { Domain, MovePlan, Region } from "../api/regions";
import { Text } from "../components/text";
import { plural, toSentence } from "../logic/format";
import { sum } from "../logic/rates";
import { sleep } from "../state/polling";
import { ActionDialog, type Attempt, refusal } from "./dialog";
import { usePreview } from "./preview";

const REPEAT_MS = 1_000;

/** Repeats the request until it is decided or the dialog closes, as the command line does. */
async function steer({ api, reason, showProgress }: Attempt<unknown>, request: object) {
  for (let pending = false; ; pending = true) {
    // Each request with a reason adds a line to the audit log, so only the first has one.
    const { outcome, message } = await api
      .post("/v1/regions/steer", pending ? request : { ...request, reason })
      .catch((thrown: unknown) => {
        const error = toApiError(thrown);
        if (!pending || !error.transient || api.signal.aborted) {
          throw error;
        }
        return { outcome: "PENDING", message: error.message };
      });
    if (outcome === "DONE") {
      return;
    }
    if (outcome !== "PENDING") {
      throw refusal(message);
    }
    showProgress(`In progress. ${toSentence(message)} Closing this dialog does not undo it.`);
    await sleep(REPEAT_MS);
  }
}

function MoveEffects({ plan, target }: { plan: MovePlan; target: string }) {
  if (plan.refusal !== "") {
    return (
      <p>
        Nothing, because the move would be refused: <Text value={plan.refusal} />
      </p>
    );
  }
  if (plan.from_region === target) {
    return <p>Cancels the pending move, if there is one. The domain stays where it is.</p>;
  }
  const total = (field: "locks" | "waiters" | "sessions", noun: string) =>
    plural(sum(plan.namespaces.map((namespace) => Number(namespace[field]))), noun);
  return (
    <ul>
      <li>
        <strong>Ends {total("locks", "lock")}</strong>, {total("waiters", "wait")} and{" "}
        {total("sessions", "session")} in region <Text value={plan.from_region} />.
      </li>
      {plan.namespaces
        .filter(({ locks }) => Number(locks) > 0)
        .map(({ name, locks, drains }) => (
          <li key={name}>
            {drains
              ? `Revokes ${plural(locks, "lock")} in ${name} first, and waits for the holders.`
              : `Ends ${plural(locks, "lock")} in ${name} at once, and relies on fencing tokens.`}
          </li>
        ))}
      <li>
        Starts the domain empty in region <Text value={target} />, with higher tokens.
      </li>
    </ul>
  );
}

export function MoveDialog({ domain, regions }: { domain: Domain; regions: Region[] }) {
  const others = regions.map(({ name }) => name).filter((name) => name !== domain.region);
  const [region, setRegion] = useState(domain.successor || (others[0] ?? domain.region));
  const request = { domain: domain.name, region };
  const preview = usePreview(region, (api) => api.post("/v1/regions/plan-move", request));
  const run = async (attempt: Attempt<MovePlan>) => {
    // If the domain has moved since the preview, a cancellation would move it back.
    const plan = await attempt.api.post("/v1/regions/plan-move", request);
    if (plan.from_region !== attempt.previewed.from_region) {
      preview.reload();
      throw refusal("The domain has moved meanwhile, so nothing was done. Check the new preview.");
    }
    await steer(attempt, { ...request, verb: "MOVE" });
    return <Text value={`The domain ${domain.name} is in region ${region}.`} />;
  };
  return (
    <ActionDialog
      title={`Move the domain ${domain.name}`}
      confirmLabel="Move domain"
      danger
      preview={preview}
      describe={(plan) => <MoveEffects plan={plan} target={region} />}
      possible={(plan) => plan.refusal === ""}
      run={run}
    >
      <label class="field">
        <span>To region</span>
        <select value={region} onChange={(event) => setRegion(event.currentTarget.value)}>
          {others.map((name) => (
            <option key={name}>{name}</option>
          ))}
          <option value={domain.region}>{domain.region} (cancels a pending move)</option>
        </select>
      </label>
    </ActionDialog>
  );
}

export function FreezeDialog({ domain }: { domain: Domain }) {
  const verb = domain.frozen ? "Thaw" : "Freeze";
  const preview = usePreview("", async (api) => {
    const { domains } = await api.get("/v1/regions/describe");
    return domains.find(({ name }) => name === domain.name) ?? domain;
  });
  const describe = ({ region }: Domain) => (
    <ul>
      <li>
        {domain.frozen ? "Lets other regions take" : "Stops other regions from taking"} over this
        domain automatically if region <Text value={region} /> is lost.
      </li>
      {!domain.frozen && <li>The domain is then unavailable until an operator promotes it.</li>}
      <li>Ends no lock.</li>
    </ul>
  );
  const run = async (attempt: Attempt<Domain>) => {
    await steer(attempt, { domain: domain.name, verb: verb.toUpperCase() });
    return `The domain ${domain.name} is ${domain.frozen ? "no longer frozen" : "frozen"}.`;
  };
  return (
    <ActionDialog
      title={`${verb} the domain ${domain.name}`}
      confirmLabel={`${verb} domain`}
      preview={preview}
      describe={describe}
      possible={() => true}
      run={run}
    />
  );
}
