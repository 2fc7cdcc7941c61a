import type { ComponentChildren } from "preact";
import type { Session } from "../api/locks";
import { formatCount } from "../logic/format";
import { Detail } from "./layout";
import { AgentLink, SessionLink } from "./link";
import { type Column, Table } from "./table";
import { Owner, Principal } from "./text";
import { Countdown } from "./time";

export function SessionOwner({ session }: { session: Session }) {
  return session.agent ? <AgentLink owner={session.owner} /> : <Owner name={session.owner} />;
}

const columns: Column<Session>[] = [
  {
    title: "Session",
    cell: (session) => (
      <>
        <SessionLink fingerprint={session.session_fp} number={session.session_number} />
        <Detail>{session.namespace}</Detail>
      </>
    ),
  },
  {
    title: "Owner",
    cell: (session) => (
      <>
        <SessionOwner session={session} />
        <Detail>
          <Principal name={session.principal} />
        </Detail>
      </>
    ),
  },
  {
    title: "Lease left",
    width: 8,
    numeric: true,
    cell: (session) => <Countdown left={session.remaining} total={session.ttl} />,
  },
  { title: "Locks", width: 7, numeric: true, cell: (session) => formatCount(session.holds) },
  { title: "Waits", width: 7, numeric: true, cell: (session) => formatCount(session.waits) },
];

export function SessionTable(props: { sessions: Session[]; empty?: ComponentChildren }) {
  return (
    <Table
      label="Sessions"
      columns={columns}
      rows={props.sessions}
      keyOf={(session) => session.session_number}
      empty={props.empty}
    />
  );
}
