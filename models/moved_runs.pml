/*
 * The records of runs of one domain while it moves from its owner to a successor.
 *
 * Modelled: the copy in rule G7 of docs/internals/protocols/regions.md, which region/run_sender,
 * region/domain_handover and core/domains/run_copies implement.
 *
 * The owner records and forgets runs until its log releases the domain. Its leader sends them in
 * pieces of one record. Any piece that was ever sent may arrive at any time, and repeatedly. A
 * response may be lost or late, and the leader may change at any moment. The successor's log keeps
 * what it has committed, so a crash there only loses a response. A set of records is a bit mask, in
 * which record n is bit n.
 *
 * Proves: Whoever takes over the released domain has exactly the records that the owner had when it
 * released it.
 *
 * Bounds: N records are made, and FORGETS of them are forgotten. There is one move.
 *
 * Assumes: No log is lost. Only one region takes over, as regions.pml shows.
 *
 * Leaves out: expiry, promotions, and cancelling, which raises the version as forgetting does.
 *
 * Planted errors, each a -D that must be found:
 *   plant SKIPS_LAST_RUNS  the tier learns of the release before the last records have arrived
 *   plant KEEPS_FORGOTTEN  forgetting a record does not start the copy again
 *   plant LATE_PIECE_RESETS  a piece of an older version replaces the copy
 *   plant ACCEPTS_LATE_RESPONSE  a response counts for a later version than that of its piece
 *   plant ANY_REGION_TAKES_OVER  a third region takes the domain that the successor has not taken
 * Other bounds:
 *   also N=5 FORGETS=1
 */

#ifndef N
#define N 3
#endif
#ifndef FORGETS
#define FORGETS 2
#endif

#define Must(rule, condition) assert(condition)
#define Bit(n) (1 << (n))
#define HasRunsAfter(n) ((records >> ((n) + 1)) != 0)
/* A piece is its version, the number that it continues from, and its record or 0. */
#define Piece(v, after, n) (((v) * (N + 1) + (after)) * (N + 1) + (n))
#define PIECES ((FORGETS + 1) * (N + 1) * (N + 1))

/* The owner's log. */
byte records;
byte last_number;
byte version;
byte forgets;
bool released;

/* Its leader. */
bool confirmed;
byte through;

/* The successor's log. */
byte copy;
byte copy_version;
byte copy_through;

/* The network. */
bit sent[PIECES];
bool responding;
byte response_version;
byte response_through;

mtype = { held, for_successor, for_owner };
mtype tier = held;

#define IsCopied ((records == 0 && version == 0) || (confirmed && !HasRunsAfter(through)))

inline Receive(v, after, n) {
  if
#ifdef LATE_PIECE_RESETS
  :: v != copy_version -> copy = 0; copy_through = 0; copy_version = v
#else
  :: v > copy_version -> copy = 0; copy_through = 0; copy_version = v
#endif
  :: else
  fi;
  if
  :: v == copy_version && after <= copy_through && n > copy_through ->
    copy = copy | Bit(n);
    copy_through = n
  :: else
  fi;
  responding = (v == copy_version);
  response_version = (responding -> v : 0);
  response_through = (responding -> copy_through : 0)
}

active proctype Regions() {
  byte i;
  do
  :: d_step {
      !released && last_number < N ->
      last_number++;
      printf("run %d is recorded\n", last_number);
      records = records | Bit(last_number)
    }
  :: atomic {
      !released && forgets < FORGETS && records != 0 ->
      select (i : 1 .. N);
      if
      :: records & Bit(i) ->
        printf("run %d is forgotten\n", i);
        records = records & ~Bit(i);
        forgets++;
#ifndef KEEPS_FORGOTTEN
        version++;
        confirmed = false;
        through = 0
#endif
      :: else
      fi;
      i = 0
    }
  :: d_step {
      tier == held && !IsCopied ->
      i = (HasRunsAfter(through) -> through + 1 : 0);
      do
      :: i != 0 && !(records & Bit(i)) -> i++
      :: else -> break
      od;
      printf("the leader sends run %d of version %d\n", i, version);
      sent[Piece(version, through, i)] = 1;
      i = 0
    }
  :: atomic {
      i = 0;
      do
      :: i < PIECES - 1 -> i++
      :: break
      od;
      if
      :: sent[i] ->
        printf("run %d of version %d arrives\n", i % (N + 1), i / (N + 1) / (N + 1));
        Receive(i / (N + 1) / (N + 1), i / (N + 1) % (N + 1), i % (N + 1))
      :: else
      fi;
      i = 0
    }
  :: d_step {
#ifdef ACCEPTS_LATE_RESPONSE
      responding ->
#else
      responding && response_version == version ->
#endif
      printf("the leader learns that the copy reaches %d\n", response_through);
      confirmed = true;
      through = response_through
    }
  :: d_step { printf("the owner's leader changes\n"); confirmed = false; through = 0 }
  :: d_step { !released -> printf("the log releases the domain\n"); released = true }
  :: d_step {
#ifdef SKIPS_LAST_RUNS
      released && tier == held && confirmed ->
#else
      released && tier == held && IsCopied ->
#endif
      printf("the tier names the successor\n");
      tier = for_successor
    }
  :: d_step { released && tier == held -> printf("the copy has stalled\n"); tier = for_owner }
  :: tier == for_successor ->
    printf("the successor takes over\n");
    Must(the successor has the records of the owner, copy == records);
    break
  :: tier != held -> printf("the owner takes the domain back with its records\n"); break
#ifdef ANY_REGION_TAKES_OVER
  :: tier != held ->
    printf("a third region takes over\n");
    Must(a region without a copy takes over only an empty domain, records == 0);
    break
#endif
  od
}
