// What `holdfast cluster status` finds out about one cluster, or about regions and their tier.
#pragma once

#include <string>
#include <vector>

#include "programs/holdfast/cluster_access.h"
#include "programs/holdfast/region_identities.h"

namespace holdfast::cli {

struct ClusterStatus {
  bool has_quorum = false;  // With regions, this is about the global cluster.
  std::vector<Object> machines;
  std::vector<std::string> problems;
  std::vector<std::string> warnings;
  // The rest is about regions.
  std::vector<Object> regions;
  std::vector<std::string> not_renewing;  // Why each region that runs has no validity.
  bool has_tier_lost_state = false;

  // Returns an empty string if everything is healthy.
  std::string FirstProblem() const { return problems.empty() ? "" : problems.front(); }
  void Print(Format format) const;
};

ClusterStatus DescribeCluster(const cluster::Observation& seen, const cluster::Machines& machines);

// The connections to the supervisors and to the API of all clusters in an administrator's folder.
struct Deployment {
  static Result<Deployment> Open(const cluster::AdminFolder& root);

  // Asks all clusters at the same time.
  ClusterStatus Inspect();

  cluster::Sites sites;
  // Both lists begin with the global cluster.
  ClusterAccesses accesses;
  ClusterClients clients;
};

}  // namespace holdfast::cli
