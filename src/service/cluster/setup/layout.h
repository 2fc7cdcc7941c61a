// Plans `holdfast cluster init`: which manifests result from its options and from what an earlier
// run has recorded. It chooses the voters, and turns a cluster into a region. It does no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "service/cluster/setup/sites.h"

namespace holdfast::cluster {

struct RegionRequest {
  std::string name;
  Machines machines;  // Without any, the region keeps its own, or is the cluster that exists.
};

// It adds to what exists, so empty members change nothing.
struct LayoutRequest {
  Machines nodes = {};
  std::vector<RegionRequest> regions = {};
  Machines witnesses = {};
  std::optional<Duration> round_trip = {};
  std::map<std::string, std::string> zones = {};
  std::vector<std::string> aliases = {};
  std::vector<ClientIdentity> identities = {};
  std::optional<std::uint64_t> days = {};
};

// It has one cluster or sites. It has both while a cluster is being turned into a region.
struct Layout {
  std::optional<Manifest> cluster = {};
  std::optional<Sites> sites = {};
  std::string converted = {};  // The name of the region that the cluster becomes.

  // Returns the manifests to write. That of the global cluster is the first.
  std::vector<Manifest> ListManifests() const;
  // Returns a sentence for each step of writing them.
  std::vector<std::string> DescribeSteps() const;
};

// What the administrator's folder knows besides its layout.
struct FolderHistory {
  std::set<std::string> have_run = {};  // The regions and the global cluster that it has seen run.
  std::set<std::string> in_log = {};    // The identities that have moved into the log.
};

// An error names the flag that sets the value.
Result<Layout> PlanLayout(const LayoutRequest& request, const Layout& existing,
                          const FolderHistory& history);

// A new cluster's files get no identity that has moved into the log.
void ForgetLoggedIdentities(const FolderHistory& history, Manifest& manifest);

}  // namespace holdfast::cluster
