/*
 * How the log is trimmed while machines join and leave.
 *
 * Modelled: src/service/replication/trim_plan and log_trimmer, and the checks of copies in
 * src/service/cluster.
 *
 * The log has two points at which it can be trimmed. The leader plans a trim from the node records,
 * and a supervisor plans a change of the members from the records and the trim record. Either may
 * take effect at any later time. The leader may leave any node out, as it does one that is down.
 *
 * Proves: Every majority of the voters has a machine whose snapshot the log continues (I15).
 *
 * Bounds: There are three to five voters, and two changes of the members.
 *
 * Assumes: The members change one at a time. No disk is lost or damaged.
 *
 * Leaves out: founding and recovery, before which nothing is trimmed.
 *
 * Planted errors, each a -D that must be found:
 *   plant TWO_COPIES  two snapshots are enough for a trim
 *   plant IGNORES_NEW_NODE  a trim still applies after another node has registered
 *   plant PROMOTES_WITHOUT_COPY  a learner is promoted before it has a snapshot
 *   plant REMOVAL_IGNORES_COPIES START=5  a member is removed whatever the others have
 *   plant IGNORES_REMOVED_NODE START=5  a trim still applies after a holder's record was deleted
 * Other bounds:
 *   also START=4
 *   also START=5
 */

#define N 5
#define POINTS 2
#ifndef START
#define START 3
#endif

#define Must(rule, condition) assert(condition)

/* Sets of machines are bit masks. */
#define SIZE(s) (((s) & 1) + ((s) >> 1 & 1) + ((s) >> 2 & 1) + ((s) >> 3 & 1) + ((s) >> 4 & 1))
/* Whether each majority of these voters has a whole copy. */
#define COVERED(s) (2 * SIZE((s) & ~reached[trimmed]) <= SIZE(s))

byte voters = (1 << START) - 1;
byte records = (1 << START) - 1;
byte reached[POINTS + 1] = 0; /* The machines that have a snapshot at this point or a later one. */
byte trimmed;
byte planned; /* The trim that is in flight, or 0. */
byte holders; /* The machines that it relies on. */
byte changing; /* The machine that joins or leaves, or 0. */
byte changes;

proctype Machine(byte me) {
  byte point;
end:
  do
  :: atomic { (records & me) && point < POINTS -> point++; reached[point] = reached[point] | me }
  od
}

#ifdef REMOVAL_IGNORES_COPIES
#define MAY_LEAVE(m) true
#else
#define MAY_LEAVE(m) COVERED(voters & ~(m))
#endif

proctype Supervisor(byte me) {
end:
  do
  :: atomic {
       !changing && changes < 2 && !(voters & me) ->
       changing = me; changes++; records = records | me;
       printf("the node of learner %d registers\n", me);
#ifndef IGNORES_NEW_NODE
       planned = 0; holders = 0
#endif
     }
#ifndef PROMOTES_WITHOUT_COPY
     (reached[trimmed] & me);
#endif
     atomic { voters = voters | me; changing = 0; printf("%d is promoted\n", me) }
  :: atomic {
       !changing && changes < 2 && (voters & me) && SIZE(voters) > 3 && MAY_LEAVE(me) ->
       changing = me; changes++
     }
     atomic { voters = voters & ~me; printf("%d is removed\n", me) }
     atomic {
       records = records & ~me; changing = 0;
#ifndef IGNORES_REMOVED_NODE
       planned = ((holders & me) -> 0 : planned); holders = (planned -> holders : 0)
#endif
     }
  od
}

#ifdef TWO_COPIES
#define ENOUGH(s) (SIZE(s) >= 2)
#else
#define ENOUGH(s) (2 * SIZE(s) > SIZE(records))
#endif

proctype Checker() {
  Must("every majority has a whole copy", COVERED(voters))
}

init {
  atomic {
    byte m;
    reached[0] = (1 << N) - 1;
    run Checker();
    for (m : 0 .. N - 1) { run Machine(1 << m); run Supervisor(1 << m) }
  }
end:
  do
  :: atomic {
       !planned && trimmed < POINTS && ENOUGH(reached[trimmed + 1] & records) ->
       planned = trimmed + 1; holders = reached[planned] & records;
       printf("a trim is planned behind the set %d\n", holders)
     }
  :: atomic { planned -> trimmed = planned; planned = 0; holders = 0; printf("it is trimmed\n") }
  od
}
