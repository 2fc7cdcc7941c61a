// The overview's cards about the server and its cluster.
import { ActionButton } from "../actions/host";
import { StepDownDialog } from "../actions/step_down";
import type { LeaderChange, NodeStatus, Peer } from "../api/admin";
import { EtcdTable } from "../components/etcd_table";
import { Badge, Card, Detail, Empty, Fact, Tile } from "../components/layout";
import { Loaded } from "../components/loaded";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import { Age, Time } from "../components/time";
import { FromTo, Timeline, type TimelineEvent } from "../components/timeline";
import { formatCount, formatDuration, NONE } from "../logic/format";
import { SLOW_MS } from "../logic/poller";
import { mayAdministerService } from "../logic/rights";
import { leaderChangeWords } from "../logic/words";
import { type Polled, usePoll } from "../state/polling";
import { useService } from "../state/service";

function Role({ peer, leader }: { peer: Peer; leader: string }) {
  if (!peer.alive) {
    return <Badge tone="danger">Down</Badge>;
  }
  return peer.name === leader ? (
    <Badge tone="good">Leader</Badge>
  ) : (
    <Badge tone="neutral">Standby</Badge>
  );
}

function nodeColumns(node: NodeStatus, balanced: boolean): Column<Peer>[] {
  return [
    {
      title: "Node",
      cell: (peer) => (
        <>
          <Text value={peer.name} />{" "}
          {!balanced && peer.name === node.name && <span class="muted">(this node)</span>}
          <Detail>
            <Text value={peer.client_address} />
          </Detail>
        </>
      ),
    },
    { title: "Role", width: 7, cell: (peer) => <Role peer={peer} leader={node.leader} /> },
    { title: "Zone", width: 7, cell: (peer) => <Text value={peer.zone} fallback={NONE} /> },
    { title: "Log position", width: 8, numeric: true, cell: (peer) => formatCount(peer.index) },
  ];
}

function toEvent(change: LeaderChange): TimelineEvent {
  return {
    key: change.epoch,
    at: change.at,
    words: leaderChangeWords(change.cause),
    subject: <FromTo from={change.from_node} to={change.to_node} place="on" />,
    tag: `epoch ${change.epoch}`,
    reason: change.reason,
    principal: change.principal,
  };
}

type LeaderHistory = Polled<{ changes: LeaderChange[] }>;

export function useLeaderHistory(): LeaderHistory {
  const status = useService().status.data;
  // A new epoch restarts the poller, so a change appears at once despite the long interval.
  const inputs = status?.node ? [status.epoch] : null;
  return usePoll(inputs, (api) => api.get("/v1/leader-changes"), SLOW_MS);
}

/** The tile also says why this node leads, which is the first question after a failover. */
export function LeaderTile(props: { leader: string; epoch: string; history: LeaderHistory }) {
  const change = props.history.data?.changes.find(({ epoch }) => epoch === props.epoch);
  const cause = change && (
    <>
      {leaderChangeWords(change.cause).label} at <Time value={change.at} />
    </>
  );
  return (
    <Tile
      label="Leader"
      hint={cause ?? `Epoch ${props.epoch}`}
      tone={props.leader ? undefined : "danger"}
    >
      <Text value={props.leader || "None"} />
    </Tile>
  );
}

export function ClusterCards({ node, history }: { node: NodeStatus; history: LeaderHistory }) {
  const { identity, status, balanced } = useService();
  const stepDown = mayAdministerService(identity) && (
    <ActionButton dialog={<StepDownDialog />}>Step down…</ActionButton>
  );
  return (
    <>
      <Card title="Nodes" actions={stepDown}>
        <Loaded from={status}>
          {() => (
            <>
              <Table
                label="Nodes"
                columns={nodeColumns(node, balanced)}
                rows={node.nodes}
                keyOf={(peer) => peer.name}
              />
              <h3 class="subheading">etcd</h3>
              <EtcdTable label="Members of etcd" members={node.etcd} />
            </>
          )}
        </Loaded>
      </Card>
      <Card title="Leader changes" hint="The last 16">
        <Loaded from={history}>
          {({ changes }) =>
            changes.length > 0 ? (
              <Timeline events={changes.map(toEvent)} />
            ) : (
              <Empty icon="election" title="No change has been recorded" />
            )
          }
        </Loaded>
      </Card>
    </>
  );
}

export function ServerCard() {
  const { status, statuses, balanced } = useService();
  const versions = new Map(statuses.map((each) => [`${each.version} ${each.build}`, each]));
  return (
    <Card title={balanced ? "Servers at this address" : "This server"}>
      <Loaded from={status}>
        {(latest) => (
          <dl class="facts">
            {balanced ? (
              <Fact label="Nodes that respond">
                <Text value={statuses.map(({ node }) => node?.name).join(", ")} />
              </Fact>
            ) : (
              <>
                <Fact label="Mode">{latest.node ? "Node of a cluster" : "Single server"}</Fact>
                <Fact label="Running for">
                  <Age value={latest.uptime} />
                </Fact>
              </>
            )}
            {[...versions].map(([key, { version, build }]) => (
              <Fact key={key} label="Version">
                {version} <span class="mono muted">{build}</span>
              </Fact>
            ))}
            <Fact label="Feature level">{latest.feature_level}</Fact>
            <Fact label="Recommended TTL">
              At least {formatDuration(latest.recommended_ttl_min)}
            </Fact>
            <Fact label="Newest token">
              <span class="mono">{latest.fencing_token}</span>
            </Fact>
          </dl>
        )}
      </Loaded>
    </Card>
  );
}
