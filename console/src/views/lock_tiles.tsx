// The figures at the top of a lock's page.
import type { LockDescription, Sharing } from "../api/locks";
import { Bar, Tile } from "../components/layout";
import { LeaseCountdown } from "../components/lock_tables";
import { Age, Countdown, Time } from "../components/time";
import { formatCount, NONE } from "../logic/format";

function LeaseTile({ lock }: { lock: LockDescription }) {
  const { holder } = lock;
  if (lock.state === "IN_DELAY") {
    return (
      <Tile label="Lock-delay left" hint="Nobody gets the lock before then">
        <Countdown large left={lock.delay_left} />
      </Tile>
    );
  }
  const hint = holder?.revoking ? "It can no longer be renewed" : "Unless it is renewed";
  return (
    <Tile label="Lease left" hint={holder && hint}>
      {holder ? <LeaseCountdown large holder={holder} /> : NONE}
    </Tile>
  );
}

function ExclusiveTiles({ lock }: { lock: LockDescription }) {
  const { holder } = lock;
  const since = holder?.since && (
    <>
      Since <Time value={holder.since} />
    </>
  );
  return (
    <>
      <Tile label="Held for" hint={since}>
        {holder ? <Age value={holder.held_for} /> : NONE}
      </Tile>
      <LeaseTile lock={lock} />
      <Tile label="Fencing token" hint={holder && "It rises with each grant"}>
        <span class="fencing-token">{holder?.fencing_token ?? NONE}</span>
      </Tile>
    </>
  );
}

function SharedTiles({ lock, sharing }: { lock: LockDescription; sharing: Sharing }) {
  const { holders, delayed_holds, permits_in_use, limit } = sharing;
  const oldest = lock.holder && (
    <>
      The oldest for <Age value={lock.holder.held_for} />
    </>
  );
  const limitHint = limit > 0 ? "The lowest limit of any hold applies" : "No hold has a limit";
  return (
    <>
      <Tile label="Holders" hint={oldest}>
        {formatCount(holders)}
      </Tile>
      <Tile label="Permits in use" hint={limitHint}>
        {formatCount(permits_in_use)}
        {limit > 0 && (
          <>
            {` of ${formatCount(limit)}`}
            <Bar
              fraction={permits_in_use / limit}
              tone={permits_in_use >= limit ? "warning" : undefined}
            />
          </>
        )}
      </Tile>
      <Tile
        label="Holds in lock-delay"
        hint="They keep their permits and slots"
        tone={delayed_holds > 0 ? "warning" : undefined}
      >
        {formatCount(delayed_holds)}
      </Tile>
    </>
  );
}

export function LockTiles({ lock }: { lock: LockDescription }) {
  const { queue, sharing } = lock;
  const longest = queue[0] && (
    <>
      The first for <Age value={queue[0].waiting_for} />
    </>
  );
  return (
    <dl class="tiles">
      {sharing ? <SharedTiles lock={lock} sharing={sharing} /> : <ExclusiveTiles lock={lock} />}
      <Tile label="Waiting" hint={longest} tone={queue.length > 0 ? "warning" : undefined}>
        {formatCount(lock.queue_length)}
      </Tile>
    </dl>
  );
}
