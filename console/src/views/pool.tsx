// What the pages of leased and central pools have in common.
import { LimitDialog } from "../actions/change_limit";
import { ActionButton } from "../actions/host";
import type { PoolMode, PoolName } from "../api/quota";
import { Badge, Bar, Card, Detail, Empty, PageHeader, Tile } from "../components/layout";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import { formatExact, formatRate } from "../logic/format";
import { type Limit, toTokens } from "../logic/quota";
import { sum } from "../logic/rates";
import { mayAdminister } from "../logic/rights";
import { refusalWords } from "../logic/words";
import { useRoute } from "../state/router";
import { useService } from "../state/service";

export function usePoolName(mode: PoolMode): PoolName {
  const { namespace = "default", name = "" } = useRoute().params;
  return { namespace, pool: name, mode };
}

export function PoolHeader(props: { name: PoolName; limit?: Limit; shadow?: boolean }) {
  const { name, limit } = props;
  const { identity } = useService();
  const action = limit && mayAdminister(identity, name.pool) && (
    <ActionButton dialog={<LimitDialog name={name} limit={limit} />}>Change limit…</ActionButton>
  );
  return (
    <PageHeader
      title={name.pool || "Pool"}
      parent={{ view: "quota", label: "Quota" }}
      actions={action}
    >
      <Badge tone="info">{name.mode === "leased" ? "Leased pool" : "Central pool"}</Badge>
      {props.shadow && <Badge tone="warning">Shadow mode: refusals are only counted</Badge>}
      <span>
        Namespace <Text value={name.namespace} />
      </span>
    </PageHeader>
  );
}

export function NoSuchPool() {
  return (
    <div class="card">
      <Empty icon="quota" title="This pool does not exist">
        It may have been deleted, or it may have the other mode.
      </Empty>
    </div>
  );
}

export function LimitTile({ label, limit }: { label: string; limit: Limit }) {
  const burst = limit.burst === undefined ? "" : `, burst ${formatExact(toTokens(limit.burst))}`;
  return (
    <Tile label={label} hint={`Per ${limit.period}${burst}`}>
      {formatExact(toTokens(limit.tokens))}
    </Tile>
  );
}

export function RefusedTile({ refused, demand }: { refused: number; demand: number }) {
  const percent = demand > 0 ? Math.round((100 * refused) / demand) : 0;
  return (
    <Tile
      label="Refused"
      hint={`${percent}% of the demand`}
      tone={refused > 0 ? "warning" : undefined}
    >
      {formatRate(refused)}
    </Tile>
  );
}

interface Refusals {
  cause: string;
  amount: number;
}

export function RefusalsCard(props: {
  hint: string;
  whenEmpty: string;
  rows: Refusals[];
  format: (amount: number) => string;
}) {
  const rows = props.rows.filter((row) => row.amount > 0);
  const total = sum(rows.map((row) => row.amount));
  const columns: Column<Refusals>[] = [
    {
      title: "Cause",
      cell: ({ cause }) => (
        <>
          {refusalWords(cause).label}
          <Detail>{refusalWords(cause).explanation}</Detail>
        </>
      ),
    },
    {
      title: "Refused",
      width: 9,
      numeric: true,
      cell: ({ amount }) => (
        <>
          {props.format(amount)}
          <Bar tone="warning" fraction={amount / total} />
        </>
      ),
    },
  ];
  return (
    <Card title="Refusals by cause" hint={props.hint}>
      <Table
        label="Refusals by cause"
        columns={columns}
        rows={rows}
        keyOf={({ cause }) => cause}
        empty={<Empty icon="check" title={props.whenEmpty} />}
      />
    </Card>
  );
}
