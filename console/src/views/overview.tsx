import type { ComponentChildren } from "preact";
import type { HotResource, Status, Throttled } from "../api/admin";
import * as lists from "../api/lists";
import { Alarms } from "../components/alarms";
import { Chart, type Series } from "../components/chart";
import { Bar, Card, Detail, Empty, Note, PageHeader, Tile, WordBadge } from "../components/layout";
import { Link } from "../components/link";
import { Loaded } from "../components/loaded";
import { LockCell, WaitTable } from "../components/lock_tables";
import { seriesColor } from "../components/plot";
import { ScopeNote } from "../components/scope_note";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import * as format from "../logic/format";
import { findDoubt } from "../logic/health";
import { fillPage } from "../logic/paging";
import { SLOW_MS } from "../logic/poller";
import type { Rates } from "../logic/rates";
import { readableName } from "../logic/text";
import { throttleWords } from "../logic/words";
import { usePoll } from "../state/polling";
import { hrefOf } from "../state/router";
import { useService } from "../state/service";
import { ClusterCards, LeaderTile, ServerCard, useLeaderHistory } from "./cluster";

const TOP_ROWS = 5;

function line(label: string, field: keyof Rates, color: number): Series<Rates> {
  return { label, color: seriesColor(color), shape: "line", pick: (rates) => rates[field] };
}

const RATE_SERIES = [
  line("Commands", "commands", 1),
  line("Grants", "grants", 0),
  line("Waits", "waits", 2),
  line("Expiries", "expiries", 3),
];
const LATENCY_SERIES = [line("Median", "p50", 0), line("99th percentile", "p99", 4)];

function Health() {
  const { alarms, regions, status } = useService();
  const doubt = findDoubt(status, regions);
  return (
    <>
      <Alarms alarms={alarms} />
      {doubt && (
        <Note tone={doubt.tone}>
          <Text value={doubt.text} />
        </Note>
      )}
      {alarms.length === 0 && !doubt && (
        <Note tone="good">
          <strong>Healthy.</strong> There are no alarms.
        </Note>
      )}
    </>
  );
}

function Tiles({ status, children }: { status: Status; children: ComponentChildren }) {
  const { activity, rates } = useService();
  const now = rates.at(-1)?.value;
  const throttled = activity.data?.throttled ?? [];
  const [worst] = throttled;
  const tenants = new Set(throttled.map((row) => `${row.namespace} ${row.principal}`)).size;
  return (
    <dl class="tiles">
      {children}
      <Tile label="Locks held" hint={now && `${format.formatRate(now.grants)} granted`}>
        <Link href={hrefOf("locks")}>{format.formatCount(status.holds)}</Link>
      </Tile>
      <Tile label="Waiting" hint={now && `${format.formatRate(now.waits)} queued`}>
        <Link href={hrefOf("waits")}>{format.formatCount(status.waiters)}</Link>
      </Tile>
      <Tile label="Sessions" hint="Open now">
        <Link href={hrefOf("sessions")}>{format.formatCount(status.sessions)}</Link>
      </Tile>
      <Tile
        label="Throttled tenants"
        hint={
          worst ? (
            <>
              <Text value={worst.principal} /> in {worst.namespace}
            </>
          ) : (
            "No refusals"
          )
        }
        tone={tenants > 0 ? "warning" : undefined}
      >
        {tenants}
      </Tile>
    </dl>
  );
}

function LongestWaits() {
  const waits = usePoll([], (api) => fillPage(lists.waits(api, {}), "", TOP_ROWS));
  const empty = (
    <Empty icon="wait" title="Nobody is waiting">
      Requests that queue for a lock appear here.
    </Empty>
  );
  return (
    <Card title="Longest waits" actions={<Link href={hrefOf("waits")}>All waits</Link>}>
      <Loaded from={waits}>{({ rows }) => <WaitTable brief waits={rows} empty={empty} />}</Loaded>
    </Card>
  );
}

function busyColumns(seconds: number, most: number): Column<HotResource>[] {
  const rate = (count: string) => format.formatRate(Number(count) / seconds);
  return [
    {
      title: "Lock",
      cell: (row) => <LockCell lock={{ ...row, name: readableName(row.resource) }} />,
    },
    {
      title: "Commands",
      width: 8,
      numeric: true,
      cell: (row) => (
        <>
          {rate(row.operations)}
          <Bar fraction={Number(row.operations) / most} />
        </>
      ),
    },
    { title: "Acquires", width: 6, numeric: true, cell: (row) => rate(row.acquires) },
    { title: "Queued", width: 6, numeric: true, cell: (row) => rate(row.waits) },
  ];
}

function BusiestLocks() {
  const hot = usePoll([], (api) => api.get("/v1/hot-resources", { limit: 4 * TOP_ROWS }), SLOW_MS);
  return (
    <Card title="Busiest locks" hint="In the last 15 to 30 seconds">
      <Loaded from={hot}>
        {({ resources, window }) => {
          // The list also has pools that were changed, and nobody ever acquires those.
          const rows = resources.filter((row) => row.acquires !== "0").slice(0, TOP_ROWS);
          return (
            <Table
              label="Busiest locks"
              columns={busyColumns(
                Math.max(1, format.toSeconds(window)),
                Number(rows[0]?.operations),
              )}
              rows={rows}
              keyOf={(row) => `${row.namespace} ${row.resource}`}
              empty={
                <Empty icon="lock" title="No lock was acquired lately">
                  Try <code>holdfast lock jobs/nightly -- sleep 60</code>.
                </Empty>
              }
            />
          );
        }}
      </Loaded>
    </Card>
  );
}

const throttledColumns: Column<Throttled>[] = [
  {
    title: "Tenant",
    cell: (row) => (
      <>
        <Text value={row.principal} />
        <Detail>{row.namespace}</Detail>
      </>
    ),
  },
  { title: "Cause", width: 9, cell: (row) => <WordBadge words={throttleWords(row.cause)} /> },
  {
    title: "Refused",
    width: 6,
    numeric: true,
    cell: (row) => format.formatRate(row.refusals_per_second),
  },
];

function ThrottledTenants() {
  return (
    <Card title="Throttled tenants" actions={<Link href={hrefOf("quota")}>All pools</Link>}>
      <Loaded from={useService().activity}>
        {({ throttled }) => (
          <Table
            label="Throttled tenants"
            columns={throttledColumns}
            rows={throttled}
            keyOf={(row) => `${row.namespace} ${row.principal} ${row.cause}`}
            empty={
              <Empty icon="quota" title="The server is throttling nobody">
                Agents decide for leased pools, so look for those refusals under Quota.
              </Empty>
            }
          />
        )}
      </Loaded>
    </Card>
  );
}

export function Overview() {
  const { status, rates, balanced } = useService();
  const history = useLeaderHistory();
  return (
    <>
      <PageHeader title="Overview">The health and the load of the service, live.</PageHeader>
      <Loaded from={status}>
        {(data) => (
          <div class="stack">
            <Health />
            <Tiles status={data}>
              {data.node && (
                <LeaderTile leader={data.node.leader} epoch={data.epoch} history={history} />
              )}
            </Tiles>
          </div>
        )}
      </Loaded>
      <div class="columns">
        <Card title="Rates" hint="Per second">
          <Chart label="Rates" history={rates} series={RATE_SERIES} format={format.formatMeasure} />
        </Card>
        <Card
          title="Latency"
          hint={`Of commands at ${balanced ? "the nodes that respond" : "this node"}, without waits in a queue`}
        >
          <Chart
            label="Latency"
            history={rates}
            series={LATENCY_SERIES}
            format={format.formatSeconds}
          />
        </Card>
      </div>
      <ScopeNote />
      <div class="columns top-five">
        <LongestWaits />
        <BusiestLocks />
      </div>
      <div class="columns">
        {status.data?.node && <ClusterCards node={status.data.node} history={history} />}
        <ThrottledTenants />
        <ServerCard />
      </div>
    </>
  );
}
