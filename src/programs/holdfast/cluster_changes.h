// The steps with which `holdfast cluster` and `holdfast region` change a running cluster. They only
// state what is wanted and wait, while the supervisors do the work. So each can be interrupted and
// repeated.
#pragma once

#include <string>
#include <vector>

#include "programs/holdfast/cluster_access.h"

namespace holdfast::cli {

struct ChangeOptions {
  AccessOptions access;
  std::vector<std::string> machines;
  std::string name;
  std::string with;
  std::string like;
  bool force = false;
  bool no_wait = false;
  bool no_resolve = false;

  Duration timeout() const { return access.timeout.value_or(Seconds(600)); }
};

// A new list of machines that the cluster has been given.
struct Change {
  cluster::Machines wanted;
  cluster::Machines fresh;  // Their folders have been written.
  cluster::Notes notes = {};
};

// In the folder of a region or of the global cluster, this file exists from its founding until it
// has the identities of the others.
inline constexpr const char* kNeedsIdentitiesFile = "needs-identities";

// Waits for all machines, and lets them found a cluster if they are empty. Returns whether it has
// done that.
Result<bool> FoundCluster(const Invocation& invocation, ClusterAccess& access, Duration timeout);

// Machines are given as for a region, also where the command is about the voters on them.
Result<cluster::Machines> ParseMachinesOf(const ClusterAccess& access, const std::string& text,
                                          const std::string& field);
// Afterwards, `access` has the cluster's own list of machines.
Status AwaitQuorum(const Invocation& invocation, ClusterAccess& access);
// Writes the folders of `fresh`, and makes `wanted` the cluster's list. Call AwaitQuorum first.
Result<Change> ChangeMachines(const Invocation& invocation, const ChangeOptions& options,
                              ClusterAccess& access, const cluster::Machines& wanted,
                              const cluster::Machines& fresh);
// Says which folders to copy.
void AnnounceChange(const Invocation& invocation, const ClusterAccess& access,
                    const Change& change);
// Machines that are down and have no part in the change do not keep it from finishing.
Status AwaitChange(const Invocation& invocation, const ChangeOptions& options,
                   ClusterAccess& access, const Change& change);

// These begin the commands of the same names.
Result<Change> AddMachines(const Invocation& invocation, const ChangeOptions& options,
                           ClusterAccess& access);
Result<Change> RemoveMachines(const Invocation& invocation, const ChangeOptions& options,
                              ClusterAccess& access);
Result<Change> ReplaceMachine(const Invocation& invocation, const ChangeOptions& options,
                              ClusterAccess& access);
// Follows ReplaceMachine, and makes a machine that is not healthy discard its data.
Status RemoveMemberToRepair(const Invocation& invocation, ClusterAccess& access,
                            const cluster::Machine& machine, bool force);

// Returns the certificates that the machine now uses.
Result<cluster::MachineCertificates> RenewMachine(ClusterAccess& access,
                                                  const cluster::Machine& machine);

}  // namespace holdfast::cli
