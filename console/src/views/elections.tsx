import * as lists from "../api/lists";
import type { Lock } from "../api/locks";
import { Filters, NamespaceFilter, TextFilter } from "../components/filters";
import { Empty, PageHeader } from "../components/layout";
import { ListCard, NoMatch } from "../components/list_card";
import { lockColumns, lockKey } from "../components/lock_tables";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import { useList } from "../state/lists";
import { useRoute } from "../state/router";

const columns: Column<Lock>[] = [
  { ...lockColumns.name, title: "Election" },
  { ...lockColumns.holder, title: "Leader" },
  { title: "Value", cell: (lock) => <Text mono value={lock.value} /> },
  { ...lockColumns.age, title: "Leading for" },
  lockColumns.lease,
  lockColumns.token,
  { ...lockColumns.queue, title: "Candidates", width: 6.5 },
];

export function Elections() {
  const { namespace, contains, prefix } = useRoute().params;
  const elections = useList(lists.locks, { namespace, contains, prefix, elections: true });
  const empty =
    namespace || contains || prefix ? (
      <NoMatch noun="election" />
    ) : (
      <Empty icon="election" title="No election has a leader">
        An election is a lock whose holder proclaims a value. See <code>holdfast elect --help</code>
        .
      </Empty>
    );
  return (
    <>
      <PageHeader title="Elections">Who leads, and what each leader has proclaimed.</PageHeader>
      <Filters>
        <TextFilter parameter="contains" label="Name, leader or candidate" example="web-1" />
        <TextFilter parameter="prefix" label="Name begins with" example="scheduler" />
        <NamespaceFilter />
      </Filters>
      <ListCard from={elections} noun="election">
        {(rows) => (
          <Table label="Elections" columns={columns} rows={rows} keyOf={lockKey} empty={empty} />
        )}
      </ListCard>
    </>
  );
}
