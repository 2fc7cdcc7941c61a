// What the dialogs for the limit of a pool and for the plan of a key have in common.
import type { Status } from "../api/admin";
import type { SetPoolResult } from "../api/quota";
import { PLANS_LEVEL } from "../logic/plans";
import { refusal } from "./dialog";

export function AmountField(props: {
  label: string;
  value: string;
  valid: boolean;
  placeholder?: string;
  change: (text: string) => void;
}) {
  return (
    <label class="field wide">
      <span>{props.label}</span>
      <input
        inputMode="decimal"
        autocomplete="off"
        value={props.value}
        placeholder={props.placeholder}
        aria-invalid={!props.valid}
        onInput={(event) => props.change(event.currentTarget.value)}
      />
    </label>
  );
}

/** What a request that needs PLANS_LEVEL meets. Only a single server raises its level itself. */
export type Level = "sufficient" | "rises" | "too low";

export function levelOf(status: Status): Level {
  if (status.feature_level >= PLANS_LEVEL) {
    return "sufficient";
  }
  return status.node === undefined ? "rises" : "too low";
}

export function LevelRises() {
  return (
    <li>
      <strong>Raises the feature level to {PLANS_LEVEL}.</strong> You can then no longer go back to
      release 0.2.0.
    </li>
  );
}

export function LevelTooLow({ feature }: { feature: string }) {
  return (
    <p>
      Nothing, because {feature} needs feature level {PLANS_LEVEL}. When all nodes are upgraded, run{" "}
      <code>holdfast feature-level {PLANS_LEVEL}</code>.
    </p>
  );
}

export function requireAccepted(result: SetPoolResult): void {
  if (!result.accepted) {
    throw refusal(`The change would exceed a limit of the service: ${result.limit}`);
  }
}
