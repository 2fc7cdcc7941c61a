import { useState } from "preact/hooks";
import type { CentralPool, CentralSpec, PoolName, RequestRates } from "../api/quota";
import { Chart, type Series } from "../components/chart";
import { Card, Empty, Tile } from "../components/layout";
import { Loaded } from "../components/loaded";
import { seriesColor } from "../components/plot";
import { type Column, Table } from "../components/table";
import { formatCount, formatMeasure, formatRate } from "../logic/format";
import { centralLimit, toTokens } from "../logic/quota";
import { usePoll } from "../state/polling";
import { useHistory } from "../state/service";
import { KeyButton, KeyListCard } from "./key_list";
import { KeyCard, type KeyChoice, PoolUsageCard } from "./key_usage";
import { LimitTile, NoSuchPool, PoolHeader, RefusalsCard, RefusedTile, usePoolName } from "./pool";

const SERIES: Series<RequestRates>[] = [
  {
    label: "Admitted",
    color: seriesColor(0),
    shape: "area",
    pick: (rates) => Math.max(0, rates.requests - rates.refused),
  },
  { label: "Refused", color: seriesColor(2), shape: "area", pick: (rates) => rates.refused },
];

type BusyKey = CentralPool["busiest_keys"][number];

const rateColumns: Column<BusyKey>[] = [
  {
    title: "Requests",
    width: 7,
    numeric: true,
    cell: ({ rates }) => formatRate(rates?.requests ?? 0),
  },
  {
    title: "Refused",
    width: 7,
    numeric: true,
    cell: ({ rates }) => formatRate(rates?.refused ?? 0),
  },
];

function BusiestKeysCard(props: { pool: CentralPool; choose: (choice: KeyChoice) => void }) {
  const { pool, choose } = props;
  const keyColumn: Column<BusyKey> = {
    title: "Key",
    cell: ({ key }) => <KeyButton value={key} choose={choose} />,
  };
  const empty = pool.spec?.per_key ? "No key was used lately" : "This pool has no keys";
  return (
    <Card title="Busiest keys">
      <Table
        label="Busiest keys"
        columns={[keyColumn, ...rateColumns]}
        rows={pool.busiest_keys}
        keyOf={({ key }) => key}
        empty={<Empty icon="quota" title={empty} />}
      />
    </Card>
  );
}

function Details({ name, pool, spec }: { name: PoolName; pool: CentralPool; spec: CentralSpec }) {
  const [choice, choose] = useState<KeyChoice>();
  const rates = pool.rates ?? { requests: 0, refused: 0 };
  const history = useHistory(pool, () => rates);
  const refusals = [
    { cause: "EMPTY", amount: Number(pool.decisions?.empty ?? 0) },
    { cause: "KEY_LIMIT", amount: Number(pool.decisions?.key_limit ?? 0) },
    { cause: "INVALID", amount: Number(pool.decisions?.invalid ?? 0) },
  ];
  return (
    <div class="stack">
      <dl class="tiles">
        <LimitTile
          label={spec.per_key ? "Limit for each key" : "Limit"}
          limit={centralLimit(spec)}
        />
        {spec.per_key ? (
          <Tile label="Active keys" hint={`Of at most ${formatCount(spec.max_keys)}`}>
            {formatCount(pool.keys)}
          </Tile>
        ) : (
          <Tile label="Tokens left" hint="In the pool's only bucket">
            {formatMeasure(toTokens(pool.bucket?.remaining))}
          </Tile>
        )}
        {Number(pool.plans) > 0 && (
          <Tile label="Plans" hint="Not among the active keys">
            {formatCount(pool.plans)}
          </Tile>
        )}
        <Tile label="Demand" hint="Recent requests">
          {formatRate(rates.requests)}
        </Tile>
        <RefusedTile refused={rates.refused} demand={rates.requests} />
      </dl>
      {spec.per_key && <KeyCard name={name} choice={choice} choose={choose} />}
      {!spec.per_key && spec.window !== "TOKEN_BUCKET" && <PoolUsageCard pool={pool} spec={spec} />}
      <Card title="Requests" hint="Per second, stacked">
        <Chart label="Requests" history={history} series={SERIES} format={formatMeasure} />
      </Card>
      <div class="columns">
        <RefusalsCard
          whenEmpty="No request was refused"
          hint="Since this node started"
          rows={refusals}
          format={formatCount}
        />
        <BusiestKeysCard pool={pool} choose={choose} />
      </div>
      {spec.per_key && <KeyListCard name={name} spec={spec} choose={choose} />}
    </div>
  );
}

export function CentralPoolPage() {
  const name = usePoolName("central");
  const polled = usePoll(name, (api) =>
    api.get("/v1/quota/central/describe", { namespace: name.namespace, pool: name.pool }),
  );
  const spec = polled.data?.spec;
  return (
    <>
      <PoolHeader name={name} limit={spec && centralLimit(spec)} shadow={spec?.shadow} />
      <Loaded from={polled}>
        {(pool) => (spec ? <Details name={name} pool={pool} spec={spec} /> : <NoSuchPool />)}
      </Loaded>
    </>
  );
}
