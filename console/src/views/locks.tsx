import * as lists from "../api/lists";
import { ChoiceFilter, Filters, NamespaceFilter, TextFilter } from "../components/filters";
import { Empty, PageHeader } from "../components/layout";
import { ListCard, NoMatch } from "../components/list_card";
import { LockTable } from "../components/lock_tables";
import { useList } from "../state/lists";
import { useRoute } from "../state/router";

const ORDERS: Partial<Record<string, string>> = { age: "AGE", queue: "QUEUE_LENGTH" };

function NoLocks({ sort }: { sort: string }) {
  return sort === "queue" ? (
    <Empty icon="wait" title="No lock has a queue">
      This order lists only locks that somebody waits for.
    </Empty>
  ) : (
    <Empty icon="lock" title="No locks are held">
      Run <code>holdfast lock jobs/nightly -- sleep 60</code> and watch it appear here.
    </Empty>
  );
}

export function Locks() {
  const { namespace, prefix, owner, sort = "" } = useRoute().params;
  const locks = useList(lists.locks, { namespace, prefix, owner, order: ORDERS[sort] });
  const empty = namespace || prefix || owner ? <NoMatch noun="lock" /> : <NoLocks sort={sort} />;
  return (
    <>
      <PageHeader title="Locks">Who holds what, since when, and how many are waiting.</PageHeader>
      <Filters>
        <TextFilter parameter="prefix" label="Name begins with" example="orders/" />
        <TextFilter parameter="owner" label="Owner contains" example="worker-1" />
        <NamespaceFilter />
        <ChoiceFilter
          parameter="sort"
          label="Sort by"
          options={[
            ["", "Name"],
            ["age", "Oldest first"],
            ["queue", "Longest queue"],
          ]}
        />
      </Filters>
      <ListCard from={locks} noun="lock">
        {(rows) => <LockTable locks={rows} empty={empty} />}
      </ListCard>
    </>
  );
}
