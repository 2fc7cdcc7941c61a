import type { Api } from "../api/client";
import * as lists from "../api/lists";
import type { LockName } from "../api/locks";
import { Card, Detail, Empty, PageHeader } from "../components/layout";
import { LockLink } from "../components/link";
import { Loaded } from "../components/loaded";
import { SessionTable } from "../components/session_table";
import { type Column, Table } from "../components/table";
import { Text } from "../components/text";
import { formatCount, NONE } from "../logic/format";
import { groupByProcess, type ProcessUse } from "../logic/group";
import { chain, fillPage, PAGE_ROWS, type Source } from "../logic/paging";
import { usePoll } from "../state/polling";
import { useRoute } from "../state/router";

const ROWS_MAX = 2 * PAGE_ROWS;
const NAMES_SHOWN = 5;

async function loadAgent(api: Api, owner: string) {
  const matching = lists.sessions(api, { owner, agents: true });
  // The server's filter also matches longer names, such as agent@web-10 for agent@web-1.
  const exactly: typeof matching = async (token, size) => {
    const page = await matching(token, size);
    return { ...page, rows: page.rows.filter((session) => session.owner === owner) };
  };
  const sessions = (await fillPage(exactly)).rows;
  const gather = <Row,>(
    count: "holds" | "waits",
    list: (session_number: string) => Source<Row>,
  ) => {
    const busy = sessions.filter((session) => session[count] > 0);
    return fillPage(chain(busy.map((session) => list(session.session_number))), "", ROWS_MAX);
  };
  const [locks, waits] = await Promise.all([
    gather("holds", (session_number) => lists.locks(api, { session_number, order: "AGE" })),
    gather("waits", (session_number) => lists.waits(api, { session_number })),
  ]);
  const partial = locks.next !== "" || waits.next !== "";
  return { sessions, processes: groupByProcess(locks.rows, waits.rows), partial };
}

function LockNames({ locks }: { locks: LockName[] }) {
  if (locks.length === 0) {
    return <span class="muted">{NONE}</span>;
  }
  return (
    <>
      {locks.slice(0, NAMES_SHOWN).map((lock, position) => (
        <div key={position}>
          <LockLink lock={lock} />
        </div>
      ))}
      {locks.length > NAMES_SHOWN && (
        <Detail>and {formatCount(locks.length - NAMES_SHOWN)} more</Detail>
      )}
    </>
  );
}

const columns: Column<ProcessUse>[] = [
  {
    title: "Program",
    cell: ({ process }) => (
      <>
        <Text value={process?.program ?? ""} fallback="Not reported" />
        <Detail>
          <Text value={process?.host ?? ""} />
        </Detail>
      </>
    ),
  },
  { title: "PID", width: 7, cell: ({ process }) => process?.pid ?? NONE },
  { title: "UID", width: 6, cell: ({ process }) => process?.uid ?? NONE },
  { title: "Holds", cell: ({ locks }) => <LockNames locks={locks} /> },
  { title: "Waits for", cell: ({ waits }) => <LockNames locks={waits} /> },
];

export function AgentPage() {
  const { owner = "" } = useRoute().params;
  const polled = usePoll([owner], (api) => loadAgent(api, owner));
  const partialHint = `Of the first ${ROWS_MAX} locks and waits. The sessions list all of them.`;
  return (
    <>
      <PageHeader title={owner || "Agent"} parent={{ view: "agents", label: "Agents" }}>
        The processes that hold or wait for a lock on this agent's shared sessions.
      </PageHeader>
      <Loaded from={polled}>
        {({ sessions, processes, partial }) => (
          <div class="stack">
            <Card title="Processes" hint={partial && partialHint}>
              <Table
                label="Processes"
                columns={columns}
                rows={processes}
                keyOf={(use) => use.key}
                empty={<Empty icon="agent" title="No process holds or waits for a lock" />}
              />
            </Card>
            <Card title="Shared sessions" hint="One for each identity and namespace">
              <SessionTable
                sessions={sessions}
                empty={<Empty icon="session" title="This agent has no open session" />}
              />
            </Card>
          </div>
        )}
      </Loaded>
    </>
  );
}
