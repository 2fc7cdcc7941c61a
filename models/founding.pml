/*
 * How three machines that run their own etcd members found a cluster, join it, and return after
 * they have lost their disks.
 *
 * Modelled: src/service/cluster/startup and marker, which are rules 1 to 3, 7 and 8 of
 * docs/internals/protocols/supervisor.md.
 *
 * Machine 0 is the first in the list. A machine asks the others one at a time, so their answers
 * may be out of date when it acts on them. Any machine can crash or be wiped between two steps.
 * With JOBS, there is no permit file. Jobs of the Helm chart send permits instead, and any of their
 * steps can be late. They run side by side, fail, and start again at any time.
 *
 * Proves: One permit founds one cluster. Even with a copied permit, no cluster is founded beside a
 * voter that knows of grants. A member votes only with the disk that created it. A new member never
 * costs the quorum. A machine never returns to the cluster before a recovery. All Jobs together found
 * one cluster, and none gives up while the volumes are unused.
 *
 * Bounds: There are three wipes, and one copy of the permit or one recovery, or else two Jobs.
 *
 * Assumes: etcd changes its members atomically, and only with a quorum. Nobody deletes the marker.
 *
 * Leaves out: resizing, which src/service/cluster/simulation_test.cc covers.
 *
 * Planted errors, each a -D that must be found:
 *   plant KEEPS_PERMIT  founding does not use up the permit
 *   plant PERMIT_LAST  the permit is deleted only after the member has started
 *   plant SILENCE_IS_EMPTY COPIES=1  a machine that does not answer counts as empty
 *   plant REUSES_ID  a wiped machine starts as the member that etcd lists for its address
 *   plant JOINS_AS_VOTER  a new member votes before it has started
 *   plant JOINS_OLDER RECOVERIES=1 WIPES=1  a machine leaves a recovered cluster for the one before
 *   plant MARKER_LAST JOBS=1 WIPES=1  the marker is created after the cluster
 *   plant MARKER_UNBOUND JOBS=1 WIPES=1  an unfinished marker is good for any empty volumes
 *   plant MARKER_FINAL JOBS=1 WIPES=1  only the run that has created the marker may found
 *   plant MARKER_OVERWRITTEN JOBS=2 WIPES=1  a Job that has found no marker replaces a newer one
 *   plant PERMIT_UNBOUND JOBS=1 WIPES=1  a late permit is good for any empty volumes
 * Other bounds:
 *   also JOBS=1 WIPES=2
 *   also JOBS=2 WIPES=1
 *   also COPIES=1
 *   also RECOVERIES=1 WIPES=1
 */

#define N 3
#ifndef WIPES
#define WIPES 3
#endif
/* How often an administrator copies the original folder, with its permit, to machine 0 again. */
#ifndef COPIES
#define COPIES 0
#endif
#ifndef RECOVERIES
#define RECOVERIES 0
#endif
#ifndef JOBS
#define JOBS 0
#endif
#define CLUSTERS (2 + COPIES + RECOVERIES)

#define Must(rule, condition) assert(condition)

/* What a disk says. `outside` has belonged to a cluster, and has no member now. */
mtype = { empty_disk, founding, joining, voter, outside };
/* What the membership of a cluster says about an address. */
mtype = { absent, learns, votes };

/* Disks */
mtype phase[N] = empty_disk;
byte cluster[N];
bool permit = (JOBS == 0);

#if JOBS
/* A wipe gives a volume a new ID. The IDs of all machines are summed up as the digits of a number. */
byte volume[N];
#define VOLUME(m) (volume[m] << (2 * (m)))
mtype = { missing, bound, closed };
mtype marker = missing;
byte marker_volumes, permit_volumes, heard_volumes;
#endif

/* Each cluster's membership. `intact` is false once the disk that created the member is gone. */
#define AT(c, m) ((c) * N + (m))
mtype role[(CLUSTERS + 1) * N] = absent;
bool intact[(CLUSTERS + 1) * N];
bool recovered[CLUSTERS + 1];
bool served[CLUSTERS + 1];
byte clusters;

/* Memory, which a crash loses */
byte heard_empty;   /* how many of the other machines have told machine 0 that they are empty */
byte added[N];      /* the cluster that has confirmed a new learner, before the disk knows it */

byte wipes, copies, recoveries;

#define VOTES(c, m) (role[AT(c, m)] == votes)
#define RUNS(c, m) (VOTES(c, m) && intact[AT(c, m)] && cluster[m] == c)
#define VOTERS(c) (VOTES(c, 0) + VOTES(c, 1) + VOTES(c, 2))
#define QUORUM(c) (2 * (RUNS(c, 0) + RUNS(c, 1) + RUNS(c, 2)) > VOTERS(c))
#define HAS_LEARNER(c) (role[AT(c, 0)] == learns || role[AT(c, 1)] == learns || role[AT(c, 2)] == learns)
#define HOLDS_GRANTS(m) (phase[m] == voter && served[cluster[m]])
#define NEWER(c, d) (recovered[c] && !recovered[d])
/* Machine m has no member, and learns from machine p of a cluster that can change its members. */
#define MAY_JOIN(m, p) ((phase[m] == empty_disk || phase[m] == outside) && added[m] == 0 && \
                        phase[p] == voter && QUORUM(cluster[p]) && !NEWER(cluster[m], cluster[p]))

inline forget(m) {
  added[m] = 0;
#if JOBS
  heard_volumes = (m == 0 -> 0 : heard_volumes);
#endif
  heard_empty = (m == 0 -> 0 : heard_empty)
}

inline discard_member(m) {
  intact[AT(cluster[m], m)] = false;
  intact[AT(added[m], m)] = false;
  forget(m)
}

inline create_cluster(m) {
  clusters++;
  cluster[m] = clusters;
  role[AT(clusters, m)] = votes;
  intact[AT(clusters, m)] = true;
  phase[m] = voter
}

inline join(m, p) {
  if
  :: role[AT(cluster[p], m)] != absent ->
#ifdef REUSES_ID
     cluster[m] = cluster[p];
     phase[m] = (VOTES(cluster[p], m) -> voter : joining)
#else
     printf("machine %d removes the member that it has lost\n", m);
     role[AT(cluster[p], m)] = absent;
     intact[AT(cluster[p], m)] = false
#endif
  :: role[AT(cluster[p], m)] == absent && !HAS_LEARNER(cluster[p]) ->
     printf("machine %d adds a learner to cluster %d\n", m, cluster[p]);
     added[m] = cluster[p];
     intact[AT(added[m], m)] = true;
#ifdef JOINS_AS_VOTER
     role[AT(added[m], m)] = votes;
#else
     role[AT(added[m], m)] = learns;
#endif
     Must(a new member never costs the quorum, QUORUM(added[m]))
  :: else
  fi
}

inline leave_for(m, p) {
  printf("machine %d puts its data aside for cluster %d\n", m, cluster[p]);
  Must(a machine never returns to the cluster before a recovery, !NEWER(cluster[m], cluster[p]));
  discard_member(m);
  phase[m] = outside;
  cluster[m] = cluster[p]
}

#ifdef JOINS_OLDER
#define SUPERSEDES(p, m) (phase[p] == voter && cluster[m] != 0 && cluster[m] != cluster[p])
#else
#define SUPERSEDES(p, m) (phase[p] == voter && cluster[m] != 0 && NEWER(cluster[p], cluster[m]))
#endif
#ifdef SILENCE_IS_EMPTY
#define ANSWERS_EMPTY(m) true
#else
#define ANSWERS_EMPTY(m) (phase[m] == empty_disk)
#endif
#if defined(KEEPS_PERMIT) || defined(PERMIT_LAST)
#define PERMIT_USED true
#else
#define PERMIT_USED (!permit)
#endif
#if JOBS && !defined(PERMIT_UNBOUND)
#define HAS_PERMIT (permit && permit_volumes == VOLUME(0) + heard_volumes)
#else
#define HAS_PERMIT permit
#endif
#define NEXT ((me + 1) % N)
#define LAST ((me + 2) % N)

active [N] proctype Machine() {
  byte me = _pid;
end:
  do
  :: atomic { me == 0 && phase[0] == empty_disk && heard_empty < N - 1 && ANSWERS_EMPTY(heard_empty + 1) ->
       heard_empty++;
#if JOBS
       heard_volumes = heard_volumes + VOLUME(heard_empty);
#endif
       printf("machine %d answers that it is empty\n", heard_empty) }
  :: atomic { me == 0 && phase[0] == empty_disk && added[0] == 0 && heard_empty == N - 1 && HAS_PERMIT ->
       printf("machine 0 records that it founds a cluster\n");
       forget(0);
       phase[0] = founding }
#ifndef KEEPS_PERMIT
  :: atomic { me == 0 && phase[0] != empty_disk && permit ->
       printf("machine 0 deletes the permit\n");
       permit = false }
#endif
  :: atomic { phase[me] == founding && PERMIT_USED ->
       printf("machine 0 starts a cluster of one member\n");
       Must(one permit founds one cluster, clusters - recoveries <= copies);
       Must(no cluster is founded beside a voter that knows of grants, !HOLDS_GRANTS(1) && !HOLDS_GRANTS(2));
       create_cluster(0) }

  :: atomic { MAY_JOIN(me, NEXT) -> join(me, NEXT) }
  :: atomic { MAY_JOIN(me, LAST) -> join(me, LAST) }
  :: atomic { added[me] != 0 ->
       printf("machine %d records the ID of its learner\n", me);
       cluster[me] = added[me];
       phase[me] = joining;
       forget(me) }
  :: atomic { phase[me] == joining && role[AT(cluster[me], me)] == learns && QUORUM(cluster[me]) ->
       printf("machine %d is promoted\n", me);
       role[AT(cluster[me], me)] = votes;
       phase[me] = voter }
  :: atomic { phase[me] == voter ->
       Must(a member votes only with the disk that created it, intact[AT(cluster[me], me)]);
       /* The nodes create a log once most of the listed machines vote. */
       served[cluster[me]] = served[cluster[me]] || (VOTERS(cluster[me]) >= 2 && QUORUM(cluster[me])) }

  :: atomic { SUPERSEDES(NEXT, me) -> leave_for(me, NEXT) }
  :: atomic { SUPERSEDES(LAST, me) -> leave_for(me, LAST) }

  :: atomic { added[me] != 0 || (me == 0 && heard_empty > 0) ->
       printf("machine %d crashes\n", me);
       intact[AT(added[me], me)] = false;
       forget(me) }
  :: atomic { wipes < WIPES && phase[me] != empty_disk ->
       printf("machine %d is wiped\n", me);
       wipes++;
#if JOBS
       volume[me]++;
#endif
       discard_member(me);
       phase[me] = empty_disk;
       cluster[me] = 0 }
  :: atomic { me == 0 && copies < COPIES && !permit ->
       printf("the permit is copied to machine 0 again\n");
       copies++;
       permit = true }
  :: atomic { recoveries < RECOVERIES && phase[me] == voter ->
       printf("an administrator recovers on machine %d\n", me);
       recoveries++;
       discard_member(me);
       create_cluster(me);
       recovered[clusters] = true;
       served[clusters] = true }
  od
}

#if JOBS
#ifdef MARKER_UNBOUND
#define IS_BOUND_TO(volumes) true
#else
#define IS_BOUND_TO(volumes) (read_volumes == (volumes))
#endif
#define IS_UNUSED (wipes == 0 && phase[0] == empty_disk)

/* A round reads the marker, asks the machines one at a time, and takes one step. */
active [JOBS] proctype Job() {
  mtype read;
  byte read_volumes, asked, volumes;
end:
  do
  :: atomic { read == 0 ->
       Must(no Job gives up while the volumes are unused, marker != closed || !IS_UNUSED);
       read = (marker == closed -> 0 : marker);
       read_volumes = marker_volumes }
  :: atomic { read != 0 && asked < N && phase[asked] == empty_disk ->
       volumes = volumes + VOLUME(asked);
       asked++ }
  :: atomic { read != 0 ->
       if
       :: asked < N && phase[asked] != empty_disk ->
          printf("a Job records that there is a cluster\n");
          marker = closed;
          marker_volumes = 0
#ifdef MARKER_LAST
       :: asked == N ->
          permit = true;
          permit_volumes = volumes
#else
#ifdef MARKER_OVERWRITTEN
       :: asked == N && read == missing ->
#else
       :: asked == N && read == missing && marker == missing ->
#endif
          printf("a Job creates the marker for the volumes %d\n", volumes);
#ifdef MARKER_FINAL
          marker = closed;
#else
          marker = bound;
#endif
          marker_volumes = volumes
       :: asked == N && read == bound && IS_BOUND_TO(volumes) ->
          printf("a Job sends a permit for the volumes %d\n", volumes);
          permit = true;
          permit_volumes = volumes
#endif
       :: printf("a Job fails, or waits\n")
       fi;
       read = 0;
       read_volumes = 0;
       asked = 0;
       volumes = 0 }
  od
}
#endif
