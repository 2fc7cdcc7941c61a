// The tables and cells about locks that several views share.
import type { ComponentChildren } from "preact";
import type { Holder, Lock, LockName, Process, Share, Sharing, Wait, Waiter } from "../api/locks";
import { formatCount, NONE, plural } from "../logic/format";
import { distinctKeys } from "../logic/group";
import { describeShare, describeSharing } from "../logic/sharing";
import { Badge, Detail } from "./layout";
import { LockLink } from "./link";
import { type Column, Table } from "./table";
import { Owner, Principal, Text } from "./text";
import { Age, Countdown, Remaining } from "./time";

export function lockKey(lock: LockName): string {
  return `${lock.namespace} ${lock.resource}`;
}

export function LockCell({ lock, children }: { lock: LockName; children?: ComponentChildren }) {
  return (
    <>
      <LockLink lock={lock} />
      <Detail>
        {lock.namespace}
        {children}
      </Detail>
    </>
  );
}

export function ProcessName({ process }: { process: Process }) {
  return (
    <>
      <Text value={process.program} fallback="Process" /> (pid {process.pid}) on{" "}
      <Text value={process.host} />
    </>
  );
}

/** A holder or a waiter. The second line names its process if that is known, or its identity. */
export function ClientCell(props: { client: Holder | Waiter; badges?: ComponentChildren }) {
  const { client, badges } = props;
  return (
    <>
      <Owner name={client.owner} />
      {badges}
      {"revoking" in client && client.revoking && <Badge tone="danger">Being broken</Badge>}
      {"detached" in client && client.detached && <Badge tone="warning">Disconnected</Badge>}
      <Detail>
        {client.process ? (
          <ProcessName process={client.process} />
        ) : (
          <Principal name={client.principal} />
        )}
      </Detail>
    </>
  );
}

export function ModeBadge({ shared }: { shared: Share | Sharing | undefined }) {
  return shared ? <Badge tone="info">Shared</Badge> : <Badge tone="neutral">Exclusive</Badge>;
}

/** The permits and the limit of a request, if it has a limit. */
export function ShareDetail({ share }: { share: Share | undefined }) {
  return share?.limit ? <Detail>{describeShare(share)}</Detail> : null;
}

/** The second line names the holder to which the row's times and token belong. */
function SharingCell({ sharing, holder }: { sharing: Sharing; holder: Holder | undefined }) {
  return (
    <>
      <ModeBadge shared={sharing} /> {describeSharing(sharing)}
      {holder && (
        <Detail>
          Including <Owner name={holder.owner} />
          {holder.slot !== undefined && ` in slot ${holder.slot}`}
          {holder.process && (
            <>
              , <ProcessName process={holder.process} />
            </>
          )}
          {holder.revoking && ", which is being broken"}
        </Detail>
      )}
      {sharing.delayed_holds > 0 && (
        <Detail>{plural(sharing.delayed_holds, "earlier hold")} in lock-delay</Detail>
      )}
    </>
  );
}

function HolderCell({ lock }: { lock: Lock }) {
  if (lock.sharing) {
    return <SharingCell sharing={lock.sharing} holder={lock.holder} />;
  }
  return lock.holder ? <ClientCell client={lock.holder} /> : <StateBadge lock={lock} />;
}

/** Says why a search has found a lock whose name and holder do not match. */
function MatchingWaiter({ waiter }: { waiter: Waiter }) {
  return (
    <Detail>
      <Badge tone="warning">Waiting</Badge> <Owner name={waiter.owner} />
      {waiter.process && (
        <>
          , <ProcessName process={waiter.process} />
        </>
      )}
    </Detail>
  );
}

export function StateBadge({ lock }: { lock: Lock }) {
  if (lock.holder === undefined) {
    const delayed = lock.state === "IN_DELAY";
    return (
      <Badge tone={delayed ? "warning" : "neutral"}>{delayed ? "In lock-delay" : "Free"}</Badge>
    );
  }
  // The state of one shared holder is not that of the lock.
  if (!lock.sharing && lock.holder.revoking) {
    return <Badge tone="danger">Being broken</Badge>;
  }
  return !lock.sharing && lock.holder.provisional ? (
    <Badge tone="info">Handing over</Badge>
  ) : (
    <Badge tone="good">Held</Badge>
  );
}

export function LeaseCountdown({ holder, large }: { holder: Holder; large?: boolean }) {
  return (
    <Countdown
      key={holder.fencing_token}
      left={holder.lease_left}
      total={holder.ttl}
      large={large}
    />
  );
}

function ifHeld(cell: (holder: Holder) => ComponentChildren): Column<Lock>["cell"] {
  return ({ holder }) => (holder ? cell(holder) : <span class="muted">{NONE}</span>);
}

export const lockColumns = {
  name: { title: "Lock", cell: (lock) => <LockCell lock={lock} /> },
  holder: {
    title: "Holder",
    cell: (lock) => (
      <>
        <HolderCell lock={lock} />
        {lock.match?.waiter && <MatchingWaiter waiter={lock.match.waiter} />}
      </>
    ),
  },
  age: {
    title: "Held for",
    width: 7.5,
    numeric: true,
    cell: ifHeld((holder) => <Age value={holder.held_for} />),
  },
  lease: {
    title: "Lease left",
    width: 8,
    numeric: true,
    cell: ifHeld((holder) => <LeaseCountdown holder={holder} />),
  },
  token: {
    title: "Token",
    width: 8.5,
    numeric: true,
    cell: ifHeld((holder) => <span class="mono fencing-token">{holder.fencing_token}</span>),
  },
  queue: {
    title: "Waiting",
    width: 6,
    numeric: true,
    cell: ({ queue_length }) =>
      queue_length > 0 ? (
        <Badge tone="warning">{formatCount(queue_length)}</Badge>
      ) : (
        <span class="muted">0</span>
      ),
  },
} satisfies Record<string, Column<Lock>>;

export function LockTable({ locks, empty }: { locks: Lock[]; empty: ComponentChildren }) {
  const columns = Object.values(lockColumns);
  // A session has a row for each of its shared holds, so a name may repeat.
  const keyOf = distinctKeys(lockKey);
  return <Table label="Locks" columns={columns} rows={locks} keyOf={keyOf} empty={empty} />;
}

export const waitTimeColumns: Column<{ waiter: Waiter }>[] = [
  {
    title: "Waiting for",
    width: 7.5,
    numeric: true,
    cell: ({ waiter }) => <Age value={waiter.waiting_for} />,
  },
  {
    title: "Gives up in",
    width: 7.5,
    numeric: true,
    cell: ({ waiter }) => <Remaining value={waiter.wait_left} />,
  },
];

const waitColumns: Column<Wait>[] = [
  { title: "Lock", cell: (wait) => <LockCell lock={wait} /> },
  {
    title: "Held by",
    cell: ({ sharing, holder_owner }) =>
      sharing ? describeSharing(sharing) : <Text value={holder_owner} fallback={NONE} />,
  },
  { title: "Waiter", cell: ({ waiter }) => <ClientCell client={waiter} /> },
  {
    title: "Requested mode",
    width: 9,
    cell: ({ waiter }) => (
      <>
        <ModeBadge shared={waiter.shared} />
        <ShareDetail share={waiter.shared} />
      </>
    ),
  },
  ...waitTimeColumns,
];

/** A narrow card names the holder below the lock, and leaves out when the waiter gives up. */
const briefWaitColumns: Column<Wait>[] = [
  {
    title: "Lock",
    cell: (wait) => (
      <LockCell lock={wait}>
        {wait.sharing && `, ${describeSharing(wait.sharing)}`}
        {!wait.sharing && wait.holder_owner !== "" && (
          <>
            , held by <Text value={wait.holder_owner} />
          </>
        )}
      </LockCell>
    ),
  },
  {
    title: "Waiter",
    cell: ({ waiter }) => (
      <ClientCell client={waiter} badges={waiter.shared && <ModeBadge shared={waiter.shared} />} />
    ),
  },
  ...waitTimeColumns.slice(0, -1),
];

export function WaitTable(props: { waits: Wait[]; empty: ComponentChildren; brief?: boolean }) {
  // A wait has no ID, and one owner can wait for a lock several times.
  const keyOf = distinctKeys((wait: Wait) => `${lockKey(wait)} ${wait.waiter.owner}`);
  const columns = props.brief ? briefWaitColumns : waitColumns;
  return (
    <Table label="Waits" columns={columns} rows={props.waits} keyOf={keyOf} empty={props.empty} />
  );
}
