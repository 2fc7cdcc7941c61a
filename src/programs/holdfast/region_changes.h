// Founds, adds and removes the regions of an administrator's folder. Each function can be repeated.
#pragma once

#include <string>

#include "programs/holdfast/cluster_changes.h"

namespace holdfast::cli {

struct Founding {
  bool has_founded = false;
  bool is_healthy = false;
};

// Founds the clusters that have never run, gives them the identities of the others, and waits until
// each region that runs has joined the tier.
Result<Founding> FoundRegions(const Invocation& invocation, const cluster::AdminFolder& root,
                              Duration timeout);

// Prints the status of all clusters, and returns the exit code of a command that has succeeded.
Result<int> PrintRegions(const Invocation& invocation, const cluster::AdminFolder& root);

// This is the command `holdfast region add`.
Result<int> AddRegion(const Invocation& invocation, const ChangeOptions& options,
                      ClusterAccesses& accesses);

// Removes the voters and the folder of a region that the tier no longer lists.
Status RetireRegion(const Invocation& invocation, const cluster::AdminFolder& root,
                    const std::string& name);

}  // namespace holdfast::cli
