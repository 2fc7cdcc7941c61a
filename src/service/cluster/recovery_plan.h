// Decides whether `recover`, `restore` or `migrate` may start a new cluster on this machine, and
// what the machine then records. It does no I/O.
#pragma once

#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/cluster/observation.h"
#include "service/cluster/survey.h"

namespace holdfast::cluster {

// What the command is about to do, and what this machine has for it.
struct RecoveryRequest {
  Machine self;
  Membership membership;  // It is that of an empty disk if the machine has no usable one.
  Machines configured;
  std::string region = {};  // It has the same meaning as in Report.
  bool migrates = false;
  bool restores = false;
  bool has_data = false;  // The disk has the data of a member or of a node.
};

// Asks every machine that this one knows of, including those that have recently called its
// supervisor. A machine that only an earlier recovery has asked may serve an unrelated cluster by
// now, so its report counts only if it has this machine's cluster ID or lists this machine.
Observation SurveyBeforeRecovery(const RecoveryRequest& recovery, const ReportRequester& request);

// Returns the membership of the recovered machine, which still lacks the IDs of the new etcd. Its
// token floor is the highest floor or token that another machine knows. Fails with kBusy if a
// machine forbids the command, as one with a quorum does.
Result<Membership> PlanRecovery(const RecoveryRequest& recovery, const Observation& seen,
                                WallTime now);

}  // namespace holdfast::cluster
