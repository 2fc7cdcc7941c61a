import * as lists from "../api/lists";
import { Filters, NamespaceFilter, TextFilter } from "../components/filters";
import { Empty, PageHeader } from "../components/layout";
import { ListCard, NoMatch } from "../components/list_card";
import { WaitTable } from "../components/lock_tables";
import { useList } from "../state/lists";
import { useRoute } from "../state/router";

export function Waits() {
  const { namespace, contains } = useRoute().params;
  const waits = useList(lists.waits, { namespace, contains });
  const empty = contains ? (
    <NoMatch noun="wait" />
  ) : (
    <Empty icon="wait" title="Nobody is waiting">
      A request joins a lock's queue if the lock is held and the request allows a wait.
    </Empty>
  );
  return (
    <>
      <PageHeader title="Waits">Requests that wait for a lock, the longest wait first.</PageHeader>
      <Filters>
        <TextFilter parameter="contains" label="Name, holder or waiter" example="job-42" />
        <NamespaceFilter />
      </Filters>
      <ListCard from={waits} noun="wait">
        {(rows) => <WaitTable waits={rows} empty={empty} />}
      </ListCard>
    </>
  );
}
