/*
 * Operations that finish late: rules O24 to O26 of docs/internals/protocols/orders.md. orders.pml
 * shows that an operation takes effect at most once, so a commit is a single step here.
 *
 * The default run follows a reservation. Its buyer sends two changes and a confirmation, each as
 * soon as the one before is stored, and the reservation may expire at any moment. The run with
 * STOCK=1 follows a shelf. Its clerk sends deliveries and counts in the same way, while units are
 * sold.
 *
 * Proves: A reservation does not expire while a request for it is stored and pending, and its
 * requests take effect in the order in which they were accepted (O25). The service never has more
 * units than the shelf, and a count loses no delivery that was booked (O26).
 *
 * Bounds: Three requests for the reservation. Three requests of the clerk, and up to 4 units.
 *
 * Leaves out: the single commit, which stores nothing as pending; shards; requests that arrive within
 * a second of each other, which may take effect in either order; and restores.
 *
 * Planted errors, each a -D that must be found:
 *   plant IGNORES_CLAIMS  an expiry does not look at the claims
 *   plant NO_CLAIM_CONDITION  an expiry does not require that the claims are those that it read
 *   plant NO_ABSENCE_CONDITION  an expiry does not require that a claimed key still has no record
 *   plant ANY_ORDER  a request does not wait for those that it found claimed
 *   plant IGNORES_SALES STOCK=1  a count does not subtract the sales since it arrived
 *   plant IGNORES_COUNTS STOCK=1  a receipt is booked although a count came in between
 *   plant IGNORES_RECEIPTS STOCK=1  a count is booked although a receipt came in between
 * Other bounds:
 *   also STOCK=1
 */

#ifndef STOCK
#define STOCK 0
#endif
#define REQUESTS 3

#define Must(rule, condition) assert(condition)

/* States of an operation's record */
#define ABSENT 0
#define PENDING 1
#define ENDED 2

byte record[REQUESTS];

#if !STOCK

bool held = true;
byte seq;
byte claims; /* Requests claim in their order, so this number stands for the set. */
byte last_applied;

/* Any instance finishes a stored request. A refused transaction is planned again. */
proctype Finish(byte me) {
  byte read_seq;
  byte other;
  do
  :: atomic { read_seq = seq; other = 0 }
#ifndef ANY_ORDER
    do
    :: other < me -> record[other] != PENDING; other++
    :: else -> break
    od;
#endif
    atomic {
      if
      :: !held -> record[me] = ENDED; break
      :: held && read_seq == seq ->
        printf("request %d is committed\n", me);
        Must(requests take effect in the order of their acceptance, last_applied <= me);
        last_applied = me;
        seq++;
        held = (me < REQUESTS - 1);
        record[me] = ENDED;
        break
      :: else
      fi
    }
  od
}

active proctype Buyer() {
  byte next;
  do
  :: next < REQUESTS ->
    atomic { printf("request %d claims the reservation\n", next); claims = claims + held }
    atomic { printf("request %d is stored\n", next); record[next] = PENDING; run Finish(next); next++ }
  :: else -> break
  od
}

#define IsPending(i) (record[i] == PENDING)
#ifdef NO_ABSENCE_CONDITION
#define StillAbsent(i) true
#else
#define StillAbsent(i) (!read_absent[i] || record[i] == ABSENT)
#endif
#ifdef NO_CLAIM_CONDITION
#define SameClaims true
#else
#define SameClaims (read_claims == claims)
#endif

active proctype Expiry() {
  byte read_seq;
  byte read_claims;
  bool read_absent[REQUESTS];
  byte i;
  do
  :: atomic { held -> read_seq = seq; read_claims = claims; i = 0 }
#ifndef IGNORES_CLAIMS
    do
    :: atomic { i < read_claims && !IsPending(i) -> read_absent[i] = (record[i] == ABSENT); i++ }
    :: i == read_claims -> break
    od;
#endif
    atomic {
      if
      :: held && read_seq == seq && SameClaims && StillAbsent(0) && StillAbsent(1) && StillAbsent(2) ->
        printf("the reservation expires\n");
        Must(no stored request is overtaken, !IsPending(0) && !IsPending(1) && !IsPending(2));
        held = false
      :: else
      fi
    }
  :: !held -> break
  od
}

#else

short shelf = 2; /* The physical units that are not sold */
short booked = 2;
byte sold;
byte resets;
byte corrections;
byte unbooked; /* Deliveries that are pending or have failed */

proctype Receive(byte seen_resets) {
  atomic {
    if
#ifndef IGNORES_COUNTS
    :: resets != seen_resets -> printf("a receipt is overtaken\n")
#endif
    :: else -> printf("a receipt is committed\n"); booked++; corrections++; unbooked--
    fi;
    Must(every unit on sale is on the shelf, booked <= shelf)
  }
}

proctype Count(byte counted; byte seen_sold; byte seen_corrections) {
  atomic {
    if
#ifndef IGNORES_RECEIPTS
    :: corrections != seen_corrections -> printf("a count is overtaken\n")
#endif
    :: else ->
      printf("the count of %d is committed\n", counted);
#ifdef IGNORES_SALES
      booked = counted;
#else
      booked = counted - (sold - seen_sold);
#endif
      resets++;
      corrections++
    fi;
    Must(every unit on sale is on the shelf, booked <= shelf);
    Must(a count loses no delivery, booked + unbooked >= shelf)
  }
}

active proctype Clerk() {
  byte sent;
  do
  :: atomic { sent < REQUESTS && shelf < 4 -> sent++; shelf++; unbooked++; run Receive(resets) }
  :: atomic { sent < REQUESTS -> sent++; run Count(shelf, sold, corrections) }
  :: else -> break
  od
}

active proctype Buyers() {
end:
  do
  :: atomic { booked > 0 -> printf("a unit is sold\n"); booked--; shelf--; sold++ }
  od
}

#endif
