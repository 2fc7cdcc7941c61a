#include "programs/holdfast/region_identities.h"

#include <algorithm>
#include <set>
#include <utility>

#include <absl/strings/str_join.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/connect/service.h"
#include "common/auth/token_hash.h"
#include "common/base/status_macros.h"
#include "service/cluster/setup/admin_folder.h"

namespace holdfast::cli {
namespace {

using client::IdentityInfo;
using NamedEndpoints = std::vector<std::pair<std::string, std::vector<std::string>>>;

constexpr const char* kCopyReason = "copied from another cluster";

Result<NamedEndpoints> ListClusterEndpoints(const Connection& connection) {
  NamedEndpoints clusters;
  if (const cluster::AdminFolder folder(connection.profile);
      !connection.profile.empty() && folder.HasRegions()) {
    HF_ASSIGN_OR_RETURN(const std::vector<cluster::AdminFolder> all, folder.ListClusters());
    for (const cluster::AdminFolder& each : all) {
      HF_ASSIGN_OR_RETURN(const cluster::Manifest manifest, each.ReadManifest());
      clusters.push_back(
          {each.region(), {JoinAddresses(manifest.machines, cluster::Port::kClients)}});
    }
    return clusters;
  }
  if (connection.global_endpoints.empty()) {
    return NamedEndpoints{{{}, connection.endpoints}};
  }
  HF_ASSIGN_OR_RETURN(const auto own, Connect(connection));
  HF_ASSIGN_OR_RETURN(const client::RegionsStatus status, own->DescribeRegions());
  clusters.emplace_back(cluster::kGlobalName, connection.global_endpoints);
  for (const client::RegionStatus& region : status.regions) {
    clusters.emplace_back(
        region.name, region.name == status.region ? connection.endpoints : region.client_addresses);
  }
  return clusters;
}

// Two identities give the same access if these texts are equal. A removed one gives none.
std::string DescribeAccess(const IdentityList& list, const std::string& name) {
  const auto found = list.find(name);
  if (found == list.end() || found->second.removed) {
    return {};
  }
  const IdentityInfo& identity = found->second;
  std::set<std::string> parts;
  for (const std::string& name_space : identity.caller.namespaces) {
    parts.insert("namespace " + name_space);
  }
  for (const client::CallerInfo::Right& right : identity.caller.allow) {
    parts.insert((right.may_lock ? "lock " : "look ") + right.prefix);
  }
  for (const IdentityInfo::Token& token : identity.tokens) {
    parts.insert("token " + token.id);
  }
  return fmt::format("{} {} {}\n{}", identity.caller.role, identity.scripts, identity.any_address,
                     fmt::join(parts, "\n"));
}

// A service without client certificates refuses a new identity that has no token.
Status AddWithoutToken(client::IdentityRequest request, client::Client& target) {
  request.token_sha256 = auth::FormatTokenHash(auth::HashOfToken(auth::CreateToken()));
  HF_RETURN_IF_ERROR(target.AddIdentity(request));
  HF_RETURN_IF_ERROR(target.RevokeToken(request));
  return {};
}

// Tokens are revoked before rights are added, so an interruption gives nobody more than they had.
Status CopyIdentity(const IdentityInfo& wanted, const IdentityInfo& present,
                    client::Client& target) {
  client::IdentityRequest request{wanted.caller.principal,  wanted.caller.role,
                                  wanted.caller.namespaces, wanted.caller.allow,
                                  wanted.scripts,           wanted.any_address};
  request.update = true;
  request.reason = kCopyReason;
  for (const IdentityInfo::Token& token : present.tokens) {
    if (!present.in_file &&
        std::ranges::count(wanted.tokens, token.id, &IdentityInfo::Token::id) == 0) {
      request.token_sha256 = token.id;
      HF_RETURN_IF_ERROR(target.RevokeToken(request));
    }
  }
  for (const IdentityInfo::Token& token : wanted.tokens) {
    request.token_sha256 = token.sha256;
    HF_RETURN_IF_ERROR(target.AddIdentity(request));
  }
  return wanted.tokens.empty() ? AddWithoutToken(request, target) : Status();
}

}  // namespace

Result<ClusterClients> ConnectToAllClusters(const Connection& connection) {
  HF_ASSIGN_OR_RETURN(const NamedEndpoints endpoints, ListClusterEndpoints(connection));
  ClusterClients clients;
  for (const auto& [name, addresses] : endpoints) {
    Connection there = connection;
    there.endpoints = addresses;
    HF_ASSIGN_OR_RETURN(auto client, Connect(there));
    clients.push_back({name, std::move(client)});
  }
  return clients;
}

Result<IdentityList> ListAllIdentities(client::Client& client) {
  IdentityList list;
  client::SearchPage<IdentityInfo> page;
  do {
    HF_ASSIGN_OR_RETURN(page, client.ListIdentities({}, true, page.next_page_token));
    for (const IdentityInfo& identity : page.rows) {
      list[identity.caller.principal] = identity;
    }
  } while (!page.next_page_token.empty());
  return list;
}

std::vector<std::string> DescribeDifferences(const IdentityLists& lists) {
  std::set<std::string> names;
  for (const auto& [cluster, list] : lists) {
    for (const auto& [name, identity] : list) {
      names.insert(name);
    }
  }
  std::vector<std::string> differences;
  for (const std::string& name : names) {
    std::map<std::string, std::vector<std::string>> clusters_by_access;
    bool is_in_files = true;
    for (const auto& [cluster, list] : lists) {
      is_in_files = is_in_files && (!list.contains(name) || list.at(name).in_file);
      clusters_by_access[DescribeAccess(list, name)].push_back(cluster);
    }
    std::vector<std::string> groups;
    groups.reserve(clusters_by_access.size());
    for (const auto& [access, clusters] : clusters_by_access) {
      groups.push_back(fmt::format("({})", fmt::join(clusters, ", ")));
    }
    if (groups.size() > 1) {
      differences.push_back(fmt::format(
          "the identity {} differs between {}; {}", name, absl::StrJoin(groups, " and "),
          is_in_files ? "make the machines' files agree"
                      : "repeat the command that changed it, or run `holdfast identity sync`"));
    }
  }
  return differences;
}

Status CopyIdentities(IdentityList wanted, client::Client& target, bool only_missing) {
  HF_ASSIGN_OR_RETURN(IdentityList present, ListAllIdentities(target));
  for (const auto& [name, identity] : present) {
    if (!identity.in_file && only_missing) {
      wanted.erase(name);
    } else if (!identity.in_file && !identity.removed && DescribeAccess(wanted, name).empty()) {
      HF_RETURN_IF_ERROR(target.RemoveIdentity({.name = name, .reason = kCopyReason}));
    }
  }
  for (const auto& [name, identity] : wanted) {
    if (identity.removed && (!present.contains(name) || present[name].in_file)) {
      // Only a name that has existed can be denied to client certificates.
      HF_RETURN_IF_ERROR(AddWithoutToken({.name = name, .reason = kCopyReason}, target));
      HF_RETURN_IF_ERROR(target.RemoveIdentity({.name = name, .reason = kCopyReason}));
    } else if (!identity.in_file && !identity.removed &&
               DescribeAccess(wanted, name) != DescribeAccess(present, name)) {
      const Status copied = CopyIdentity(identity, present[name], target);
      HF_RETURN_IF_ERROR(copied.ok() ? copied : copied.error().WithContext(name));
    }
  }
  return {};
}

}  // namespace holdfast::cli
