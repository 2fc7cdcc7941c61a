/*
 * How fencing tokens keep increasing when a log is restored, recovered or lost.
 *
 * Modelled: src/service/core/recovery/token_floor, and the first token of a new log.
 *
 * Time is counted in the unit of the tokens, so the clock's reading is itself a token. A restore
 * starts from any backup or from nothing, with or without the newest backup beside it, and may
 * follow another restore at once. A recovery is a restore whose state is the data directory. A peer
 * may report a token of any age. A total loss begins a new log, which knows only the clock.
 *
 * The tokens are "lifted" if they are set above the true time. That takes a floor that was given by
 * hand, a clock that is ahead, a region's jump to another's ceiling, or an earlier lift.
 *
 * Proves: Every grant has a higher token than all earlier ones (I2), whatever the operator types
 * while the clock is accepted. Nothing else lifts the tokens, so that a service which has had none
 * of those events survives every restore and a total loss.
 *
 * Bounds: There are four ticks, two backups at a time, and two restores or losses.
 *
 * Assumes the following. A planted error shows that each of them is needed.
 * 1. A log grants at most one token in a tick (FAST_GRANTS).
 * 2. The clock at a restore is not behind, or so far that it is refused, and that of a new log is
 *    not behind at all (CLOCK_SLIGHTLY_BEHIND). Backups carry the true time (BACKUP_TIME_AHEAD).
 * 3. If a restore requires a floor, the operator types one that is high enough (LOW_WHEN_REQUIRED).
 * 4. After a lift, a restore knows of it: from a backup that was taken since, from a report since
 *    that is still above the clock, or from the ceiling if the lift was a jump (LIFT_IS_FORGOTTEN).
 *    A total loss does not follow a lift (LOSS_AFTER_LIFT).
 *
 * Leaves out: blocks, identities, and the reservation of tokens in etcd. The tokens of a region may
 * pass its ceiling here, as those of local namespaces do. regions.pml covers the domains.
 *
 * Planted errors, each a -D that must be found:
 *   plant FLOOR_FROM_OPERATOR  the floor is what the operator types, or the backup's token
 *   plant NO_CLOCK  the floor is the backup's token plus its growth, without the clock
 *   plant NO_GROWTH  a backup's token counts without what was granted since
 *   plant SAFETY_MARGIN  a margin is added to the growth, which lifts the tokens unnoticed
 *   plant KEEPS_OLD_TIME  a restored state keeps the time of its backup, so growth counts twice
 *   plant IGNORES_NEWER  the newest backup is not read if an older one is restored
 *   plant IGNORES_PEER  the token that a peer reports is not used
 *   plant REPORT_ALWAYS_GROWS  growth is also added to a report that is below the clock
 *   plant TRUSTS_CLOCK  a clock that is behind the backup is accepted
 *   plant NEW_LOG_AT_ONE  a new log begins with token 1
 *   plant CEILING_WITHOUT_GROWTH REGION=1  growth is added only to a ceiling above the clock
 *   plant NO_CEILING_NEEDED REGION=1  a region is restored although nobody knows its ceiling
 *   plant FAST_GRANTS  a log grants two tokens in a tick
 *   plant CLOCK_SLIGHTLY_BEHIND  the clock is behind the true time, but not behind the backup
 *   plant BACKUP_TIME_AHEAD  the clock is ahead while a backup is taken
 *   plant LOW_WHEN_REQUIRED  the operator types the backup's token when a floor is required
 *   plant LIFT_IS_FORGOTTEN  a restore knows nothing that is newer than a lift
 *   plant LOSS_AFTER_LIFT  everything is lost after a lift
 * Other bounds:
 *   also REGION=1
 *   deep RESTORES=3 TICKS=5
 */

#ifndef REGION
#define REGION 0
#endif
#ifndef RESTORES
#define RESTORES 2
#endif
#ifndef TICKS
#define TICKS 4
#endif
#define START 1
#define LEAD 2 /* How far a generous floor, a fast clock or a jump is ahead */
#define PLAUSIBLE (TICKS + LEAD) /* The greatest age of a backup at which the clock is believed */
#define FAR_AHEAD (START + TICKS + PLAUSIBLE + 2)

#define Must(rule, condition) assert(condition)
#define Max(a, b) ((a) > (b) -> (a) : (b))

/* `current` is hidden from a restore. It says that there has been no lift since. */
typedef Record { byte token; byte time; bit current };

#define NONE 0 /* This backup stays empty. */
#define OLD 1
#define NEW 2
Record backup[3];
Record report, ceiling;

byte now = START;
byte token;
byte restores;
#ifdef KEEPS_OLD_TIME
byte old_time;
#endif

/* Only the rules and the assumptions read these. */
byte granted;
bit lifted; /* The latest floor or jump was above the true time. */
bit explained; /* There has been an event that may lift the tokens. */

/* The inputs and results of one restore, which are 0 between restores. */
byte source, newest, clock, typed, floor_token;
bit has_peer, has_ceiling;

#define IS_FAR_AHEAD (clock > backup[newest].time + PLAUSIBLE)
#ifdef TRUSTS_CLOCK
#define IS_BEHIND (clock == 0)
#else
#define IS_BEHIND (clock == 0 || clock < backup[newest].time)
#endif
#ifdef NO_CEILING_NEEDED
#define REQUIRED (IS_BEHIND || IS_FAR_AHEAD)
#else
#define REQUIRED (IS_BEHIND || IS_FAR_AHEAD || REGION && !has_ceiling)
#endif

#ifdef SAFETY_MARGIN
#define MARGIN 1
#else
#define MARGIN 0
#endif
/* The most that grants can have added since a backup. */
#define GROWTH(b) (b != NONE && clock > backup[b].time -> clock - backup[b].time + MARGIN : 0)

/* Assumption 4 */
#define KNOWS_LIFT (backup[newest].current || newest != NONE && \
  (has_peer && report.current && report.token > clock || REGION && ceiling.current))

#define Raise(value) floor_token = Max(floor_token, value)

inline ChooseFloor() {
  floor_token = Max(typed, backup[source].token);
#ifndef FLOOR_FROM_OPERATOR
  clock = (IS_FAR_AHEAD -> 0 : clock);
#ifndef NO_CLOCK
  Raise(clock);
#endif
#if defined(NO_GROWTH)
  Raise(backup[newest].token);
#elif defined(IGNORES_NEWER)
  Raise(backup[source].token + GROWTH(source));
#else
  Raise(backup[newest].token + GROWTH(newest));
#endif
#if defined(REPORT_ALWAYS_GROWS)
  Raise(has_peer * (report.token + GROWTH(newest)));
#elif !defined(IGNORES_PEER)
  Raise(has_peer * (report.token + (report.token > clock) * GROWTH(newest)));
#endif
#ifdef CEILING_WITHOUT_GROWTH
  Raise(has_ceiling * (ceiling.token + (ceiling.token > clock) * GROWTH(newest)));
#else
  Raise(has_ceiling * (ceiling.token + GROWTH(newest)));
#endif
#endif
}

inline ContinueAt(value) {
  token = value;
  lifted = token > now;
  Must("only a stated event lifts the tokens", !lifted || explained);
  backup[OLD].current = 0; backup[NEW].current = 0; report.current = 0; ceiling.current = 0
}

inline ChooseInputs() {
  if
  :: source = NONE; newest = NONE
  :: backup[OLD].time -> source = OLD; newest = OLD
  :: backup[OLD].time -> source = OLD; newest = NEW
  :: backup[NEW].time -> source = NEW; newest = NEW
  fi;
#if REGION
  if :: has_ceiling = 1 :: skip fi;
#else
  if :: report.token -> has_peer = 1 :: skip fi;
#endif
  if
  :: clock = now
  :: clock = now + LEAD
  :: clock = FAR_AHEAD
  :: clock = (newest == NONE -> 0 : backup[newest].time - 1)
#ifdef CLOCK_SLIGHTLY_BEHIND
  :: clock = now - 1
#endif
  fi;
  if
#ifdef LOW_WHEN_REQUIRED
  :: typed = backup[newest].token
#else
  :: typed = REQUIRED * granted /* Assumption 3 */
#endif
  :: typed = granted + LEAD
  fi
}

inline Restore() {
  ChooseInputs();
  if
#ifndef LIFT_IS_FORGOTTEN
  :: lifted && typed < granted && !KNOWS_LIFT -> skip
#endif
  :: else ->
     restores++;
     printf("restore of token %d from time %d, beside token %d from time %d\n",
            backup[source].token, backup[source].time, backup[newest].token, backup[newest].time);
     printf("  the clock shows %d, a peer reports %d, the ceiling is %d, the operator types %d\n",
            clock, has_peer * report.token, has_ceiling * ceiling.token, typed);
     explained = explained || REGION || typed > now || clock > now && !IS_FAR_AHEAD;
     ChooseFloor();
     printf("  the floor is %d\n", floor_token);
#ifdef KEEPS_OLD_TIME
     old_time = backup[source].time;
#endif
     ContinueAt(floor_token)
  fi;
  source = 0; newest = 0; clock = 0; typed = 0; floor_token = 0; has_peer = 0; has_ceiling = 0
}

inline Grant() {
  token++;
  printf("token %d is granted\n", token);
  Must("I2", token > granted);
  granted = token
}

inline TakeBackup() {
  backup[OLD].token = backup[NEW].token;
  backup[OLD].time = backup[NEW].time;
  backup[OLD].current = backup[NEW].current;
  backup[NEW].token = token;
  backup[NEW].current = 1;
#if defined(KEEPS_OLD_TIME)
  backup[NEW].time = (old_time -> old_time : now);
#elif defined(BACKUP_TIME_AHEAD)
  backup[NEW].time = now + 1;
#else
  backup[NEW].time = now;
#endif
  printf("a backup has token %d and time %d\n", token, backup[NEW].time)
}

active proctype Service() {
end:
  do
  :: atomic {
       now < START + TICKS -> now++;
       printf("the time is %d\n", now);
       if
       :: skip
       :: Grant()
#ifdef FAST_GRANTS
       :: Grant(); Grant()
#endif
       fi
     }
  :: d_step { restores < RESTORES -> TakeBackup() }
#if REGION
  :: d_step {
       restores < RESTORES && !ceiling.token ->
       explained = 1;
       token = Max(token, now) + LEAD;
       ContinueAt(token);
       ceiling.token = token; ceiling.current = 1;
       printf("the region takes over a domain, and jumps to token %d\n", token)
     }
#else
  :: d_step { restores < RESTORES -> report.token = token; report.current = 1 }
#endif
  :: atomic { restores < RESTORES -> Restore() }
  :: d_step {
#ifndef LOSS_AFTER_LIFT
       !lifted &&
#endif
       restores < RESTORES -> restores++;
       printf("everything is lost, and a new log begins\n");
#ifdef NEW_LOG_AT_ONE
       ContinueAt(0)
#else
       ContinueAt(now)
#endif
     }
  od
}
