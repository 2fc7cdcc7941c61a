// The steps with which a cluster gets a new list of machines. They only state what is wanted and
// wait, while the supervisors do the work.
#pragma once

#include <string>

#include "admin/plan/step.h"

namespace holdfast::admin {

// An election may be under way, and the machines report its end one by one.
inline constexpr Duration kQuorumWait = Seconds(8);
// After the loss of the leader's machine, no node is ready until another one has taken over, and a
// node that is not ready does not count as a whole copy. A command therefore refuses a change only
// if the reason lasts this long.
inline constexpr Duration kRefusalDelay = Seconds(20);

struct ListChange {
  Machines wanted;
  Machines fresh;  // These machines need folders.
  std::string like = {};
};

// Adds a wait and returns false unless the cluster can be changed now.
bool RequireQuorum(const ClusterFacts& cluster, Plan& plan);

// Fails unless the machines accept the certificates that this folder issues, and will go on to.
Status CheckMayIssue(const Facts& facts, const ClusterFacts& cluster);

// Adds the steps that write the folders and store the list. The cluster must have a quorum.
Status PlanStoringList(const Facts& facts, const ClusterFacts& cluster, const ListChange& change,
                       Plan& plan);
// Machines that are down and have no part in the change do not keep it from finishing.
void PlanAwaitingList(const ClusterFacts& cluster, const ListChange& change, Plan& plan);

}  // namespace holdfast::admin
