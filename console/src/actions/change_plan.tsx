import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Api } from "../api/client";
import type { CentralSpec, KeyPlan, KeyUsage, PoolName } from "../api/quota";
import { Text } from "../components/text";
import * as plans from "../logic/plans";
import * as quota from "../logic/quota";
import { ActionDialog, type Attempt, refusal } from "./dialog";
import { AmountField, requireAccepted } from "./limit_parts";
import { usePreview } from "./preview";

interface Target {
  name: PoolName;
  keyText: string;
}

interface KeyState {
  spec: CentralSpec;
  usage: KeyUsage;
  /** Whether the current period would keep its dates under another first day. */
  keepsDates: boolean;
}

/** The new plan. It is undefined for a removal, and null while the form is not valid. */
type Wanted = KeyPlan | undefined | null;

async function loadKey(api: Api, { name, keyText }: Target): Promise<KeyState> {
  const request = { namespace: name.namespace, pool: name.pool, key: keyText };
  const { spec, usage, has_closed_periods } = await api.read("/v1/quota/central/describe", request);
  if (spec === undefined || usage === undefined) {
    throw refusal("The pool no longer exists.");
  }
  const keepsDates = has_closed_periods && usage.current.used !== "0";
  return { spec, usage, keepsDates };
}

function Change({ state, plan }: { state: KeyState; plan?: KeyPlan }) {
  const { spec, usage, keepsDates } = state;
  const describe = (each: KeyPlan | undefined) =>
    each
      ? plans.describePlan(spec, each)
      : `the pool's ${quota.describeLimit(quota.centralLimit(spec))}`;
  const { tokens, burst: capacity = tokens } = plans.limitOfKey(spec, plan);
  const left = BigInt(capacity) - BigInt(usage.current.used);
  const day = plan?.start_day ?? 0;
  return (
    <ul>
      <li>
        Changes the key's limit from {describe(usage.plan)} to <strong>{describe(plan)}</strong>.
      </li>
      <li>
        Keeps its usage of {quota.formatTokens(usage.current.used)}, which leaves{" "}
        {left > 0n ? quota.formatTokens(String(left)) : <strong>nothing</strong>}.
      </li>
      {day !== (usage.plan?.start_day ?? 0) && (
        <li>
          Begins its months on {day ? `day ${day}` : "the pool's first day"}
          {day > 28 && ", or on the last day of a shorter month"}.
          {keepsDates && " The current period keeps its dates, and the next is prorated."}
        </li>
      )}
    </ul>
  );
}

function Effects({ state, wanted, ...target }: Target & { state: KeyState; wanted: Wanted }) {
  if (wanted === null) {
    const rule = {
      TOKEN_BUCKET: " The burst must be above 0, unless the rate is 0.",
      CALENDAR_MONTH: " The first day is from 1 to 31. With one, the limit may be empty.",
    }[state.spec.window as string];
    return <p>Enter 0 or more tokens, with at most three decimal places.{rule}</p>;
  }
  if (plans.isSamePlan(wanted, state.usage.plan)) {
    return <p>Nothing, because the key has {wanted ? "this plan already" : "no plan"}.</p>;
  }
  const command = plans.planCommand(target.name, target.keyText, state.spec, {
    from: state.usage.plan,
    to: wanted,
  });
  return (
    <>
      <Change state={state} plan={wanted} />
      {command !== null && (
        <>
          <h3>The same as a command</h3>
          <code class="command">
            <Text value={command} />
          </code>
        </>
      )}
    </>
  );
}

function PlanAction(
  props: Target & { verb: string; wanted: Wanted; children?: ComponentChildren },
) {
  const { name, keyText, verb, wanted } = props;
  const preview = usePreview("", (api) => loadKey(api, props));
  const run = async ({ api, previewed, reason }: Attempt<KeyState>) => {
    // The request replaces the whole plan, so an old copy would undo another user's change.
    const { spec, usage } = await loadKey(api, props);
    if (!plans.isSamePlan(usage.plan, previewed.usage.plan)) {
      preview.reload();
      throw refusal("Somebody has changed the plan meanwhile. Check the new preview.");
    }
    const changes = [{ key: keyText, plan: wanted }];
    const request = { namespace: name.namespace, pool: name.pool, changes, reason };
    requireAccepted(await api.post("/v1/quota/central/set-plans", request));
    return wanted ? `The plan is now ${plans.describePlan(spec, wanted)}.` : "The plan is removed.";
  };
  return (
    <ActionDialog
      title={
        <>
          {verb} the plan of <Text value={keyText} />
        </>
      }
      confirmLabel={`${verb} plan`}
      danger={wanted === undefined}
      preview={preview}
      describe={(state) => <Effects name={name} keyText={keyText} state={state} wanted={wanted} />}
      possible={({ usage }) => wanted !== null && !plans.isSamePlan(wanted, usage.plan)}
      run={run}
    >
      {props.children}
    </ActionDialog>
  );
}

function PeriodField(props: { value: string; change: (seconds: string) => void }) {
  const [periods] = useState(new Set([...quota.USUAL_PERIODS, props.value]));
  return (
    <label class="field">
      <span>Per</span>
      <select value={props.value} onChange={(event) => props.change(event.currentTarget.value)}>
        {[...periods].map((seconds) => (
          <option key={seconds} value={seconds}>
            {quota.describePeriod(seconds)}
          </option>
        ))}
      </select>
    </label>
  );
}

export function PlanDialog({
  spec,
  plan,
  ...target
}: Target & { spec: CentralSpec; plan?: KeyPlan }) {
  const [form, setForm] = useState(plans.formOf(spec, plan));
  const wanted = plans.parsePlan(spec, form);
  const bind = (field: keyof plans.PlanForm) => ({
    value: form[field],
    change: (text: string) => setForm({ ...form, [field]: text }),
  });
  const isBucket = spec.window === "TOKEN_BUCKET";
  const isMonthly = spec.window === "CALENDAR_MONTH";
  return (
    <PlanAction {...target} verb={plan ? "Change" : "Set"} wanted={wanted}>
      <div class="filters">
        <AmountField
          {...bind("tokens")}
          label={isBucket ? "Tokens" : `Tokens per ${quota.periodOf(spec)}`}
          placeholder={isMonthly ? "The pool's limit" : undefined}
          valid={wanted !== null || quota.parseAmount(form.tokens) !== null}
        />
        {isBucket && <PeriodField {...bind("periodSeconds")} />}
        {isBucket && (
          <AmountField
            {...bind("burst")}
            label="Burst"
            valid={wanted !== null || quota.parseTokens(form.burst) !== null}
          />
        )}
        {isMonthly && (
          <AmountField
            {...bind("startDay")}
            label="First day of the month"
            placeholder="The pool's first day"
            valid={plans.parseStartDay(form.startDay) !== null}
          />
        )}
      </div>
    </PlanAction>
  );
}

export function RemovePlanDialog(target: Target) {
  return <PlanAction {...target} verb="Remove" wanted={undefined} />;
}
