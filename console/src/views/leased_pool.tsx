import type { LeasedPool, LeasedSpec } from "../api/quota";
import { Chart, type Series } from "../components/chart";
import { Bar, Card, Detail, Empty, Note, Tile } from "../components/layout";
import { Loaded } from "../components/loaded";
import { seriesColor } from "../components/plot";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import { formatMeasure, formatRate, plural } from "../logic/format";
import * as quota from "../logic/quota";
import { usePoll } from "../state/polling";
import { useHistory } from "../state/service";
import { LimitTile, NoSuchPool, PoolHeader, RefusalsCard, RefusedTile, usePoolName } from "./pool";

const AGENTS_SHOWN = 20;

interface Reading {
  regions: quota.RegionUse[];
  limit: number;
}

function seriesOf(regions: quota.RegionUse[]): Series<Reading>[] {
  return [
    ...regions.map(({ region }, position): Series<Reading> => ({
      label: region,
      color: seriesColor(position),
      shape: "area",
      pick: (reading) => reading.regions.find((use) => use.region === region)?.share ?? 0,
    })),
    {
      label: "Total demand",
      color: "--text",
      shape: "line",
      pick: (reading) => quota.totalUse(reading.regions).demand,
    },
    { label: "Limit", color: "--muted", shape: "dashed", pick: (reading) => reading.limit },
  ];
}

function rateColumn<Row extends quota.Use>(title: string, field: keyof quota.Use): Column<Row> {
  return { title, width: 6, numeric: true, cell: (use) => formatRate(use[field]) };
}

function regionColumns(regions: quota.RegionUse[]): Column<quota.RegionUse>[] {
  const most = Math.max(...regions.flatMap((use) => [use.share, use.demand]));
  return [
    {
      title: "Region",
      width: 12,
      cell: (use) => (
        <>
          <Text value={use.region} />
          <Detail>{plural(use.agents, "agent")}</Detail>
        </>
      ),
    },
    {
      title: "Share (upper bar) and demand",
      cell: (use, position) => (
        <span class="bar-pair">
          <Bar fraction={use.share / most} color={`var(${seriesColor(position)})`} />
          <Bar fraction={use.demand / most} color="var(--muted)" />
        </span>
      ),
    },
    rateColumn("Share", "share"),
    rateColumn("Demand", "demand"),
    rateColumn("Refused", "refused"),
  ];
}

const agentColumns: Column<quota.AgentUse>[] = [
  {
    title: "Agent",
    cell: (use) => (
      <>
        <Text value={use.agent} />
        <Detail>
          <Text value={use.region} />
        </Detail>
      </>
    ),
  },
  rateColumn("Share", "share"),
  rateColumn("Demand", "demand"),
  rateColumn("Refused", "refused"),
];

function BusiestAgents({ pool }: { pool: LeasedPool }) {
  const agents = quota.usageByAgent(pool).sort((a, b) => b.demand - a.demand);
  return (
    <Card title="Busiest agents" hint="A leased pool has no keys">
      <Table
        label="Busiest agents"
        columns={agentColumns}
        rows={agents.slice(0, AGENTS_SHOWN)}
        keyOf={(use) => use.agent}
        empty={
          <Empty icon="agent" title="No agent uses this pool">
            An agent leases a share when it gets its first request for the pool.
          </Empty>
        }
      />
    </Card>
  );
}

function Details({ pool, spec }: { pool: LeasedPool; spec: LeasedSpec }) {
  const regions = quota.usageByRegion(pool);
  const total = quota.totalUse(regions);
  const history = useHistory(pool, () => ({ regions, limit: quota.toTokens(spec.limit.rate) }));
  const inForce = quota.describeLimit(quota.leasedLimit(pool.in_force ?? spec.limit));
  return (
    <div class="stack">
      <dl class="tiles">
        <LimitTile label="Limit" limit={quota.leasedLimit(spec.limit)} />
        <Tile label="Leased" hint={`To ${plural(pool.leases.length, "agent")}`}>
          {formatRate(total.share)}
        </Tile>
        <Tile label="Demand" hint="As the agents last reported it">
          {formatRate(total.demand)}
        </Tile>
        <RefusedTile {...total} />
      </dl>
      {inForce !== quota.describeLimit(quota.leasedLimit(spec.limit)) && (
        <Note tone="info">
          A limit of {inForce} is in force until all agents have confirmed the new one.
        </Note>
      )}
      <Card
        title="Shares against demand"
        hint="Tokens per second. The regions' shares are stacked."
      >
        <Chart
          label="Shares against demand"
          history={history}
          series={seriesOf(regions)}
          format={formatMeasure}
        />
        <Table
          label="Regions"
          columns={regionColumns(regions)}
          rows={regions}
          keyOf={(use) => use.region}
        />
      </Card>
      <div class="columns">
        <RefusalsCard
          whenEmpty="No request is being refused now"
          hint="By each agent's last refusal"
          rows={quota.refusalsByCause(pool)}
          format={formatRate}
        />
        <BusiestAgents pool={pool} />
      </div>
    </div>
  );
}

export function LeasedPoolPage() {
  const name = usePoolName("leased");
  const polled = usePoll(name, (api) =>
    api.get("/v1/quota/describe", { namespace: name.namespace, pool: name.pool }),
  );
  const spec = polled.data?.spec;
  return (
    <>
      <PoolHeader name={name} limit={spec && quota.leasedLimit(spec.limit)} shadow={spec?.shadow} />
      <Loaded from={polled}>
        {(pool) => (spec ? <Details pool={pool} spec={spec} /> : <NoSuchPool />)}
      </Loaded>
    </>
  );
}
