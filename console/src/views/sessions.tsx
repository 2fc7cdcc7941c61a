import * as lists from "../api/lists";
import { Filters, NamespaceFilter, TextFilter } from "../components/filters";
import { Empty, PageHeader } from "../components/layout";
import { ListCard, NoMatch } from "../components/list_card";
import { SessionTable } from "../components/session_table";
import { useList } from "../state/lists";
import { useRoute } from "../state/router";

export function Sessions() {
  const { namespace, owner } = useRoute().params;
  const sessions = useList(lists.sessions, { namespace, contains: owner });
  const empty =
    namespace || owner ? (
      <NoMatch noun="session" />
    ) : (
      <Empty icon="session" title="No sessions are open">
        A session renews many locks with one keepalive. Open one with{" "}
        <code>holdfast session open</code>.
      </Empty>
    );
  return (
    <>
      <PageHeader title="Sessions">Leases that many locks share, the oldest first.</PageHeader>
      <Filters>
        <TextFilter parameter="owner" label="Owner contains" example="worker-1" />
        <NamespaceFilter />
      </Filters>
      <ListCard from={sessions} noun="session">
        {(rows) => <SessionTable sessions={rows} empty={empty} />}
      </ListCard>
    </>
  );
}
