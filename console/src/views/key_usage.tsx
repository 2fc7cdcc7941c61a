// Finds one key of a central pool, and shows its usage and its plan. A key may be a secret, so it
// is kept in memory and sent in the bodies of requests, and never becomes part of a URL.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { PlanDialog, RemovePlanDialog } from "../actions/change_plan";
import { ActionButton } from "../actions/host";
import type { CentralPool, CentralSpec, KeyUsage, PoolName, WindowUsage } from "../api/quota";
import { Bar, Card, Detail } from "../components/layout";
import { Loaded } from "../components/loaded";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import { Remaining } from "../components/time";
import { formatUtc, NONE } from "../logic/format";
import { describePlan } from "../logic/plans";
import { formatTokens } from "../logic/quota";
import { mayAdminister } from "../logic/rights";
import { hashedKey } from "../logic/secret_key";
import { usePoll } from "../state/polling";
import { useService } from "../state/service";
import { NoSuchPool } from "./pool";

/** Each choice is a new object, so that choosing the same key again shows it again. */
export interface KeyChoice {
  key: string;
  /** Whether it comes from a list, which may be far away from the key's card. */
  listed?: boolean;
}

export function Used({ window: { used, limit } }: { window: WindowUsage }) {
  const tone = Number(used) >= Number(limit) ? "warning" : undefined;
  return (
    <>
      {formatTokens(used)}
      <Bar tone={tone} fraction={Number(used) / Number(limit)} />
    </>
  );
}

function UsageTable({ spec, usage }: { spec: CentralSpec; usage: KeyUsage }) {
  const isBucket = spec.window === "TOKEN_BUCKET";
  const amount = { width: 8, numeric: true };
  const resetAfter = <Remaining value={usage.reset_after} />;
  const bucket: Column<WindowUsage> = {
    title: "Full again",
    cell: ({ used, limit }) =>
      limit === "0" ? NONE : used === "0" ? "It is full" : <>In {resetAfter}</>,
  };
  const window: Column<WindowUsage> = {
    title: "Window",
    cell: (row) => (
      <>
        {row === usage.current ? "Current" : "Previous"}
        <Detail>From {formatUtc(row.start)}</Detail>
      </>
    ),
  };
  const reset: Column<WindowUsage> = {
    title: "Reset",
    cell: (row) => (
      <>
        {row === usage.current ? <>In {resetAfter}</> : "Ended"}
        <Detail>{formatUtc(row.end)}</Detail>
      </>
    ),
  };
  const amounts: Column<WindowUsage>[] = [
    { title: "Used", ...amount, cell: (row) => <Used window={row} /> },
    { title: "Limit", ...amount, cell: ({ limit }) => formatTokens(limit) },
    { title: "Remaining", ...amount, cell: ({ remaining }) => formatTokens(remaining) },
  ];
  return (
    <Table
      label="Usage"
      columns={[...(isBucket ? [bucket] : [window, reset]), ...amounts]}
      rows={usage.previous ? [usage.current, usage.previous] : [usage.current]}
      keyOf={(_, position) => String(position)}
    />
  );
}

function Usage({ spec, usage }: { spec: CentralSpec; usage: KeyUsage }) {
  const isBucket = spec.window === "TOKEN_BUCKET";
  return (
    <>
      <UsageTable spec={spec} usage={usage} />
      {isBucket && (
        <p class="card-body hint">
          A token bucket has no windows. Its usage is what has not been refilled yet.
        </p>
      )}
      {!isBucket && usage.previous === undefined && (
        <p class="card-body hint">The pool has no counts of the previous window.</p>
      )}
    </>
  );
}

/** The usage of a pool that has one bucket. */
export function PoolUsageCard({ pool, spec }: { pool: CentralPool; spec: CentralSpec }) {
  return <Card title="Usage">{pool.usage && <Usage spec={spec} usage={pool.usage} />}</Card>;
}

function summaryOf(spec: CentralSpec, usage: KeyUsage, onDemand: boolean): string {
  if (usage.plan) {
    return `Plan: ${describePlan(spec, usage.plan)}`;
  }
  // Every key exists, so a mistyped one looks like one that is idle.
  if (usage.current.used === "0" && (usage.previous?.used ?? "0") === "0") {
    return "No plan and no usage. If you expected some, check the spelling and whether it is hashed.";
  }
  return onDemand ? "No plan, because the pool was created on demand" : "No plan";
}

function FoundKey({ name, keyText }: { name: PoolName; keyText: string }) {
  const request = { namespace: name.namespace, pool: name.pool, key: keyText };
  const polled = usePoll(request, (api) => api.read("/v1/quota/central/describe", request));
  const mayChange = mayAdminister(useService().identity, name.pool);
  const show = ({ spec, usage, on_demand }: CentralPool) => {
    if (spec === undefined || usage === undefined) {
      return <NoSuchPool />;
    }
    const { plan } = usage;
    return (
      <>
        <div class="key-header">
          <div>
            <h3>
              <Text value={keyText} />
            </h3>
            <Detail>{summaryOf(spec, usage, on_demand)}</Detail>
          </div>
          {mayChange && !on_demand && (
            <span class="buttons">
              <ActionButton
                dialog={<PlanDialog name={name} keyText={keyText} spec={spec} plan={plan} />}
              >
                {plan ? "Change plan…" : "Set plan…"}
              </ActionButton>
              {plan && (
                <ActionButton danger dialog={<RemovePlanDialog name={name} keyText={keyText} />}>
                  Remove plan…
                </ActionButton>
              )}
            </span>
          )}
        </div>
        <Usage spec={spec} usage={usage} />
      </>
    );
  };
  return <Loaded from={polled}>{show}</Loaded>;
}

function KeyForm({ choose }: { choose: (choice: KeyChoice | undefined) => void }) {
  const [text, setText] = useState("");
  const [hashed, setHashed] = useState(false);
  const find = (event: Event) => {
    event.preventDefault();
    choose(text === "" ? undefined : { key: hashed ? hashedKey(text) : text });
    // The result names the key, and a secret must not stay on the screen.
    setText("");
  };
  return (
    <form class="filters card-body" role="search" onSubmit={find}>
      <label class="field wide">
        <span>Key</span>
        <input
          type="search"
          value={text}
          placeholder="The whole key"
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </label>
      <button class="button">Find</button>
      <label class="choice">
        <input type="checkbox" checked={hashed} onChange={() => setHashed(!hashed)} />
        It is a secret that proxies hash
      </label>
    </form>
  );
}

export function KeyCard(props: {
  name: PoolName;
  choice: KeyChoice | undefined;
  choose: (choice: KeyChoice | undefined) => void;
}) {
  const { name, choice, choose } = props;
  const result = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (choice?.listed) {
      result.current?.focus({ preventScroll: true });
      result.current?.scrollIntoView({ block: "center" });
    }
  }, [choice]);
  return (
    <Card title="Usage of a key">
      <KeyForm choose={choose} />
      <div ref={result} tabIndex={-1}>
        {choice && <FoundKey key={choice.key} name={name} keyText={choice.key} />}
      </div>
    </Card>
  );
}
