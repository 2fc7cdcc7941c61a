// The table of a shared lock's holders.
import type { ComponentChildren } from "preact";
import { BreakDialog } from "../actions/break_lock";
import { ActionButton } from "../actions/host";
import type { Holder, LockDescription } from "../api/locks";
import { Badge, Detail } from "../components/layout";
import { SessionLink } from "../components/link";
import { ClientCell, LeaseCountdown } from "../components/lock_tables";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import { Age } from "../components/time";
import { formatCount, NONE } from "../logic/format";
import { mayAdminister } from "../logic/rights";
import { useService } from "../state/service";

/** The server sends a map in no fixed order, so this sorts it. */
export function metadataOf(holder: Holder): [key: string, value: string][] {
  return Object.entries(holder.metadata).sort(([a], [b]) => (a < b ? -1 : 1));
}

function HolderCell({ holder }: { holder: Holder }) {
  const handingOver = holder.provisional && <Badge tone="info">Handing over</Badge>;
  return (
    <>
      <ClientCell client={holder} badges={handingOver} />
      {holder.break_reason && (
        <Detail>
          Reason: <Text value={holder.break_reason} />
        </Detail>
      )}
      {holder.on_session_fp !== "" && (
        <Detail>
          Session <SessionLink fingerprint={holder.on_session_fp} />
        </Detail>
      )}
      {metadataOf(holder).map(([key, value]) => (
        <Detail key={key}>
          <Text mono value={key} />: <Text value={value} />
        </Detail>
      ))}
    </>
  );
}

const none = () => <span class="muted">{NONE}</span>;

const columns: Column<Holder>[] = [
  { title: "Holder", cell: (holder) => <HolderCell holder={holder} /> },
  { title: "Slot", width: 3.5, numeric: true, cell: ({ slot }) => slot ?? none() },
  {
    title: "Permits",
    width: 4.25,
    numeric: true,
    cell: ({ shared }) => formatCount(shared?.permits ?? 1),
  },
  {
    title: "Limit",
    width: 4.25,
    numeric: true,
    cell: ({ shared }) => (shared?.limit ? formatCount(shared.limit) : none()),
  },
  {
    title: "Token",
    width: 8.5,
    numeric: true,
    cell: (holder) => <span class="mono fencing-token">{holder.fencing_token}</span>,
  },
  {
    title: "Held for",
    width: 6.25,
    numeric: true,
    cell: (holder) => <Age value={holder.held_for} />,
  },
  {
    title: "Lease left",
    width: 6.5,
    numeric: true,
    cell: (holder) => <LeaseCountdown holder={holder} />,
  },
];

export function HolderTable(props: {
  lock: LockDescription;
  holders: Holder[];
  empty: ComponentChildren;
}) {
  const { lock, holders, empty } = props;
  const { identity } = useService();
  const action: Column<Holder> = {
    title: "Action",
    width: 5.75,
    numeric: true,
    cell: (holder) => (
      <ActionButton
        danger
        label={`Break the holder of token ${holder.fencing_token}`}
        dialog={<BreakDialog lock={lock} only={holder} />}
      >
        Break…
      </ActionButton>
    ),
  };
  return (
    <Table
      label="Holders"
      columns={mayAdminister(identity, lock.resource) ? [...columns, action] : columns}
      rows={holders}
      keyOf={(holder) => holder.fencing_token}
      empty={empty}
    />
  );
}
