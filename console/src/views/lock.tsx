import { BreakDialog } from "../actions/break_lock";
import { ActionButton } from "../actions/host";
import type { Api } from "../api/client";
import * as lists from "../api/lists";
import type { Holder, LockDescription, Run, Transition, Waiter } from "../api/locks";
import { Badge, Card, Empty, Fact, Note, PageHeader, WordBadge } from "../components/layout";
import { SessionLink } from "../components/link";
import { Loaded } from "../components/loaded";
import {
  ClientCell,
  ModeBadge,
  ProcessName,
  ShareDetail,
  StateBadge,
  waitTimeColumns,
} from "../components/lock_tables";
import { type Column, Paged, Table } from "../components/table";
import { Owner, Text } from "../components/text";
import { Time, TimeAgo } from "../components/time";
import { Timeline, type TimelineEvent } from "../components/timeline";
import { plural } from "../logic/format";
import type { Page } from "../logic/paging";
import { mayAdminister } from "../logic/rights";
import { describeTransition, findBlocker, firstHolders, involvesSharing } from "../logic/sharing";
import { readableName } from "../logic/text";
import { guaranteeWords } from "../logic/words";
import { usePoll } from "../state/polling";
import { useRoute } from "../state/router";
import { useService } from "../state/service";
import { HolderTable, metadataOf } from "./lock_holders";
import { LockTiles } from "./lock_tiles";

// This is as many as a description has.
const HOLDER_ROWS = 100;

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
      {metadataOf(holder).map(([key, text]) => (
        <Fact key={key} label={<Text mono value={key} />}>
          <Text value={text} />
        </Fact>
      ))}
    </dl>
  );
}

function LastSuccess({ run }: { run: Run }) {
  return (
    <Card title="Last success" hint={run.succeeded_at && <TimeAgo value={run.succeeded_at} />}>
      <dl class="facts">
        <Fact label="Time">
          <Time value={run.succeeded_at} />
        </Fact>
        <Fact label="Key">
          <Text mono value={run.key} />
        </Fact>
        <Fact label="Owner">
          <Owner name={run.owner} />
        </Fact>
      </dl>
    </Card>
  );
}

function RequestedMode({ waiter }: { waiter: Waiter }) {
  return (
    <>
      <span class="badges">
        <ModeBadge shared={waiter.shared} />
        {waiter.blocks_queue && <Badge tone="warning">Blocks the queue</Badge>}
      </span>
      <ShareDetail share={waiter.shared} />
    </>
  );
}

function queueColumns(lock: LockDescription): Column<{ waiter: Waiter }>[] {
  // If all requests are exclusive, their modes and the order of the queue need no explanation.
  const showsModes = involvesSharing(lock);
  return [
    { title: "Place", width: 4, cell: (_, position) => position + 1 },
    {
      title: "Waiter",
      cell: ({ waiter }) => (
        <>
          <ClientCell client={waiter} />
          {showsModes && <RequestedMode waiter={waiter} />}
        </>
      ),
    },
    ...waitTimeColumns,
  ];
}

function Queue({ lock }: { lock: LockDescription }) {
  const cut = lock.queue_length > lock.queue.length;
  return (
    <Card
      title="Queue"
      hint={cut && `The first ${lock.queue.length} of ${plural(lock.queue_length, "waiter")}`}
    >
      <Table
        label="Queue"
        columns={queueColumns(lock)}
        rows={lock.queue.map((waiter) => ({ waiter }))}
        keyOf={(_, position) => String(position)}
        empty={<Empty icon="wait" title="Nobody is waiting" />}
      />
    </Card>
  );
}

function BlockerNote({ lock }: { lock: LockDescription }) {
  const blocker = findBlocker(lock);
  return blocker === undefined ? null : (
    <Note tone="warning">
      <strong>
        <Owner name={blocker.waiter.owner} /> blocks the queue.
      </strong>{" "}
      {blocker.explanation}
    </Note>
  );
}

function toEvent(transition: Transition): TimelineEvent {
  return {
    key: `${transition.fencing_token} ${transition.cause}`,
    at: transition.at,
    words: describeTransition(transition),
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

function Details({ lock, holders }: { lock: LockDescription; holders: Page<Holder> }) {
  const { identity } = useService();
  const nobody = <Empty icon="lock" title="Nobody holds this lock" />;
  return (
    <div class="stack">
      {!lock.sharing && lock.holder?.revoking && <PendingBreak holder={lock.holder} />}
      <LockTiles lock={lock} />
      <BlockerNote lock={lock} />
      {lock.sharing && (
        <Card title="Holders" hint="The oldest first">
          <Paged page={holders} noun="holder">
            <HolderTable lock={lock} holders={holders.rows} empty={nobody} />
          </Paged>
        </Card>
      )}
      <div class="columns top">
        <div class="stack">
          {lock.last_success && <LastSuccess run={lock.last_success} />}
          {!lock.sharing && (
            <Card title="Holder">
              {lock.holder ? <HolderFacts holder={lock.holder} value={lock.value} /> : nobody}
            </Card>
          )}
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

/** A description has the first page of holders, so only a later page needs a second request. */
async function loadLock(api: Api, target: { namespace: string; resource: string }, page: string) {
  const lock = await api.get("/v1/locks/describe", target);
  const later = page !== "" && lock.sharing !== undefined;
  const holders = later ? await lists.holders(api, target)(page, HOLDER_ROWS) : firstHolders(lock);
  return { lock, holders };
}

export function LockPage() {
  const { identity } = useService();
  const { namespace = "default", name = "", page = "" } = useRoute().params;
  const polled = usePoll([namespace, name, page], (api) =>
    loadLock(api, { namespace, resource: name }, page),
  );
  const lock = polled.data?.lock;
  // The button stays while the lock is free, so that a busy lock does not take the focus from it.
  const action = lock && mayAdminister(identity, lock.resource) && (
    <ActionButton danger dialog={<BreakDialog lock={lock} />}>
      {lock.sharing ? "Break all holders…" : "Break lock…"}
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
        {lock && (lock.holder ?? lock.sharing) && <ModeBadge shared={lock.sharing} />}
        {lock && <WordBadge words={guaranteeWords(lock.guarantee)} />}
        <span>
          Namespace <Text value={namespace} />
          {lock?.region && <Text value={`, served by region ${lock.region}`} />}
        </span>
      </PageHeader>
      <Loaded from={polled}>{(data) => <Details {...data} />}</Loaded>
    </>
  );
}
