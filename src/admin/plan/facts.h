// What a command has observed of the clusters and of the administrator's folder. The planners
// depend on nothing else.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/plan/record.h"
#include "common/base/errors.h"
#include "holdfast/identities.h"
#include "holdfast/regions.h"
#include "service/cluster/observation.h"
#include "service/cluster/setup/sites.h"

namespace holdfast::admin {

using cluster::Machine;
using cluster::Machines;

// Where to look for one cluster.
struct Target {
  std::string name;  // It is empty for a service without a global cluster.
  // The supervisors to ask first. A machine without a name is only an address.
  Machines machines = {};
  std::vector<std::string> endpoints = {};  // Those of the API.
  bool keeps_endpoints = false;             // The user has chosen them, as for a load balancer.
};

std::vector<std::string> EndpointsOf(const Machines& machines);

// What to observe besides the supervisors' reports and the record.
struct Needs {
  bool regions = false;  // Without this, the API is not asked at all.
  bool identities = false;
  std::optional<std::string> revoked = {};  // The revoked tokens whose hashes begin with this text.
  bool credentials = false;
  // The API is asked even if no supervisor reports a ready node, because a firewall may hide them.
  bool insists_on_api = false;
  // The supervisors are not asked, and the API only briefly, so that a lost region delays little.
  bool is_urgent = false;
};

using IdentityList = std::map<std::string, client::IdentityInfo>;  // It has removed names too.

struct Identities {
  IdentityList list;
  // The hashes of the revoked tokens, the oldest first. A log below feature level 8 has no list.
  std::optional<std::vector<std::string>> revoked;
};

// A CA is identified by the fingerprint of its certificate.
struct Trust {
  std::set<std::string> authorities;
  std::string issuer;  // The CA of the machine's own certificate.
};

struct Credentials {
  Trust node;
  std::optional<Trust> tier;  // A region's machine has these for the global cluster.
  bool has_own_node_ca = false;
  bool has_external_tier = false;
  bool has_old_api_certificate = false;
  bool needs_api_keys = false;  // The machine or its folder has an old certificate for the API.
};

struct VersionedRecord {
  Record record;
  std::int64_t revision = 0;
  Machine through = {};        // The machine that has served it.
  bool is_owner_gone = false;  // The claim is that of a process on this host that has ended.
};

// The parts that were not needed have the error kUnavailable.
struct ClusterFacts {
  explicit ClusterFacts(const Target& target);

  // Takes the cluster's own list of machines from the survey, and from that the API's endpoints.
  void SetSurvey(cluster::Observation survey, const Target& target);
  // Calls `request` for the machines with a quorum until one has the record. That comes with a view
  // which is newer than those in the reports.
  void ReadRecord(const Target& target,
                  const std::function<Result<cluster::StoredRecord>(const Machine&)>& request);
  // An address in an old folder may lead to another region, which gives the error kNotFound.
  void SetRegion(Result<client::DetailedRegionsStatus> status);

  bool is_global() const { return name == cluster::kGlobalName; }
  // Whether a voter has responded.
  bool is_found() const { return seen.NewestCluster() != nullptr; }
  // A quorum has confirmed `machines`.
  bool has_list() const { return seen.view.has_value() && !seen.view->machines.empty(); }
  bool is_renewed() const { return region.ok() && region->status.renewed; }
  // Returns the ID that fences this command's requests, which is its own once it has the claim.
  std::string holder() const { return record.ok() ? record->record.holder() : ""; }
  // The view is empty without a quorum.
  cluster::View view() const { return seen.view.value_or(cluster::View()); }
  bool DoesApiRespond() const {
    return region.ok() || region.error().code == ErrorCode::kUnsupported;
  }
  bool HasReadyNode() const;
  bool MayAskApi(const Needs& needs) const {
    return needs.regions && !endpoints.empty() && (needs.insists_on_api || HasReadyNode());
  }
  bool IsOutOfSpace() const;
  // Returns the machines through which requests reach etcd. Once the record has been read, that is
  // only the one which has served it, because a machine of release 0.4.0 would ignore the claim.
  Machines ListMachinesWithQuorum() const;
  // Returns why the cluster cannot be changed now, or an empty string.
  std::string WhyNoQuorum() const;
  // Returns why a region that is not renewed has no validity.
  std::string DescribeMissingRenewal() const;
  // Puts the cluster's name, if it has one, in front of a text that is not empty.
  std::string Qualify(const std::string& text) const;

  std::string name;
  Machines machines;  // The cluster's own list once it has been seen, and until then the target's.
  std::vector<std::string> endpoints;
  cluster::Observation seen;
  // The error is kUnsupported if the supervisors are of release 0.4.0.
  Result<VersionedRecord> record = UnavailableError("the cluster has no quorum");
  // The error is kUnsupported if the cluster is not a region.
  Result<client::DetailedRegionsStatus> region = UnavailableError("none of its nodes is ready");
  Result<Identities> identities = UnavailableError("none of its nodes is ready");
  std::map<std::string, Result<Credentials>> credentials;  // The keys name the machines.
};

struct FolderAuthority {
  std::string current;
  std::set<std::string> trusted;
  std::string next;         // The CA that is to replace the current one, or an empty string.
  bool has_issued = false;  // Machines may have keys from the next CA.

  bool operator==(const FolderAuthority&) const = default;
};

struct FolderFacts {
  bool exists = false;
  std::optional<cluster::Sites> sites;                 // They are set if the folder has regions.
  std::map<std::string, Machines> clusters;            // The keys are as in Target::name.
  std::set<std::string> have_run;                      // The clusters that the folder has seen run.
  std::uint64_t days = 0;                              // As in Manifest.
  std::map<std::string, FolderAuthority> authorities;  // The keys are "node", "api" and "global".

  FolderAuthority AuthorityOf(const std::string& name) const;
  // Returns where a command begins to look. Without `only`, that is at all clusters.
  std::vector<Target> ListTargets(const std::optional<std::string>& only) const;
};

struct Facts {
  // These return null if there is no such cluster, or if its record cannot be read.
  const ClusterFacts* Find(const std::string& name) const;
  const ClusterFacts* global() const { return Find(cluster::kGlobalName); }
  const Record* global_record() const;

  bool has_regions() const { return clusters.size() > 1; }
  bool IsJoining(const std::string& name) const;
  bool HasTierLostState() const;
  std::set<std::string> ListNames() const;
  // Returns the folder's sites with the clusters' own regions and machines. It must have sites.
  cluster::Sites DescribeSites() const;

  std::vector<ClusterFacts> clusters;  // The global cluster is the first, if there is one.
  FolderFacts folder;

  // The rest is set by the Directory.
  std::set<std::string> tier_regions;
  Status region_list;  // It fails unless `clusters` is known to have every region of the tier.
  Status folder_age;   // It fails if the folder is too old to be brought up to date.
};

// Returns the name of the CA that issues the certificates of this cluster's machines.
std::string NodeAuthorityOf(const std::string& cluster);

// Calls `send` for each machine until one succeeds. The error is kUnsupported only if every machine
// has given that one.
template <typename Send>
auto SendToAny(const Machines& machines, const Send& send) {
  decltype(send(machines.front())) result = UnavailableError("the cluster has no quorum");
  for (const Machine& machine : machines) {
    auto sent = send(machine);
    if (sent.ok()) {
      return sent;
    }
    if (&machine == &machines.front() || sent.error().code != ErrorCode::kUnsupported) {
      result = std::move(sent);
    }
  }
  return result;
}

}  // namespace holdfast::admin
