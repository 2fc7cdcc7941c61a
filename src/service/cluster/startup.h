// Decides whether a machine founds a cluster, joins one, or waits, and which of its two processes
// may run. It does no I/O. docs/internals/protocols/supervisor.md has the rules, and
// models/founding.pml checks them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/base/time.h"
#include "service/cluster/observation.h"

namespace holdfast::cluster {

inline constexpr Duration kPermitLife = Seconds(5);

struct LocalFacts {
  Machine self;
  std::string instance;
  Membership membership;
  // A command has just allowed this machine to found a cluster. A permit is never stored, because a
  // copy of it would found a second cluster after the disks are lost.
  bool has_permit = false;
  // Unless it is empty, the permit is only for the disks that DescribeEmptyVolumes gives this text.
  std::string permit_volumes;
  bool has_member_data = false;
  bool has_node_data = false;
  // The etcd process that was started for the recorded learner has not ended yet.
  bool is_first_run = false;
  bool node_runs = false;
  // The highest fencing token that the node has seen.
  std::uint64_t last_token = 0;
  std::optional<MemberStatus> member;
  std::string damage;  // It has the same meaning as in Report.
  bool is_membership_lost =
      false;                 // Its file is damaged, so `membership` is that of an empty disk.
  bool is_renamed = false;   // The membership was stored under a name that is no longer configured.
  bool is_starting = false;  // The supervisor has only just started, and has not run etcd yet.
  bool was_clone = false;    // This is `is_clone` of the previous plan.
  // The voters of this machine's cluster, if that has recently had a quorum. QuorumMemory sets this
  // field and the next.
  Machines recent_voters;
  // The name of a machine whose quorum has recently made this cluster's recovery void. The disk
  // keeps it, so that a restart does not start the node.
  std::string overlooked_voter;
};

// The caller must first stop the processes that may not run, and then take the step.
struct StartupPlan {
  enum class Step : std::uint8_t {
    kNone,
    kRecord,            // Store `record`.
    kDiscardMember,     // Delete etcd's data, and store `record`.
    kSetAside,          // Move etcd's and the node's data away, and store `record`.
    kReset,             // Move the node's data away, delete etcd's, and store `record`.
    kDeleteNodeRecord,  // Delete the record of `node` from etcd.
    kRemoveMember,      // Remove `member_id` from etcd.
    kAddLearner,        // Add a learner, store `record` with its ID, and start it.
    kPromote,           // Make `member_id` a voter.
  };

  Step step = Step::kNone;
  Membership record;
  std::uint64_t member_id = 0;
  std::string node;
  bool is_clone = false;  // Another machine was the last to respond at this one's address.
  bool revoke_permit = false;
  bool run_member = false;
  bool run_node = false;
  std::string problem;  // Why the machine waits, and what an operator can do about it.
};

// The view of `seen` must have been read after `local.membership` was stored.
StartupPlan PlanStartup(const LocalFacts& local, const Observation& seen);

// Returns a clause that advises `holdfast recover` or `holdfast restore`, and begins with a
// semicolon. It is empty while any machine reports a quorum, and if nothing shows that a cluster
// has ever had state.
std::string AdviseRecovery(const LocalFacts& local, const Observation& seen);

// Returns the warning for a machine that sets the data of `own` aside in order to join `next`.
std::string ExplainSetAside(const ClusterId& own, const ClusterId& next);

// Returns the machines from whose members this round's view may be read, in the order to try them.
Machines ChooseViewSources(const LocalFacts& local, const Observation& seen);

// Returns the list of machines with which to start the node, which takes its etcd endpoints from
// it.
Machines ChooseNodeMachines(const LocalFacts& local, const Observation& seen);

// Returns the list of a recovered cluster. The configured list may be older than the stored one, so
// it counts only if it gives a machine another address, or if the stored one lacks `self`.
Machines ChooseRecoveredMachines(const Machine& self, const Machines& stored,
                                 const Machines& configured);

// Whether this machine may now restart its node to give it the current list of machines. The nodes
// take turns in the order of their names, each when all others are ready.
bool MayRestartNode(const std::string& self, const Observation& seen);

}  // namespace holdfast::cluster
