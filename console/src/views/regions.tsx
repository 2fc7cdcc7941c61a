import { ActionButton } from "../actions/host";
import { FreezeDialog, MoveDialog } from "../actions/steer_domain";
import type { Domain, DomainMove, Region, Regions } from "../api/regions";
import { Alarms } from "../components/alarms";
import { EtcdTable } from "../components/etcd_table";
import { Badge, Card, Detail, Empty, PageHeader, Tile, WordBadge } from "../components/layout";
import { Loaded } from "../components/loaded";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import { Countdown, Remaining } from "../components/time";
import { FromTo, Timeline, type TimelineEvent } from "../components/timeline";
import { formatDuration, NONE, toSeconds } from "../logic/format";
import { mayAdministerService } from "../logic/rights";
import { domainStateWords, moveWords } from "../logic/words";
import { useService } from "../state/service";

const MOVES_SHOWN = 40;

function DomainState({ domain }: { domain: Domain }) {
  const words = domainStateWords(domain.state);
  return (
    <>
      <WordBadge words={words} />
      {domain.frozen && <Badge tone="info">Frozen</Badge>}
      <Detail>{words.explanation}</Detail>
      {toSeconds(domain.blocked_for) > 0 && (
        <Detail>
          Advisory grants are blocked for <Remaining value={domain.blocked_for} />.
        </Detail>
      )}
    </>
  );
}

function domainColumns(world: Regions): Column<Domain>[] {
  return [
    {
      title: "Domain",
      cell: (domain) => (
        <>
          <strong>{domain.name}</strong>
          <Detail>{domain.namespaces.map(({ name }) => name).join(", ")}</Detail>
        </>
      ),
    },
    {
      title: "Owner",
      cell: (domain) => (
        <>
          <Text value={domain.region} />
          <Detail>{domain.successor && <Text value={`Moving to ${domain.successor}`} />}</Detail>
        </>
      ),
    },
    { title: "State", cell: (domain) => <DomainState domain={domain} /> },
    { title: "Epoch", width: 5, numeric: true, cell: (domain) => domain.epoch },
    {
      title: "Validity left",
      width: 8,
      numeric: true,
      // Only the owner knows its validity.
      cell: (domain) =>
        domain.region === world.region ? (
          <Countdown left={domain.valid_for} total={world.validity} />
        ) : (
          NONE
        ),
    },
  ];
}

function actionColumn(regions: Region[]): Column<Domain> {
  return {
    title: "Actions",
    width: 12,
    numeric: true,
    cell: (domain) => {
      const verb = domain.frozen ? "Thaw" : "Freeze";
      return (
        <span class="buttons">
          <ActionButton
            label={`Move ${domain.name}`}
            dialog={<MoveDialog domain={domain} regions={regions} />}
          >
            Move…
          </ActionButton>
          <ActionButton label={`${verb} ${domain.name}`} dialog={<FreezeDialog domain={domain} />}>
            {verb}…
          </ActionButton>
        </span>
      );
    },
  };
}

function regionColumns(here: string): Column<Region>[] {
  return [
    {
      title: "Region",
      cell: (region) => (
        <>
          <Text value={region.name} />{" "}
          {region.name === here && <span class="muted">(this region)</span>}
          <Detail>
            <Text value={region.client_addresses.join(", ")} />
          </Detail>
        </>
      ),
    },
    {
      title: "State",
      width: 8,
      cell: ({ name, answers }) =>
        answers || name === here ? (
          <Badge tone="good">Reachable</Badge>
        ) : (
          <Badge tone="danger">Unreachable</Badge>
        ),
    },
    {
      title: "Round trip",
      width: 6,
      numeric: true,
      cell: ({ answers, round_trip }) =>
        answers && toSeconds(round_trip) > 0 ? formatDuration(round_trip) : NONE,
    },
  ];
}

function toEvent(move: DomainMove): TimelineEvent {
  const words = moveWords(move.cause);
  return {
    key: `${move.domain} ${move.epoch}`,
    at: move.at,
    words: { ...words, label: `${move.domain}: ${words.label}` },
    subject: <FromTo from={move.from_region} to={move.to_region} place="in" />,
    tag: `epoch ${move.epoch}`,
  };
}

function History({ moves }: { moves: DomainMove[] }) {
  const timeOf = (move: DomainMove) => Date.parse(move.at ?? "") || 0;
  const newest = moves.toReversed().sort((a, b) => timeOf(b) - timeOf(a));
  return (
    <Card title="Moves and promotions" hint="Up to 8 of each domain">
      {moves.length > 0 ? (
        <Timeline events={newest.slice(0, MOVES_SHOWN).map(toEvent)} />
      ) : (
        <Empty icon="region" title="No domain has moved" />
      )}
    </Card>
  );
}

function Tiles({ world }: { world: Regions }) {
  const owned = world.domains.filter((domain) => domain.region === world.region).length;
  const responding = world.voters.filter((voter) => voter.answers).length;
  return (
    <dl class="tiles">
      <Tile label="This region" hint={`Owns ${owned} of ${world.domains.length} domains`}>
        <Text value={world.region} />
      </Tile>
      <Tile
        label="Ownership"
        hint={`Each renewal is valid for ${formatDuration(world.validity)}`}
        tone={world.renewed ? undefined : "danger"}
      >
        {world.renewed ? "Renewed" : "Not renewed"}
      </Tile>
      <Tile
        label="Voters that respond"
        hint="The global tier needs a majority"
        tone={responding < world.voters.length ? "warning" : undefined}
      >
        {world.voters.length > 0 ? `${responding} of ${world.voters.length}` : "Not known"}
      </Tile>
    </dl>
  );
}

function Details({ world }: { world: Regions }) {
  const actions = mayAdministerService(useService().identity) ? [actionColumn(world.regions)] : [];
  return (
    <div class="stack">
      <Alarms alarms={world.alarm_details} />
      <Tiles world={world} />
      <Card title="Domains">
        <Table
          label="Domains"
          columns={[...domainColumns(world), ...actions]}
          rows={world.domains}
          keyOf={(domain) => domain.name}
          empty={
            <Empty icon="region" title="There are no domains">
              A namespace with a dot creates one: <code>holdfast namespace create eu.orders</code>.
            </Empty>
          }
        />
      </Card>
      <div class="columns top">
        <div class="stack">
          <Card title="Regions">
            <Table
              label="Regions"
              columns={regionColumns(world.region)}
              rows={world.regions}
              keyOf={({ name }) => name}
            />
          </Card>
          <Card title="Voters" hint="The members of the global tier">
            <EtcdTable label="Voters" members={world.voters} />
          </Card>
        </div>
        <History moves={world.moves} />
      </div>
    </div>
  );
}

export function RegionsPage() {
  const { regions, status } = useService();
  const single = status.data !== undefined && status.data.node === undefined;
  return (
    <>
      <PageHeader title="Regions">Which region owns each domain, and why it moved.</PageHeader>
      {single || regions.error?.reason === "FAILED_PRECONDITION" ? (
        <div class="card">
          <Empty icon="region" title="This service has no regions">
            Clusters become regions when their nodes have a <code>[global]</code> table. To see how
            that works, run <code>holdfast region demo</code>.
          </Empty>
        </div>
      ) : (
        <Loaded from={regions}>{(world) => <Details world={world} />}</Loaded>
      )}
    </>
  );
}
