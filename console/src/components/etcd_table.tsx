import type { EtcdMember } from "../api/admin";
import { formatBytes, NONE } from "../logic/format";
import { Badge, Detail, Empty } from "./layout";
import { type Column, Table } from "./table";
import { Text } from "./text";

function MemberState({ member }: { member: EtcdMember }) {
  if (!member.answers) {
    return <Badge tone="danger">Unreachable</Badge>;
  }
  if (member.problem || member.reports?.length) {
    return <Badge tone="warning">Unhealthy</Badge>;
  }
  return member.leads ? <Badge tone="good">Leader</Badge> : <Badge tone="neutral">Follower</Badge>;
}

const columns: Column<EtcdMember>[] = [
  {
    title: "Endpoint",
    cell: (member) => (
      <>
        <Text mono value={member.endpoint} />
        {[member.problem, ...(member.reports ?? [])].map((text) => (
          <Detail>
            <Text value={text} />
          </Detail>
        ))}
      </>
    ),
  },
  { title: "State", width: 8, cell: (member) => <MemberState member={member} /> },
  {
    title: "Version",
    width: 7,
    numeric: true,
    cell: (member) => (
      <>
        <Text value={member.version} fallback={NONE} />
        <Detail>{Number(member.db_bytes) > 0 && formatBytes(Number(member.db_bytes))}</Detail>
      </>
    ),
  },
];

/** The members of a cluster's etcd, or the voters of the global tier. */
export function EtcdTable({ label, members }: { label: string; members: EtcdMember[] }) {
  return (
    <Table
      label={label}
      columns={columns}
      rows={members}
      keyOf={(member) => member.endpoint}
      empty={<Empty icon="wait" title="No member has been checked yet" />}
    />
  );
}
