import type { Member } from "../api/admin";
import * as lists from "../api/lists";
import type { Session } from "../api/locks";
import { Filters, NamespaceFilter, TextFilter } from "../components/filters";
import { Card, Detail, Empty, PageHeader, WordBadge } from "../components/layout";
import { AgentLink } from "../components/link";
import { ListCard, NoMatch } from "../components/list_card";
import { Loaded } from "../components/loaded";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import { formatCount, formatDuration, NONE } from "../logic/format";
import { groupBy } from "../logic/group";
import { SLOW_MS } from "../logic/poller";
import { sum } from "../logic/rates";
import { memberStateWords } from "../logic/words";
import { useList } from "../state/lists";
import { usePoll } from "../state/polling";
import { useRoute } from "../state/router";

type Agent = [owner: string, sessions: Session[]];

function countColumn(title: string, count: (session: Session) => number): Column<Agent> {
  return { title, width: 7, numeric: true, cell: ([, all]) => formatCount(sum(all.map(count))) };
}

const agentColumns: Column<Agent>[] = [
  { title: "Agent", cell: ([owner]) => <AgentLink owner={owner} /> },
  {
    title: "Namespaces",
    cell: ([, sessions]) => [...new Set(sessions.map(({ namespace }) => namespace))].join(", "),
  },
  countColumn("Sessions", () => 1),
  countColumn("Locks", (session) => session.holds),
  countColumn("Waits", (session) => session.waits),
];

const memberColumns: Column<Member>[] = [
  {
    title: "Member",
    cell: (member) => (
      <>
        <Text value={member.name} />
        <Detail>{member.is_node ? "Node" : "Agent"}</Detail>
      </>
    ),
  },
  { title: "Address", cell: (member) => <Text mono value={member.address} /> },
  { title: "Region", width: 9, cell: (member) => <Text value={member.region} fallback={NONE} /> },
  {
    title: "State",
    width: 7,
    cell: (member) => <WordBadge words={memberStateWords(member.state)} />,
  },
  {
    title: "Round trip",
    width: 7,
    numeric: true,
    cell: (member) => (member.round_trip ? formatDuration(member.round_trip) : NONE),
  },
];

function GossipMembers() {
  const polled = usePoll([], (api) => api.get("/v1/members"), SLOW_MS);
  // A server without gossip has no members, not even itself.
  if (!polled.data?.members.length) {
    return null;
  }
  return (
    <Card title="Gossip members" hint="As this node sees them">
      <Loaded from={polled}>
        {({ members }) => (
          <Table
            label="Gossip members"
            columns={memberColumns}
            rows={members}
            keyOf={({ name }) => name}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function Agents() {
  const { namespace, owner } = useRoute().params;
  const sessions = useList(lists.sessions, { namespace, contains: owner, agents: true });
  const empty =
    namespace || owner ? (
      <NoMatch noun="agent" />
    ) : (
      <Empty icon="agent" title="No agent has a session">
        Run <code>holdfast agent --sessions</code> on a host to see which of its processes hold
        locks.
      </Empty>
    );
  return (
    <>
      <PageHeader title="Agents">Hosts whose processes take locks through an agent.</PageHeader>
      <Filters>
        <TextFilter parameter="owner" label="Name contains" example="web-1" />
        <NamespaceFilter />
      </Filters>
      <ListCard from={sessions} noun="agent session">
        {(rows) => (
          <Table
            label="Agents"
            columns={agentColumns}
            rows={[...groupBy(rows, (session) => session.owner)]}
            keyOf={([name]) => name}
            empty={empty}
          />
        )}
      </ListCard>
      <GossipMembers />
    </>
  );
}
