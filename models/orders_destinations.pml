/*
 * Several destinations of events: rules O10 and O23 of docs/internals/protocols/orders.md.
 *
 * The model follows the events of one order. The store begins with the destination OLD alone. An
 * instance then registers OLD and NEW, and an operator may replay events to one of them, and drop
 * NEW again. Each read and each write of a relay is its own step, so a relay can act on what it read
 * any time ago. That covers late copies of a write, and instances that have different lists.
 *
 * Proves: An event is kept until each destination has it. A destination gets the events of an order in
 * sequence. A destination that is down does not delay another.
 *
 * Bounds: The order has 2 events, and there are three relays.
 *
 * Leaves out: retention and manual review, which the simulator covers.
 *
 * Planted errors, each a -D that must be found:
 *   plant SHARED_MARK  an acknowledgement removes the delivery records of all destinations
 *   plant WAITS_FOR_OTHERS  an event is distributed only when all destinations have the one before it
 *   plant LIST_FIRST  the registered names are read before the events are looked for
 *   plant FORGETS_RECORDS  an event is sent directly, although the one before it was distributed
 *   plant IGNORES_OUTBOX  a delivery record is sent while the event before it is not yet distributed
 *   plant RECORD_FIRST  the delivery record of an earlier event is read before that event
 */

#ifndef SEQS
#define SEQS 2 /* The highest seq */
#endif

#define Must(rule, condition) assert(condition)
#define Bit(n) (1 << (n))
#define Has(set, n) (((set) & Bit(n)) != 0)
#define Add(set, n) set = set | Bit(n)
#define Remove(set, n) set = set & ~Bit(n)

#define OLD 0
#define NEW 1
#define BOTH (Bit(OLD) | Bit(NEW))

/* The store. All but the first two are sets of seq. */
byte committed;
byte registered; /* A set of destinations */
byte unsent;
byte distributed;
byte records[2];

/* Only for the rules */
byte owed[2];     /* Committed while the destination was in use */
byte replayed[2]; /* Replayed to the destination */
byte acknowledged[2];

#define Kept(d) (((owed[d] | replayed[d]) & ~(acknowledged[d] | unsent | records[d])) == 0)

inline CheckKept() {
  Must(an event is kept until each destination has it, Kept(OLD) && Kept(NEW))
}

inline Send(d) {
  printf("destination %d acknowledges event %d\n", d, seq);
  Must(a destination gets the events of an order in sequence,
       !Has(owed[d], seq - 1) || Has(acknowledged[d], seq - 1));
  Add(acknowledged[d], seq)
}

#ifdef WAITS_FOR_OTHERS
#define MayDistribute (Has(unsent, seq) && !Has(records[OLD] | records[NEW], seq - 1))
#else
#define MayDistribute Has(unsent, seq)
#endif

/* One pass over the order's own events. It sends them directly, or distributes them. */
inline RelayEvents() {
#ifdef LIST_FIRST
  names = registered;
  last = committed;
#else
  last = committed;
  names = registered;
#endif
  direct = names != BOTH;
  for (seq : 1 .. last) {
    if
    :: !Has(unsent, seq) ->
#ifndef FORGETS_RECORDS
      if
      :: Has(distributed, seq) -> atomic { names = registered; direct = false }
      :: else
      fi
#else
      skip
#endif
    :: Has(unsent, seq) && direct ->
      atomic { Send(OLD) }
      atomic { Remove(unsent, seq); CheckKept() }
    :: Has(unsent, seq) && !direct ->
      if
      :: atomic {
        MayDistribute ->
        printf("event %d is distributed to the set %d\n", seq, names);
        Remove(unsent, seq);
        Add(distributed, seq);
        Add(records[OLD], seq);
        records[NEW] = records[NEW] | (Has(names, NEW) -> Bit(seq) : 0);
        CheckKept()
      }
      :: else -> break
      fi
    fi
  }
  atomic { seq = 0; last = 0; names = 0; direct = false }
}

/* One pass over the delivery records of destination d. */
inline RelayRecords(d) {
  for (seq : 1 .. SEQS) {
#if defined(RECORD_FIRST)
    found = Has(records[d], seq);
    waits = Has(unsent, seq);
#elif defined(IGNORES_OUTBOX)
    found = Has(records[d], seq);
#else
    waits = Has(unsent, seq);
    found = Has(records[d], seq);
#endif
    if
    :: found ->
      atomic { Send(d) }
      atomic {
        Remove(records[d], seq);
#ifdef SHARED_MARK
        Remove(records[1 - d], seq);
#endif
        CheckKept()
      }
    :: !found && (waits || seq >= last) -> break
    :: else
    fi
  }
  atomic { seq = 0; last = 0; found = false; waits = false }
}

active [2] proctype EventRelay() {
  byte seq, last, names;
  bool direct;
end:
  do
  :: unsent != 0 -> RelayEvents()
  od
}

/* The index names a record that exists, or that existed. Its seq is where the pass ends. */
active proctype RecordRelay() {
  byte seq, last;
  bit d;
  bool found, waits;
end:
  do
  :: atomic {
      (records[OLD] | records[NEW]) != 0 ->
      if
      :: records[OLD] != 0 -> d = OLD
      :: records[NEW] != 0 -> d = NEW
      fi;
      last = SEQS;
      do
      :: Has(records[d], last) -> break
      :: else -> last--
      od
    }
    RelayRecords(d)
  od
}

init {
  byte seq, last, names;
  bool direct, found, waits, has_replayed;
  do
  :: atomic {
    committed < SEQS ->
    committed++;
    printf("event %d is committed\n", committed);
    Add(unsent, committed);
    Add(owed[OLD], committed);
    owed[NEW] = owed[NEW] | (Has(registered, NEW) -> Bit(committed) : 0)
  }
  :: atomic { registered == 0 -> printf("both are registered\n"); registered = BOTH }
  :: atomic {
    registered == BOTH ->
    printf("the new destination is dropped\n");
    registered = Bit(OLD);
    records[NEW] = 0;
    owed[NEW] = 0;
    replayed[NEW] = 0
  }
  :: atomic {
    registered == BOTH && committed > 0 && !has_replayed ->
    has_replayed = true;
    select(seq : 1 .. committed);
    printf("event %d is replayed to the new destination\n", seq);
    Add(records[NEW], seq);
    Add(replayed[NEW], seq);
    seq = 0
  }
  :: atomic {
    committed == SEQS ->
    printf("the new destination stays down, and the relays make one pass\n");
    RelayEvents();
    last = SEQS;
    RelayRecords(OLD);
    Must(a destination that is down does not delay another, (owed[OLD] & ~acknowledged[OLD]) == 0);
    break
  }
  od
}
