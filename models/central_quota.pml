/*
 * What a central pool admits for one key whose plan changes, and when callers that wait get their
 * turns.
 *
 * Modelled: the rules R2, R3, R8, R10, R12 and R13 of docs/internals/protocols/quota-modes.md, which
 * src/service/core/central implements.
 *
 * The first run has two token buckets: that of the key, and one that all keys share. A request costs
 * one token of either or both, and may wait for up to WAIT ticks. The run with WINDOWS has the
 * counts of the key in the current and the previous window. Only what is left of times is counted,
 * so runs have no bound.
 *
 * The bound is checked for every interval at once: `level` is the most by which the turns of any
 * interval that ends now exceed what was refilled in it.
 *
 * Proves: The turns of any interval of length t take at most R t + B from a bucket (I11), and requests
 * for the same buckets get their turns in the order of their arrival. Turns that are outstanding at a
 * change of plan or a restore are exempt from both. A window admits no more than the key's limit, and
 * both counts are what the key has used.
 *
 * At any moment the plan can change, a response can be lost, or a backup can be restored. No bucket
 * refills while there is no leader. PAID_EARLY shows why a bucket pays as of the turn of its group.
 * Otherwise it refills while the caller sleeps, and admits a full burst at the same moment as that
 * caller.
 *
 * Bounds: Every cost is one token, limits are 1 to 3 tokens, and a request waits for up to 3 ticks.
 *
 * Leaves out: overrides, key limits, first days, clock jumps, refunds to token buckets, and the
 * downgrades and closed periods, which tests/model/billing_year_test.cc and the
 * simulator check.
 *
 * Planted errors, each a -D that must be found:
 *   plant NOT_RESERVED  a request is given a turn, but its buckets do not pay
 *   plant PAID_EARLY  each bucket pays as of its own turn, and not that of the group
 *   plant FIRST_TURN  a group has the earliest turn of its buckets, and not the latest
 *   plant OVERTAKES  a request that does not wait may take the tokens of reserved turns
 *   plant PLAN_REFILLS  a change of plan fills the bucket
 *   plant LEADER_FORGETS  a new leader does not know the reserved turns
 *   plant RETURNS_LOST  a turn is given back because its response may have been lost
 *   plant PLAN_FORGETS WINDOWS=1  a key starts a new count when its plan changes
 *   plant UNSTAMPED WINDOWS=1  a change of plan carries over a window that had ended
 *   plant CREDITS_NOW WINDOWS=1  a late refund lowers the count of the current window
 *   plant SKIPS_GAP WINDOWS=1  after an idle window, an older one is reported as the previous
 *   plant STOPS_AT_LIMIT WINDOWS=1  a charge is counted only up to the limit
 *   plant RESENDS WINDOWS=1  a take whose response was lost is sent again
 * Other bounds:
 *   also WINDOWS=1
 */

#ifndef WINDOWS
#define WINDOWS 0
#endif
#ifndef WAIT
#define WAIT 3
#endif

#define Must(rule, condition) assert(condition)
#define Less(a, b) ((a) > (b) -> (a) - (b) : 0)
#define Max(a, b) ((a) > (b) -> (a) : (b))
#define Min(a, b) ((a) < (b) -> (a) : (b))

bool has_plan;

#if !WINDOWS

/* Bucket 0 is that of the key, and bucket 1 is shared. A group is a set of buckets, as a bit mask. */
#define Rate(b) ((b) == 0 && has_plan -> 2 : 1)
#define Burst(b) ((b) == 0 -> (has_plan -> 3 : 1) : 2)
#define In(b) ((group >> (b)) & 1)
#define OwnTurn(b) ((Less(spent[b] + 1, Burst(b)) + Rate(b) - 1) / Rate(b))
#define Due(b, ticks) due[(b) * (WAIT + 1) + (ticks)]

/* The log. Reserved turns are part of what a bucket has spent. */
byte spent[2];

/* Only for the rules: the turns that callers sleep for, by bucket and by the ticks that are left,
 * and the latest turn of each group. */
byte due[2 * (WAIT + 1)];
byte level[2];
byte latest[4];

hidden byte b, i, turn, paid_at;

inline ActOnTurns() {
  for (b : 0 .. 1) {
    level[b] = level[b] + Due(b, 0);
    Must(the turns of an interval stay within the bound, Due(b, 0) == 0 || level[b] <= Burst(b));
    Due(b, 0) = 0
  }
  b = 0 /* A d_step must not end with a loop. */
}

/* State time stands still while there is no leader, but callers go on sleeping. */
inline Tick(has_leader) {
  for (b : 0 .. 1) {
    spent[b] = Less(spent[b], has_leader * Rate(b));
    level[b] = Less(level[b], Rate(b));
    for (i : 1 .. WAIT) { Due(b, i - 1) = Due(b, i) }
    Due(b, WAIT) = 0
  }
  for (i : 1 .. 3) { latest[i] = Less(latest[i], 1) }
  ActOnTurns()
}

/* Nothing recalls a turn, so those that are outstanding come on top of the bound. */
inline ExemptTurns(bucket) {
  for (i : 1 .. WAIT) { Due(bucket, i) = 0 }
  latest[1 << bucket] = 0;
  latest[3] = 0
}

inline Pay() {
#ifdef PAID_EARLY
  paid_at = OwnTurn(b);
#else
  paid_at = turn;
#endif
#ifdef NOT_RESERVED
  spent[b] = spent[b] + (turn == 0)
#else
  spent[b] = Max(spent[b], paid_at * Rate(b)) + 1
#endif
}

inline Take() {
  turn = Max(In(0) * OwnTurn(0), In(1) * OwnTurn(1));
#ifdef FIRST_TURN
  turn = (group == 3 -> Min(OwnTurn(0), OwnTurn(1)) : turn);
#endif
#ifdef OVERTAKES
  turn = (group == 1 && level[0] < Burst(0) -> 0 : turn);
#endif
  if
  :: turn > WAIT -> printf("a request for the buckets %d is refused\n", group)
  :: else ->
    printf("a request for the buckets %d has its turn in %d ticks, lost: %d\n", group, turn, lost);
    Must(requests for the same buckets keep their order, turn >= latest[group]);
    latest[group] = turn;
    for (b : 0 .. 1) {
      if
      :: In(b) -> Pay(); Due(b, turn) = Due(b, turn) + !lost
      :: else
      fi
    }
    ActOnTurns()
  fi
}

active proctype Pools() {
  byte group;
  bool lost;
end:
  do
  :: d_step { printf("a tick\n"); Tick(1) }
  :: d_step {
      printf("the leader changes\n");
#ifdef LEADER_FORGETS
      spent[0] = Min(spent[0], Burst(0));
#endif
#ifdef RETURNS_LOST
      spent[1] = Less(spent[1], latest[2] > 0);
#endif
    }
  :: d_step { printf("a tick without a leader\n"); Tick(0) }
  :: atomic {
      if :: group = 1 :: group = 2 :: group = 3 fi;
      if :: lost = false :: lost = true fi;
      d_step { Take(); group = 0; lost = false }
    }
  :: d_step {
      printf("the plan of the key is set or removed\n");
      has_plan = !has_plan;
#ifdef PLAN_REFILLS
      spent[0] = 0;
#endif
      ExemptTurns(0)
    }
  :: atomic {
      printf("a backup is restored, which adds one capacity to the bound\n");
      if :: has_plan = false :: has_plan = true fi;
      if :: spent[0] = 0 :: spent[0] = WAIT fi;
      if :: spent[1] = 0 :: spent[1] = WAIT fi;
      d_step { ExemptTurns(0); ExemptTurns(1); level[0] = 0; level[1] = 0 }
    }
  od
}

#else

#define Limit (has_plan -> 3 : 1)
#define COUNT_MAX 4

/* The log, which notices the end of a window only at the next command. */
byte count, previous;
byte ended; /* the windows that have ended since then, up to 2 */

/* Only for the rules: the costs less the refunds of each window, and the takes that callers know
 * to be admitted in the current one. */
byte used, used_before;
byte admitted;

inline Advance() {
#ifdef SKIPS_GAP
  previous = (ended == 0 -> previous : count);
#else
  previous = (ended == 0 -> previous : (ended == 1 -> count : 0));
#endif
  count = (ended == 0 -> count : 0);
  ended = 0
}

inline Take(lost) {
  Advance();
  if
  :: count < Limit ->
    printf("a take is admitted, lost: %d\n", lost);
#ifdef RESENDS
    count = count + lost;
#endif
    count++;
    used++;
    admitted = admitted + !lost;
    Must(a window admits no more than the limit of the key, admitted <= Limit)
  :: else -> printf("a take is refused\n")
  fi
}

active proctype Pool() {
end:
  do
  :: d_step {
      printf("the window ends\n");
      ended = Min(ended + 1, 2);
      used_before = used;
      used = 0;
      admitted = 0
    }
  :: d_step { Take(0) }
  :: d_step { Take(1) }
  :: d_step {
      used < COUNT_MAX ->
      printf("a charge\n");
      Advance();
#ifdef STOPS_AT_LIMIT
      count = count + (count < Limit);
#else
      count++;
#endif
      used++
    }
  :: d_step {
      printf("a refund names the current window\n");
      Advance();
      count = Less(count, 1);
      used = Less(used, 1);
      admitted = Less(admitted, 1)
    }
  :: d_step {
      printf("a refund names the previous window\n");
      Advance();
#ifdef CREDITS_NOW
      count = Less(count, 1);
#endif
      previous = Less(previous, 1);
      used_before = Less(used_before, 1)
    }
  :: d_step {
      printf("the plan of the key is set or removed\n");
#ifdef UNSTAMPED
      ended = 0;
#endif
      Advance();
#ifdef PLAN_FORGETS
      count = 0;
#endif
      has_plan = !has_plan
    }
  :: d_step {
      printf("the usage is read\n");
      Advance();
      Must(the counts are what the key has used, count == used && previous == used_before)
    }
  :: atomic {
      printf("a backup is restored, which adds one capacity to the bound\n");
      if :: has_plan = false :: has_plan = true fi;
      if :: count = 0 :: count = 2 fi;
      if :: ended = 0 :: ended = 1 fi;
      d_step {
        previous = 0;
        used = (ended == 0 -> count : 0);
        used_before = (ended == 0 -> 0 : count);
        admitted = 0
      }
    }
  od
}

#endif
