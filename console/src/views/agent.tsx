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
import { fillPage, PAGE_ROWS } from "../logic/paging";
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
  // Not every lock of a process is on a shared session, so the locks are found by their host.
  const host = owner.replace(/^agent@/, "");
  const none = { rows: [], next: "" };
  const [{ rows: sessions }, locks, waits] = await Promise.all([
    fillPage(exactly),
    host ? fillPage(lists.locks(api, { host }), "", ROWS_MAX) : none,
    host ? fillPage(lists.waits(api, { host }), "", ROWS_MAX) : none,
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
  const partialHint = `Of the first ${ROWS_MAX} locks and waits. The shared sessions list more.`;
  return (
    <>
      <PageHeader title={owner || "Agent"} parent={{ view: "agents", label: "Agents" }}>
        The processes of this host that hold or wait for a lock.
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
