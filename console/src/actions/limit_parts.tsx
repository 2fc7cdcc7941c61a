// What the dialogs for the limit of a pool and for the plan of a key have in common.
import type { SetPoolResult } from "../api/quota";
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

export function requireAccepted(result: SetPoolResult): void {
  if (!result.accepted) {
    throw refusal(`The change would exceed a limit of the service: ${result.limit}`);
  }
}
