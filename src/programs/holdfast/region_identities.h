// Each region and the global cluster has identities of its own. This keeps them the same.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/cmdline/command_line.h"
#include "holdfast/client.h"

namespace holdfast::cli {

struct ClusterClient {
  std::string name;  // It is empty for a service without a global cluster.
  std::unique_ptr<client::Client> client;
};
using ClusterClients = std::vector<ClusterClient>;

// Connects to the global cluster and to each region, if the profile is that of a region. The
// administrator's folder lists them, and for any other profile its own region is asked.
Result<ClusterClients> ConnectToAllClusters(const Connection& connection);

using IdentityList = std::map<std::string, client::IdentityInfo>;  // It has removed names too.
using IdentityLists = std::map<std::string, IdentityList>;         // The keys name the clusters.

Result<IdentityList> ListAllIdentities(client::Client& client);
// Returns a sentence for each identity whose rights or tokens are not the same everywhere.
std::vector<std::string> DescribeDifferences(const IdentityLists& lists);
// Makes the identities in the target's log equal to `wanted`. With `only_missing`, it changes none
// that the log has. It can be repeated.
Status CopyIdentities(IdentityList wanted, client::Client& target, bool only_missing);

}  // namespace holdfast::cli
