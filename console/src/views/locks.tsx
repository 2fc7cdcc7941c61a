import { useState } from "preact/hooks";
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
  const { namespace, contains, prefix, owner, sort = "" } = useRoute().params;
  const locks = useList(lists.locks, { namespace, contains, prefix, owner, order: ORDERS[sort] });
  // The search has replaced this filter, but a saved link may still have it.
  const [hasOwnerFilter] = useState(owner !== undefined);
  const empty =
    namespace || contains || prefix || owner ? <NoMatch noun="lock" /> : <NoLocks sort={sort} />;
  return (
    <>
      <PageHeader title="Locks">Who holds what, since when, and how many are waiting.</PageHeader>
      <Filters>
        <TextFilter parameter="contains" label="Name, holder or waiter" example="export job-42" />
        <TextFilter parameter="prefix" label="Name begins with" example="orders/" />
        {hasOwnerFilter && (
          <TextFilter parameter="owner" label="Owner contains" example="worker-1" />
        )}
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
