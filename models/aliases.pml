/*
 * What one name means in a region whose log can be lost at any moment: a local namespace, or an
 * alias of a namespace in a domain.
 *
 * Modelled: rule G13 of docs/internals/protocols/regions.md, which region/alias_recorder and
 * region/alias_restorer implement, and the part of G12 that is in region/token_raiser.
 *
 * Locks are granted under the name, locally or in the domain, and each lasts P ticks. An operator
 * creates and removes the alias. The log may be replaced by any older one, so the new log has the
 * alias or not, whatever the lost one had. Only what is left of times is counted, so runs have no
 * bound.
 *
 * Proves: No local lock is granted while a lock through the alias is held, and nothing is forwarded
 * while a local lock is held. A name that was an alias when the log was lost is not served locally.
 * No local token is below those of a lost log.
 *
 * Bounds: A lock lasts two or three ticks, and the alias has only one possible target.
 *
 * Assumes: An operator who confirms the aliases is right.
 *
 * Leaves out: late writes to the global tier, which are guarded as in regions.pml, and the block after
 * a recovery, which keeps old and new local locks apart.
 *
 * Planted errors, each a -D that must be found:
 *   plant TRUSTS_BACKUP  a restored log serves the name as its backup has it
 *   plant LOG_FIRST  the log applies a change before the tier has heard of it
 *   plant NO_WAIT_IN_DOUBT  an alias that was being changed is restored at once
 *   plant FORGETS_REMOVAL  the tier forgets a removed alias while its locks may be held
 *   plant TRUSTS_OLD_RECORD  a record is used although a released leader has led since
 *   plant KEEPS_LOW_TOKENS  a new log takes the region's record before it has raised its tokens
 * Other bounds:
 *   also P=3
 */

#ifndef P
#define P 2
#endif

#define Must(rule, condition) assert(condition)
#define Down(a) ((a) > 0 -> (a) - 1 : 0)

/* The tier's entry for the name. `unknown`: the region's record has lost its mark. */
mtype = { absent, in_use, changing, removed, unknown };
mtype entry = absent;
byte keep;      /* for how long the entry `removed` is kept */
bool announced; /* the leader has a change under way */

/* Whether the region's record in the tier still names the lost log, and so has its ceiling. */
bool record_is_old;

/* The log. */
bool tokens_are_low; /* below the ceilings that the tier had when the last log was lost */
bool settled = true;
bool is_alias;
byte block; /* the name grants nothing locally, after a removal */
byte wait;  /* of the leader that restores the entry */

/* Only for the rules: what is left of the locks that clients hold, and whether the name was an alias
 * when the last settled log was lost. */
byte local_left;
byte domain_left;
bool lost_alias;

inline Change() {
  if
  :: is_alias -> printf("the alias is removed\n"); is_alias = false; block = P
  :: !is_alias && local_left == 0 && block == 0 -> printf("the alias is created\n"); is_alias = true
  :: else -> printf("the log refuses the alias\n")
  fi
}

active proctype Region() {
end:
  do
  :: d_step {
      printf("a tick\n");
      local_left = Down(local_left);
      domain_left = Down(domain_left);
      block = Down(block);
      keep = Down(keep);
      wait = Down(wait)
    }
  :: d_step {
      settled && !is_alias && block == 0 ->
      printf("a local lock is granted\n");
      Must(no local grant while a lock through the alias is held, domain_left == 0);
      Must(a name that was an alias is not served locally, !lost_alias);
      Must(local tokens are above those of a lost log, !tokens_are_low);
      local_left = P
    }
  :: d_step {
      settled && is_alias ->
      printf("a lock is granted through the alias\n");
      Must(nothing is forwarded while a local lock is held, local_left == 0);
      domain_left = P
    }
  :: d_step {
      settled && !announced ->
      printf("a change is announced\n");
#ifndef LOG_FIRST
      entry = changing;
      keep = 0;
#endif
      announced = true
    }
  :: d_step { announced -> Change(); announced = false; lost_alias = false }
  :: d_step { announced -> printf("the change is given up\n"); announced = false }
  :: d_step {
      settled && !announced ->
      printf("the leader records what its log says\n");
      if
      :: is_alias -> entry = in_use; keep = 0
#ifdef FORGETS_REMOVAL
      :: else -> entry = absent
#else
      :: !is_alias && (entry == absent || (entry == removed && keep == 0)) -> entry = absent
      :: !is_alias && entry == removed && keep > 0
      :: else -> entry = removed; keep = P
#endif
      fi
    }
  :: d_step {
      settled && !announced && !is_alias && local_left == 0 && block == 0 ->
      printf("a released leader creates the alias\n");
      is_alias = true;
#ifndef TRUSTS_OLD_RECORD
      entry = unknown;
      keep = 0
#endif
    }
  :: atomic {
      printf("the log is lost, or its new leader starts again\n");
      lost_alias = (settled -> is_alias : lost_alias);
      if
      :: is_alias = true
      :: is_alias = false
      fi;
      announced = false;
      block = 0;
#ifndef TRUSTS_BACKUP
      if
      :: tokens_are_low = true; record_is_old = true
      :: skip
      fi;
#endif
#ifndef TRUSTS_BACKUP
      settled = false;
#endif
#ifdef NO_WAIT_IN_DOUBT
      wait = (entry == removed -> P : 0)
#else
      wait = (entry == removed || entry == changing -> P : 0)
#endif
    }
  :: d_step {
      record_is_old && tokens_are_low ->
      printf("the log raises its tokens above the ceilings\n");
      tokens_are_low = false
    }
  :: d_step {
#ifdef KEEPS_LOW_TOKENS
      record_is_old ->
#else
      record_is_old && !tokens_are_low ->
#endif
      printf("the log takes the region's record\n");
      record_is_old = false
    }
  :: d_step {
      !settled && !record_is_old && entry != unknown && wait == 0 ->
      printf("the entry is restored\n");
      is_alias = (entry == in_use || entry == changing);
      settled = true
    }
  :: d_step {
      !settled && !record_is_old && entry == unknown ->
      printf("an operator sets the alias as it was, and confirms it\n");
      is_alias = lost_alias;
      block = domain_left;
      settled = true
    }
  od
}
