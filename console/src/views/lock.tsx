import { BreakDialog } from "../actions/break_lock";
import { ActionButton } from "../actions/host";
import type { Holder, LockDescription, Transition, Waiter } from "../api/locks";
import { Card, Empty, Fact, Note, PageHeader, Tile, WordBadge } from "../components/layout";
import { SessionLink } from "../components/link";
import { Loaded } from "../components/loaded";
import { LeaseCountdown, ProcessName, StateBadge, waiterColumns } from "../components/lock_tables";
import { type Column, Table } from "../components/table";
import { Owner, Text } from "../components/text";
import { Age, Countdown, Time } from "../components/time";
import { Timeline, type TimelineEvent } from "../components/timeline";
import { formatCount, NONE, plural } from "../logic/format";
import { mayAdminister } from "../logic/rights";
import { readableName } from "../logic/text";
import { guaranteeWords, transitionWords } from "../logic/words";
import { usePoll } from "../state/polling";
import { useRoute } from "../state/router";
import { useService } from "../state/service";

function LeaseTile({ lock }: { lock: LockDescription }) {
  const { holder } = lock;
  if (lock.state === "IN_DELAY") {
    return (
      <Tile label="Lock-delay left" hint="Nobody gets the lock before then">
        <Countdown large left={lock.delay_left} />
      </Tile>
    );
  }
  const hint = holder?.revoking ? "It can no longer be renewed" : "Unless it is renewed";
  return (
    <Tile label="Lease left" hint={holder && hint}>
      {holder ? <LeaseCountdown large holder={holder} /> : NONE}
    </Tile>
  );
}

function Tiles({ lock }: { lock: LockDescription }) {
  const { holder, queue } = lock;
  const since = holder?.since && (
    <>
      Since <Time value={holder.since} />
    </>
  );
  const longest = queue[0] && (
    <>
      The first for <Age value={queue[0].waiting_for} />
    </>
  );
  return (
    <dl class="tiles">
      <Tile label="Held for" hint={since}>
        {holder ? <Age value={holder.held_for} /> : NONE}
      </Tile>
      <LeaseTile lock={lock} />
      <Tile label="Fencing token" hint={holder && "It rises with each grant"}>
        {holder?.fencing_token ?? NONE}
      </Tile>
      <Tile label="Waiting" hint={longest} tone={queue.length > 0 ? "warning" : undefined}>
        {formatCount(lock.queue_length)}
      </Tile>
    </dl>
  );
}

function HolderFacts({ holder, value }: { holder: Holder; value: string }) {
  return (
    <dl class="facts">
      <Fact label="Owner">
        <strong>
          <Owner name={holder.owner} />
        </strong>
      </Fact>
      {value !== "" && (
        <Fact label="Proclaimed value">
          <Text mono value={value} />
        </Fact>
      )}
      <Fact label="Identity">
        <Text value={holder.principal} />
      </Fact>
      {holder.process && (
        <Fact label="Process">
          <ProcessName process={holder.process} />, uid {holder.process.uid}
        </Fact>
      )}
      {holder.on_session_fp !== "" && (
        <Fact label="Session">
          <SessionLink fingerprint={holder.on_session_fp} />
        </Fact>
      )}
      <Fact label="Lease fingerprint">
        <span class="mono">{holder.lease_fp}</span>
      </Fact>
      {Object.entries(holder.metadata)
        // The server sends a map in no fixed order.
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([key, text]) => (
          <Fact key={key} label={<Text mono value={key} />}>
            <Text value={text} />
          </Fact>
        ))}
    </dl>
  );
}

const queueColumns: Column<{ waiter: Waiter }>[] = [
  { title: "Place", width: 4, cell: (_, position) => position + 1 },
  ...waiterColumns,
];

function Queue({ lock }: { lock: LockDescription }) {
  const cut = lock.queue_length > lock.queue.length;
  return (
    <Card
      title="Queue"
      hint={cut && `The first ${lock.queue.length} of ${plural(lock.queue_length, "waiter")}`}
    >
      <Table
        label="Queue"
        columns={queueColumns}
        rows={lock.queue.map((waiter) => ({ waiter }))}
        keyOf={(_, position) => String(position)}
        empty={<Empty icon="wait" title="Nobody is waiting" />}
      />
    </Card>
  );
}

function toEvent(transition: Transition): TimelineEvent {
  return {
    key: `${transition.fencing_token} ${transition.cause}`,
    at: transition.at,
    words: transitionWords(transition.cause),
    subject: <Owner name={transition.owner} />,
    tag: `token ${transition.fencing_token}`,
    reason: transition.reason,
  };
}

function PendingBreak({ holder }: { holder: Holder }) {
  return (
    <Note tone="danger">
      <strong>This lock is being broken.</strong>
      {holder.break_reason && (
        <>
          {" Reason: "}
          <Text value={holder.break_reason} />
        </>
      )}
    </Note>
  );
}

function Details({ lock }: { lock: LockDescription }) {
  const { identity } = useService();
  return (
    <div class="stack">
      {lock.holder?.revoking && <PendingBreak holder={lock.holder} />}
      <Tiles lock={lock} />
      <div class="columns top">
        <div class="stack">
          <Card title="Holder">
            {lock.holder ? (
              <HolderFacts holder={lock.holder} value={lock.value} />
            ) : (
              <Empty icon="lock" title="Nobody holds this lock" />
            )}
          </Card>
          <Queue lock={lock} />
        </div>
        <Card title="Hand-overs" hint="The last 16 grants and ends">
          {lock.transitions.length > 0 ? (
            <Timeline events={lock.transitions.map(toEvent)} />
          ) : (
            <Empty icon="wait" title="No hand-over is remembered">
              {identity.audit_log && "The audit log has the older history."}
            </Empty>
          )}
        </Card>
      </div>
    </div>
  );
}

export function LockPage() {
  const { identity } = useService();
  const { namespace = "default", name = "" } = useRoute().params;
  const polled = usePoll([namespace, name], (api) =>
    api.get("/v1/locks/describe", { namespace, resource: name }),
  );
  const lock = polled.data;
  // The button stays while the lock is free, so that a busy lock does not take the focus from it.
  const action = lock && mayAdminister(identity, lock.resource) && (
    <ActionButton danger dialog={<BreakDialog lock={lock} />}>
      Break lock…
    </ActionButton>
  );
  return (
    <>
      <PageHeader
        title={lock?.name ?? (readableName(name) || "Lock")}
        parent={{ view: "locks", label: "Locks" }}
        actions={action}
      >
        {lock && <StateBadge lock={lock} />}
        {lock && <WordBadge words={guaranteeWords(lock.guarantee)} />}
        <span>
          Namespace <Text value={namespace} />
          {lock?.region && <Text value={`, served by region ${lock.region}`} />}
        </span>
      </PageHeader>
      <Loaded from={polled}>{(data) => <Details lock={data} />}</Loaded>
    </>
  );
}
