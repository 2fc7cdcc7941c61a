import type { Namespace, Policy } from "../api/admin";
import { Filters, TextFilter } from "../components/filters";
import { Badge, Card, Detail, Fact, Note, PageHeader, WordBadge } from "../components/layout";
import { Link } from "../components/link";
import { NoMatch } from "../components/list_card";
import { Loaded } from "../components/loaded";
import { ScopeNote } from "../components/scope_note";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import { formatBytes, formatCount, formatDuration, toSeconds } from "../logic/format";
import { FAST_MS, SLOW_MS } from "../logic/poller";
import { guaranteeWords } from "../logic/words";
import { useNamespaces } from "../state/lists";
import { usePoll } from "../state/polling";
import { hrefOf, hrefWith, useRoute } from "../state/router";
import { useService } from "../state/service";

function Protection({ policy }: { policy: Policy }) {
  return (
    <>
      <WordBadge words={guaranteeWords(policy.protection)} />
      {policy.strict && <Badge tone="info">Strict</Badge>}
    </>
  );
}

function PolicyCard({ namespace: { name, policy } }: { namespace: Namespace }) {
  const facts = {
    "Default TTL": formatDuration(policy.ttl_default),
    "Allowed TTLs": `${formatDuration(policy.ttl_min)} to ${formatDuration(policy.ttl_max)}`,
    "Longest hold": toSeconds(policy.hold_max) > 0 ? formatDuration(policy.hold_max) : "No limit",
    "Longest wait": formatDuration(policy.wait_max),
    "Lock-delay": formatDuration(policy.lock_delay),
    "Grace of a disconnected waiter": formatDuration(policy.detach_grace),
    "Longest Redis expiry": formatDuration(policy.redis_ttl_max),
    "Redis locks without an expiry": policy.redis_endless_locks
      ? "Never end"
      : "End after 24 hours",
    "Shared holders of each lock": formatCount(policy.holders_per_resource),
    "Waiters for each lock": formatCount(policy.waiters_per_resource),
    "Waiters of each tenant": formatCount(policy.waiters_per_tenant),
    "Locks of each tenant": formatCount(policy.holds_per_tenant),
    "Sessions of each tenant": formatCount(policy.sessions_per_tenant),
    "Remembered runs of each tenant": formatCount(policy.runs_per_tenant),
    "Share of pools, keys and plans": `${formatCount(policy.quota_share_percent ?? 100)}%`,
    "Request IDs are kept for": formatDuration(policy.request_memory),
    "Request IDs of each tenant": formatBytes(Number(policy.request_bytes_per_tenant)),
  };
  const locks = <Link href={hrefOf("locks", { namespace: name })}>Its locks</Link>;
  return (
    <Card title={`Policy of ${name}`} actions={locks}>
      <dl class="facts even">
        <Fact label="Protection">
          <Protection policy={policy} />
          <Detail>{guaranteeWords(policy.protection).explanation}</Detail>
        </Fact>
        {Object.entries(facts).map(([label, value]) => (
          <Fact key={label} label={label}>
            {value}
          </Fact>
        ))}
      </dl>
    </Card>
  );
}

function columnsOf(selected: Namespace | undefined): Column<Namespace>[] {
  return [
    {
      title: "Namespace",
      cell: ({ name }) => (
        <Link class="name" href={hrefWith({ name })} aria-current={name === selected?.name}>
          {name}
        </Link>
      ),
    },
    { title: "Protection", width: 10, cell: ({ policy }) => <Protection policy={policy} /> },
    {
      title: "Default TTL",
      width: 7,
      numeric: true,
      cell: ({ policy }) => formatDuration(policy.ttl_default),
    },
  ];
}

function Blocks() {
  const blocks = usePoll([], (api) => api.get("/v1/namespaces/blocks"), SLOW_MS).data?.blocks;
  return (
    <>
      {blocks
        ?.filter((block) => toSeconds(block.locks) > 0)
        .map(({ namespace, locks }) => (
          <Note key={namespace} tone="warning">
            After a restore, <strong>{namespace}</strong> grants nothing for another{" "}
            {formatDuration(locks)}.
          </Note>
        ))}
    </>
  );
}

function Aliases() {
  const aliases = Object.entries(useService().regions.data?.aliases ?? {}).sort();
  return aliases.length === 0 ? null : (
    <Card title="Aliases" hint="In this region">
      <dl class="facts">
        {aliases.map(([alias, target]) => (
          <Fact key={alias} label={alias}>
            {target}
          </Fact>
        ))}
      </dl>
    </Card>
  );
}

function Details({ all }: { all: Namespace[] }) {
  const { name, search = "" } = useRoute().params;
  const rows = all.filter((namespace) => namespace.name.includes(search.trim().toLowerCase()));
  const selected = name ? all.find((namespace) => namespace.name === name) : rows[0];
  return (
    <div class="columns top">
      <div class="stack">
        <div class="card">
          <Table
            label="Namespaces"
            columns={columnsOf(selected)}
            rows={rows}
            keyOf={(namespace) => namespace.name}
            empty={<NoMatch noun="namespace" />}
          />
        </div>
        <Aliases />
      </div>
      <div class="sticky">
        {selected && <PolicyCard namespace={selected} />}
        {!selected && name && (
          <Note tone="warning">
            This list has no namespace <Text value={name} />.
          </Note>
        )}
      </div>
    </div>
  );
}

export function Namespaces() {
  return (
    <>
      <PageHeader title="Namespaces">
        Each namespace has its own locks, limits and policy.
      </PageHeader>
      <Filters>
        <TextFilter parameter="search" label="Name contains" example="payments" />
      </Filters>
      <ScopeNote />
      <Blocks />
      <Loaded from={useNamespaces(FAST_MS)}>{(all) => <Details all={all} />}</Loaded>
    </>
  );
}
