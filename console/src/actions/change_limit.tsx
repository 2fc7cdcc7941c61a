import { useState } from "preact/hooks";
import type { Api } from "../api/client";
import type { PoolName } from "../api/quota";
import { Text } from "../components/text";
import { formatRate, plural } from "../logic/format";
import * as quota from "../logic/quota";
import { ActionDialog, type Attempt, refusal } from "./dialog";
import { AmountField, requireAccepted } from "./limit_parts";
import { usePreview } from "./preview";

/** A pool of either mode, as far as a change of its limit needs it. */
interface Editable {
  limit: quota.Limit;
  effects: string[];
  /** A leased pool cannot have a limit of 0. */
  allowsZero: boolean;
  path: "/v1/quota/set" | "/v1/quota/central/set";
  /** Returns the pool's whole spec with another limit. */
  specWith: (limit: quota.Limit) => object;
}

async function loadEditable(api: Api, { namespace, pool, mode }: PoolName): Promise<Editable> {
  if (mode === "leased") {
    const found = await api.get("/v1/quota/describe", { namespace, pool });
    const demand = quota.totalUse(quota.usageByAgent(found)).demand;
    if (found.spec) {
      return {
        limit: quota.leasedLimit(found.spec.limit),
        effects: [
          `Resizes ${plural(found.leases.length, "lease")}. The demand is ${formatRate(demand)}.`,
          "A lower limit is in force once every agent has confirmed it, or has lost its lease.",
        ],
        allowsZero: false,
        path: "/v1/quota/set",
        specWith: ({ tokens, burst }) => ({ ...found.spec, limit: { rate: tokens, burst } }),
      };
    }
  } else {
    const { spec, keys, plans } = await api.get("/v1/quota/central/describe", { namespace, pool });
    if (spec) {
      const scope = spec.per_key ? ` to each key, including ${plural(keys, "active key")}` : "";
      const exception = `Leaves ${plural(plans, "plan")} unchanged. A plan's own limit takes precedence.`;
      return {
        limit: quota.centralLimit(spec),
        effects: [
          `Applies at once${scope}. Tokens that are spent stay spent.`,
          ...(plans === "0" ? [] : [exception]),
        ],
        allowsZero: true,
        path: "/v1/quota/central/set",
        specWith: ({ tokens, burst = spec.burst }) => ({ ...spec, tokens, burst }),
      };
    }
  }
  throw refusal("The pool no longer exists.");
}

function Effects({ pool, wanted }: { pool: Editable; wanted: quota.Limit | null }) {
  if (wanted === null) {
    const zero = pool.allowsZero && " The limit may also be 0.";
    return <p>Enter positive numbers with at most three decimal places.{zero}</p>;
  }
  const [from, to] = [quota.describeLimit(pool.limit), quota.describeLimit(wanted)];
  if (from === to) {
    return <p>Nothing yet, because the limit is {from} already.</p>;
  }
  return (
    <ul>
      <li>
        Changes the limit from {from} to <strong>{to}</strong>.
      </li>
      {pool.effects.map((effect) => (
        <li key={effect}>{effect}</li>
      ))}
    </ul>
  );
}

export function LimitDialog({ name, limit }: { name: PoolName; limit: quota.Limit }) {
  const [tokens, setTokens] = useState(quota.spellTokens(limit.tokens));
  const [burst, setBurst] = useState(quota.spellTokens(limit.burst ?? "0"));
  const wanted = quota.parseLimit(limit, { tokens, burst }, name.mode);
  const isValid = (text: string) => wanted !== null || quota.parseTokens(text) !== null;
  const preview = usePreview("", (api) => loadEditable(api, name));
  const differs = (a: quota.Limit, b: quota.Limit) =>
    quota.describeLimit(a) !== quota.describeLimit(b);
  const run = async ({ api, previewed, reason }: Attempt<Editable>) => {
    // The request replaces the whole spec, so an old copy would undo another user's change.
    const current = await loadEditable(api, name);
    if (wanted === null || differs(current.limit, previewed.limit)) {
      preview.reload();
      throw refusal("Somebody has changed the limit meanwhile. Check the new preview.");
    }
    const request = { namespace: name.namespace, pool: name.pool, reason };
    requireAccepted(await api.post(current.path, { ...request, spec: current.specWith(wanted) }));
    return `The limit is now ${quota.describeLimit(wanted)}.`;
  };
  return (
    <ActionDialog
      title={
        <>
          Change the limit of <Text value={name.pool} />
        </>
      }
      confirmLabel="Change limit"
      preview={preview}
      describe={(pool) => <Effects pool={pool} wanted={wanted} />}
      possible={(pool) => wanted?.period === pool.limit.period && differs(wanted, pool.limit)}
      run={run}
    >
      <div class="filters">
        <AmountField
          label={`Tokens per ${limit.period}`}
          value={tokens}
          valid={isValid(tokens)}
          change={setTokens}
        />
        {limit.burst !== undefined && (
          <AmountField label="Burst" value={burst} valid={isValid(burst)} change={setBurst} />
        )}
      </div>
    </ActionDialog>
  );
}
