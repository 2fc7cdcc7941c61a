/*
 * How `holdfast cluster replace-ca` replaces the CA between machines.
 *
 * Modelled: src/programs/holdfast/replace_ca_command, src/service/cluster/setup/ca_replacement,
 * Issue in src/service/cluster/setup/authorities, and ReplaceFiles in
 * src/service/cluster/supervisor/control_server.
 *
 * In step 1 the machines trust the new CA, in step 2 they get new keys, and in step 3 they refuse
 * the old CA. The command may be interrupted at any point and repeated. A machine may crash or be
 * removed at any time. A removed machine keeps its key and its connections, until the other end
 * restarts. Only a restart is sure to load new files, but some listeners load them earlier, so the
 * rules must hold for both the stored and the loaded ones.
 *
 * A machine may handle a request after the command has stopped waiting for it. So the command reads
 * every machine's files before the survey, which then shows the restart that they have caused.
 *
 * A machine may be added and removed again between two runs, except during steps 1 to 3, when no
 * other command issues a certificate. The command records etcd's revision of the list, and replaces
 * the CA again if that has changed.
 *
 * Proves: Any two confirmed machines that run trust each other's certificates, and all of them
 * trust the administrator's. The command never has two machines restarting at once. Once it says
 * that other machines are locked out, no machine outside its list is trusted or connected.
 *
 * Bounds: There are three machines, of which one may be removed. A fourth was removed earlier, and
 * has copies of their first keys. It also gets the certificate of each machine that is added and
 * removed. Each machine has at most one late request, which is lost when the machine stops. The CA
 * is replaced up to twice.
 *
 * Assumes: StoreCredentials and Finish are atomic, and only one command runs at a time. Between
 * runs, a certificate for a new machine is issued only if that machine enters the list. The code
 * needs one more assumption that it does not enforce: a machine never handles a request from one
 * replacement of the CA after a request from the next (see STALE_REQUEST).
 *
 * Leaves out: the API's CA, regions, expiry, quorums, added machines that stay, the member IDs in
 * the record, and whether the command ever finishes.
 *
 * Planted errors, each a -D that must be found:
 *   plant EARLY_KEYS  a machine gets its new key before all machines trust the new CA
 *   plant EARLY_ADMIN  the administrator's certificate changes before step 1
 *   plant IGNORES_NEEDS_RESTART  the command passes over a machine that is about to restart
 *   plant NO_RESTART  in step 3 a machine loads its CAs without a restart
 *   plant NO_SECOND_ROUND  the CA is not replaced again after the list has changed
 *   plant OLD_KEY  the new certificate is for the old key
 *   plant SURVEY_FIRST  the command reads a machine's files after the survey
 *   plant NO_REVISION  the record holds only the list, so it misses an add that was undone
 *   plant STALE_REQUEST  a late request of step 3 undoes step 1 of the next replacement
 * Other bounds:
 *   deep ROUNDS=4
 */

#define N 3
#define THIEF N /* The machine that was removed earlier. */
#ifndef ROUNDS
#define ROUNDS 2
#endif

#define Must(rule, condition) assert(condition)

/* Sets of machines and of CAs are bit masks. A certificate is the bit of the CA that signed it. */
#define ALL ((1 << N) - 1)
#define HAS(set, m) ((set) >> (m) & 1)
#define EACH(rule) (rule(0) && rule(1) && rule(2))

/* A machine that is STOPPING still reports that it is healthy. One that is STARTING does not. */
#define HEALTHY 0
#define STOPPING 1
#define DOWN 2
#define STARTING 3

byte members = ALL;
byte state[N];
byte stored_cas[N] = 1, loaded_cas[N] = 1;
byte stored_cert[N + 1] = 1, loaded_cert[N] = 1; /* A removed machine keeps all that it has had. */
/* The CAs that a machine has trusted since its start. Their holders may still be connected. */
byte accepted_cas[N] = 1;
byte copied_keys = ALL; /* The machines whose key the thief has. */
byte restarting; /* The machines that the command has restarted, until they are healthy. */
byte announced; /* The list with which the command last said that others are locked out, or 0. */

/* The administrator's folder. */
byte current_ca = 1, next_ca, admin_cert = 1;
/*
 * The file ca/confirmed-machines, or 0. etcd's revision of the list only grows, so one bit says
 * that the recorded revision is old although the machines are the same.
 */
#define OLD_REVISION (1 << N)
byte record;
bool api_has_begun;

#define RUNS(m) (HAS(members, m) && state[m] != DOWN)
#define NEEDS_RESTART(m) (stored_cas[m] != loaded_cas[m] || stored_cert[m] != loaded_cert[m])

/* The files of a request that the command no longer waits for. */
byte late_cas[N], late_cert[N];

/* A file that is not in the request is 0. */
inline StoreFiles(m, cas, cert) {
  stored_cas[m] = (cas -> cas : stored_cas[m]);
  stored_cert[m] = (cert -> cert : stored_cert[m]);
  accepted_cas[m] = accepted_cas[m] | cas;
  printf("%d stores the CAs %d and the certificate %d\n", m, stored_cas[m], stored_cert[m])
}

inline RestartIfNeeded(m) {
#ifdef NO_RESTART
  loaded_cas[m] = (stored_cas[m] == next_ca -> next_ca : loaded_cas[m]);
#endif
  if
  :: NEEDS_RESTART(m) -> state[m] = STOPPING; restarting = restarting | 1 << m
  :: else
  fi
}

inline Stop(m) {
  state[m] = DOWN; accepted_cas[m] = 0; loaded_cas[m] = 0; loaded_cert[m] = 0;
  late_cas[m] = 0; late_cert[m] = 0
}

proctype Machine(byte me) {
end:
  do
  :: atomic { RUNS(me) -> Stop(me); printf("%d stops or crashes\n", me) }
  :: atomic {
       HAS(members, me) && state[me] == DOWN ->
       state[me] = STARTING; loaded_cas[me] = stored_cas[me]; loaded_cert[me] = stored_cert[me];
       accepted_cas[me] = stored_cas[me]; printf("%d starts\n", me)
     }
  :: atomic { state[me] == STARTING -> state[me] = HEALTHY; restarting = restarting & ~(1 << me) }
  :: atomic {
       members == ALL ->
       members = ALL & ~(1 << me); restarting = restarting & members;
       stored_cert[me] = stored_cert[me] | loaded_cert[me]; stored_cas[me] = 0; Stop(me);
       printf("%d is removed\n", me)
     }
  :: atomic {
       late_cas[me] || late_cert[me] ->
       printf("%d handles a late request\n", me);
       StoreFiles(me, late_cas[me], late_cert[me]); RestartIfNeeded(me);
       late_cas[me] = 0; late_cert[me] = 0
     }
  od
}

/* The command's memory, which an interruption clears. */
byte list, step, at, saw_restart, new_cas, new_cert;
byte todo; /* The machines that this pass has yet to ask. */
byte planned_cas[N], lacks_key; /* What the machines needed when their files were read. */

/* An interruption between two reads has the same effect as one after the last write. */
inline MayBeInterrupted() {
  if
  :: true
  :: goto interrupted
  fi
}

inline Begin() {
  if
  :: !next_ca && current_ca == 1 << ROUNDS -> goto interrupted /* This is the bound. */
  :: else -> next_ca = current_ca << 1
  fi
}

#ifdef EARLY_KEYS
#define GIVES_KEYS (step <= 2)
#else
#define GIVES_KEYS (step == 2)
#endif

/* GetCertificates, of which only what Plan needs is kept. */
inline ReadFiles(m) {
  planned_cas[m] = (step == 1 -> stored_cas[m] | next_ca : (step == 3 -> next_ca : 0));
  planned_cas[m] = (planned_cas[m] == stored_cas[m] -> 0 : planned_cas[m]);
  lacks_key = lacks_key | (GIVES_KEYS && !(stored_cert[m] & next_ca)) << m;
  printf("the command reads the CAs %d and the certificate %d of %d\n",
         stored_cas[m], stored_cert[m], m)
}

inline EndPass() {
  todo = 0; at = 0; saw_restart = 0; new_cas = 0; new_cert = 0;
  planned_cas[0] = 0; planned_cas[1] = 0; planned_cas[2] = 0; lacks_key = 0
}

/* PlanTrust and PlanKeys for the machine `at`. */
inline Plan() {
  new_cas = planned_cas[at];
  if
  :: HAS(lacks_key, at) ->
     new_cert = next_ca;
#ifndef OLD_KEY
     copied_keys = copied_keys & ~(1 << at);
#endif
     /* Certificates are public, so the thief can use each one whose key it has. */
     stored_cert[THIEF] = stored_cert[THIEF] | (HAS(copied_keys, at) -> next_ca : 0)
  :: else
  fi
}

inline Deliver() {
#ifndef STALE_REQUEST
  /* By assumption, this request does not overtake one from an earlier replacement. */
  late_cas[at] = (late_cas[at] & next_ca -> late_cas[at] : 0);
  late_cert[at] = late_cert[at] & next_ca;
#endif
  StoreFiles(at, new_cas, new_cert)
}

inline Send() {
  if
  :: RUNS(at) -> Deliver(); RestartIfNeeded(at)
  :: RUNS(at) -> Deliver() /* An error follows, and no restart. */
  :: !HAS(members, at) -> stored_cert[at] = stored_cert[at] | new_cert
  :: RUNS(at) ->
     late_cas[at] = new_cas; late_cert[at] = new_cert; printf("the request to %d times out\n", at)
  :: true /* The request is lost. */
  fi
}

#define FIRST(set) (HAS(set, 0) -> 0 : (HAS(set, 1) -> 1 : 2))
#define REST(set) ((set) & ((set) - 1))
#define RESPONDS(m) (!HAS(members, m) || state[m] != DOWN) /* A removed machine may, too. */
#ifdef NO_SECOND_ROUND
#define LIST_HAS_CHANGED false
#else
#define LIST_HAS_CHANGED (record != list)
#endif

active proctype Command() {
  bool is_new;

interrupted:
  atomic {
    list = 0; step = 0; is_new = false;
    if
    :: api_has_begun && !next_ca -> /* Authorities::Issue refuses while there is a next CA. */
       stored_cert[THIEF] = stored_cert[THIEF] | current_ca; announced = 0;
#ifndef NO_REVISION
       record = record | OLD_REVISION;
#endif
       printf("a machine is added with the certificate %d, and removed\n", current_ca)
    :: true
    fi
  }
  atomic { list = members; printf("the command runs with the list %d\n", list) }
  if
  :: !api_has_begun ->
     atomic { record = list; MayBeInterrupted() }
     atomic { Begin(); MayBeInterrupted() }
     atomic { api_has_begun = true; MayBeInterrupted() }
  :: else
  fi;

round:
  if
  :: next_ca || LIST_HAS_CHANGED ->
     atomic { is_new = !next_ca; Begin(); MayBeInterrupted() }
     atomic { record = (is_new -> list : record); is_new = false; step = 1 }
#ifdef EARLY_ADMIN
     admin_cert = next_ca
#endif
  :: else -> step = 4 /* It waits like the others, but the API's files need no restart. */
  fi;

  /*
   * Advance. The machines may change between any two requests. A pass that fails before it sends
   * anything has no effect, so the model waits where the code starts again.
   */
advance:
  atomic { MayBeInterrupted(); todo = list }
#ifndef SURVEY_FIRST
  do
  :: atomic {
       RESPONDS(FIRST(todo)) ->
       ReadFiles(FIRST(todo)); todo = REST(todo);
       if
       :: !todo -> todo = list; break
       :: else
       fi
     }
  od;
#endif
  do
  :: atomic {
       state[FIRST(todo)] <= STOPPING && (todo != list || members == list) ->
#ifndef IGNORES_NEEDS_RESTART
       saw_restart = saw_restart | NEEDS_RESTART(FIRST(todo)) << FIRST(todo);
#endif
       todo = REST(todo);
       if
       :: !todo -> todo = list; printf("step %d: all are healthy\n", step); break
       :: else
       fi
     }
  od;
  atomic {
    do
    :: todo ->
       at = (saw_restart -> FIRST(saw_restart) : FIRST(todo)); todo = todo & ~(1 << at);
#ifdef SURVEY_FIRST
       RESPONDS(at) -> ReadFiles(at);
#endif
       Plan();
       if
       :: new_cas || new_cert || saw_restart -> Send(); EndPass(); goto advance
       :: else -> printf("%d needs nothing\n", at)
       fi
    :: else -> break
    od;
    EndPass()
  }

  if
  :: atomic { step == 1 -> admin_cert = next_ca; step = 2; goto advance }
  :: atomic { step == 2 -> step = 3; goto advance }
  :: atomic { step == 3 -> current_ca = next_ca; next_ca = 0; step = 0; MayBeInterrupted() }
     goto round
  :: atomic { step == 4 -> announced = list; printf("other machines are locked out\n") }
  fi;
  /* Only a run with --clients-ready goes on from here. */
  MayBeInterrupted();
  atomic { api_has_begun = false; MayBeInterrupted() }
  record = 0;
  goto interrupted
}

#define CERTS_OF(m) (RUNS(m) -> stored_cert[m] | loaded_cert[m] : 0)
#define TRUSTS(m, certs) (!RUNS(m) || !((certs) & ~(stored_cas[m] & loaded_cas[m])))
#define TRUSTS_PEERS(m) TRUSTS(m, CERTS_OF(0) | CERTS_OF(1) | CERTS_OF(2))
#define TRUSTS_ADMIN(m) TRUSTS(m, admin_cert)
#define OUTSIDE(x) (HAS(announced, x) -> 0 : stored_cert[x])
#define OUTSIDE_CERTS (OUTSIDE(0) | OUTSIDE(1) | OUTSIDE(2) | OUTSIDE(THIEF))
#define REFUSES_OTHERS(m) (!((stored_cas[m] | loaded_cas[m]) & OUTSIDE_CERTS))
#define HAS_NO_OTHERS(m) (!(accepted_cas[m] & OUTSIDE_CERTS))

init {
  atomic { run Machine(0); run Machine(1); run Machine(2) }
  do
  :: atomic {
       Must("the machines trust each other", EACH(TRUSTS_PEERS));
       Must("the machines trust the administrator", EACH(TRUSTS_ADMIN));
       Must("one machine restarts at a time", !(restarting & (restarting - 1)));
       Must("no other machine is trusted", !announced || EACH(REFUSES_OTHERS));
       Must("no other machine is connected", !announced || EACH(HAS_NO_OTHERS))
     }
  od
}
