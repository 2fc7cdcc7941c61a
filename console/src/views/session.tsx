import { useRef } from "preact/hooks";
import type { Api } from "../api/client";
import * as lists from "../api/lists";
import type { Session } from "../api/locks";
import { Card, Empty, PageHeader, Tile } from "../components/layout";
import { Loaded } from "../components/loaded";
import { LockTable, WaitTable } from "../components/lock_tables";
import { ScopeNote } from "../components/scope_note";
import { SessionOwner } from "../components/session_table";
import { Paged } from "../components/table";
import { Text } from "../components/text";
import { Countdown } from "../components/time";
import { formatCount, formatDuration } from "../logic/format";
import { fillPage } from "../logic/paging";
import { usePoll } from "../state/polling";
import { useRoute } from "../state/router";
import { useService } from "../state/service";

/** Polls a session with its locks and waits. The result is null once the session has ended. */
function useSession() {
  const { fp = "", number, page, waits: waitsPage } = useRoute().params;
  // The search by fingerprint is slow, so it runs only once. Null means that it found nothing.
  const known = useRef<string | null | undefined>(fp === "" ? null : number);
  return usePoll([page, waitsPage], async (api: Api) => {
    if (known.current === null) {
      return null;
    }
    const query = known.current ? { session_number: known.current } : { session_fp: fp };
    const [session] = (await fillPage(lists.sessions(api, query), "", 1)).rows;
    if (session?.session_fp !== fp) {
      known.current ??= null;
      return null;
    }
    const { session_number } = session;
    known.current = session_number;
    const none = { rows: [], next: "" };
    const [locks, waits] = await Promise.all([
      session.holds > 0 ? fillPage(lists.locks(api, { session_number, order: "AGE" }), page) : none,
      session.waits > 0 ? fillPage(lists.waits(api, { session_number }), waitsPage) : none,
    ]);
    return { session, locks, waits };
  });
}

function Tiles({ session }: { session: Session }) {
  return (
    <dl class="tiles">
      <Tile label="Lease left" hint={`Each keepalive restores ${formatDuration(session.ttl)}`}>
        <Countdown large left={session.remaining} total={session.ttl} />
      </Tile>
      <Tile label="Locks" hint="They end with the session">
        {formatCount(session.holds)}
      </Tile>
      <Tile label="Waits" hint="Requests in a queue">
        {formatCount(session.waits)}
      </Tile>
    </dl>
  );
}

function Ended() {
  const { identity } = useService();
  return (
    <div class="stack">
      <ScopeNote />
      <div class="card">
        <Empty icon="session" title="This session is not open">
          It was closed or has expired, or you cannot see it here.
          {identity.audit_log && " The audit log has its history under the same fingerprint."}
        </Empty>
      </div>
    </div>
  );
}

export function SessionPage() {
  const polled = useSession();
  const session = polled.data?.session;
  const title = `Session ${useRoute().params.fp ?? ""}`;
  return (
    <>
      <PageHeader title={title} parent={{ view: "sessions", label: "Sessions" }}>
        {session && (
          <span>
            Owner <SessionOwner session={session} />, identity <Text value={session.principal} />,
            namespace {session.namespace}
          </span>
        )}
      </PageHeader>
      <Loaded from={polled}>
        {(data) =>
          data === null ? (
            <Ended />
          ) : (
            <div class="stack">
              <Tiles session={data.session} />
              <Card title="Locks" hint="The oldest first">
                <Paged page={data.locks} noun="lock">
                  <LockTable
                    locks={data.locks.rows}
                    empty={<Empty icon="lock" title="This session holds no lock" />}
                  />
                </Paged>
              </Card>
              <Card title="Waits">
                <Paged page={data.waits} noun="wait" parameter="waits">
                  <WaitTable
                    waits={data.waits.rows}
                    empty={<Empty icon="wait" title="This session waits for nothing" />}
                  />
                </Paged>
              </Card>
            </div>
          )
        }
      </Loaded>
    </>
  );
}
