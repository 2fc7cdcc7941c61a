import * as lists from "../api/lists";
import { Filters, NamespaceChoice, TextFilter } from "../components/filters";
import { Badge, Detail, Empty, PageHeader } from "../components/layout";
import { Link } from "../components/link";
import { ListCard, NoMatch } from "../components/list_card";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import { formatRate } from "../logic/format";
import { fillPage } from "../logic/paging";
import { centralLimit, describeLimit, leasedLimit, totalUse, usageByAgent } from "../logic/quota";
import { readablePrefixes } from "../logic/rights";
import { useNamespaces } from "../state/lists";
import { usePoll } from "../state/polling";
import { hrefOf, useRoute } from "../state/router";
import { useService } from "../state/service";

function loadOf(pool: lists.ListedPool): { demand: number; refused: number } {
  return pool.mode === "leased"
    ? totalUse(usageByAgent(pool))
    : { demand: pool.rates?.requests ?? 0, refused: pool.rates?.refused ?? 0 };
}

function limitOf(pool: lists.ListedPool): string {
  if (pool.spec === undefined) {
    return "It is being deleted";
  }
  return describeLimit(
    pool.mode === "leased" ? leasedLimit(pool.spec.limit) : centralLimit(pool.spec),
  );
}

function Refused({ rate }: { rate: number }) {
  return rate > 0 ? (
    <Badge tone="warning">{formatRate(rate)}</Badge>
  ) : (
    <span class="muted">0/s</span>
  );
}

const columns: Column<lists.ListedPool>[] = [
  {
    title: "Pool",
    cell: ({ namespace, pool, mode }) => (
      <>
        <Link class="name" href={hrefOf(`${mode}-pool`, { namespace, name: pool })}>
          <Text value={pool} />
        </Link>
        <Detail>{namespace}</Detail>
      </>
    ),
  },
  {
    title: "Mode",
    width: 11,
    cell: (pool) => (
      <>
        {pool.mode === "leased" ? "Leased" : `Central${pool.spec?.per_key ? ", per key" : ""}`}
        {pool.spec?.shadow && <Detail>Shadow, not enforced</Detail>}
      </>
    ),
  },
  { title: "Limit", cell: limitOf },
  { title: "Demand", width: 7, numeric: true, cell: (pool) => formatRate(loadOf(pool).demand) },
  {
    title: "Refused",
    width: 7,
    numeric: true,
    cell: (pool) => <Refused rate={loadOf(pool).refused} />,
  },
];

export function Quota() {
  const { namespace, prefix = "", page } = useRoute().params;
  const prefixes = readablePrefixes(useService().identity, prefix);
  const all = useNamespaces();
  // The namespaces of a domain have a dot, and cannot contain pools.
  const local = all.data?.filter(({ name }) => !name.includes("."));
  const names = namespace ? [namespace] : local?.map(({ name }) => name);
  const pools = usePoll(names ? [names, prefixes, page] : null, (api) =>
    fillPage(lists.pools(api, names ?? [], prefixes), page),
  );
  const empty =
    namespace || prefix ? (
      <NoMatch noun="pool" />
    ) : (
      <Empty icon="quota" title="There are no pools">
        Create one with <code>holdfast quota create api --mode central --rate 100/s</code>.
      </Empty>
    );
  return (
    <>
      <PageHeader title="Quota">Rate limits, their demand, and what they refuse.</PageHeader>
      <Filters>
        <TextFilter parameter="prefix" label="Name begins with" example="api" />
        <NamespaceChoice namespaces={local} />
      </Filters>
      <ListCard from={names ? pools : { ...pools, error: all.error }} noun="pool">
        {(rows) => (
          <Table
            label="Pools"
            columns={columns}
            rows={rows}
            keyOf={(pool) => `${pool.namespace} ${pool.pool}`}
            empty={empty}
          />
        )}
      </ListCard>
    </>
  );
}
