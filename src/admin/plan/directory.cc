#include "admin/plan/directory.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::admin {
namespace {

using cluster::kGlobalName;

// Returns machines without names, and leaves out the addresses that cannot be a machine's.
Machines MachinesAt(const std::vector<std::string>& endpoints) {
  Machines machines;
  for (const std::string& endpoint : endpoints) {
    if (const Result<Machines> parsed = cluster::ParseMachines("x=" + endpoint, ""); parsed.ok()) {
      machines.push_back({{}, parsed->front().host, parsed->front().port});
    }
  }
  return machines;
}

Status CheckFolderAge(const Facts& facts) {
  if (!facts.folder.exists || facts.folder.sites.has_value()) {
    return {};
  }
  for (const cluster::Contact& contact : facts.clusters.front().seen.contacts) {
    if (contact.report.has_value() && !contact.report->region.empty()) {
      return AlreadyExistsError(
          "this folder is from before the cluster became the region " + contact.report->region +
          ", and lacks the global cluster's keys; use a newer copy, or `holdfast cluster adopt`");
    }
  }
  return {};
}

Error ExplainMissingList(const Facts& facts) {
  Error error = UnavailableError("no region has lately renewed in the global tier");
  for (const ClusterFacts& each : facts.clusters) {
    if (!each.is_global() && !each.region.ok()) {
      error = each.region.error();
      error.message = each.Qualify(error.message);
    }
  }
  return error.WithContext("the list of regions cannot be read");
}

}  // namespace

Directory::Directory(std::vector<Target> targets, bool finds_regions)
    : targets_(std::move(targets)), finds_regions_(finds_regions) {
  HF_CHECK(!targets_.empty(), "a command is about a cluster");
}

bool Directory::Update(Facts& facts) {
  HF_CHECK(facts.clusters.size() == targets_.size(), "every target was observed");
  for (std::size_t i = 0; i < targets_.size(); ++i) {
    if (const ClusterFacts& found = facts.clusters[i]; found.is_found()) {
      // Without a quorum, the machines' list may be older than the addresses that led to them.
      if (found.has_list()) {
        targets_[i].machines.clear();
      }
      AddMissing(found.machines, targets_[i].machines);
      targets_[i].endpoints = found.endpoints;
    }
  }
  facts.folder_age = CheckFolderAge(facts);
  if (!finds_regions_) {
    return true;
  }
  if (facts.global() == nullptr) {
    if (JoinGlobalCluster(facts)) {
      return false;
    }
    if (!is_alone_) {
      facts.region_list = ExplainMissingList(facts);
    }
    return true;
  }
  bool has_grown = AddFromTier(facts);
  DropRemoved(facts);
  has_grown = AddUnlisted(facts) || has_grown;
  return !has_grown;
}

// A folder or a profile may be from before its cluster became a region.
bool Directory::JoinGlobalCluster(const Facts& facts) {
  const auto& region = facts.clusters.front().region;
  if (!region.ok()) {
    is_alone_ = is_alone_ || region.error().code == ErrorCode::kUnsupported;
    return false;
  }
  is_alone_ = region->global_endpoints.empty() || Planted(Bug::kRegionsFromFolder);
  if (is_alone_) {
    return false;
  }
  follows_folder_ = false;
  targets_.front().name = region->status.region;
  targets_.insert(targets_.begin(), {.name = kGlobalName, .endpoints = region->global_endpoints});
  return true;
}

// A region that does not renew may have an old list. That is better than none, but not complete.
bool Directory::AddFromTier(Facts& facts) {
  const bool is_current = std::ranges::any_of(facts.clusters, &ClusterFacts::is_renewed);
  if (!is_current) {
    facts.region_list = ExplainMissingList(facts);
  }
  bool has_grown = false;
  for (const ClusterFacts& each : facts.clusters) {
    if (!each.region.ok() || each.is_renewed() != is_current) {
      continue;
    }
    for (const client::RegionStatus& region : each.region->status.regions) {
      facts.tier_regions.insert(region.name);
      if (is_current) {
        removed_.erase(region.name);
      }
      if (!removed_.contains(region.name) && !Planted(Bug::kRegionsFromFolder)) {
        const std::vector<std::string>& addresses = region.client_addresses;
        has_grown = Offer(facts, region.name, MachinesAt(addresses), addresses) || has_grown;
      }
    }
    const std::vector<std::string>& voters = each.region->global_endpoints;
    has_grown = Offer(facts, kGlobalName, MachinesAt(voters), voters) || has_grown;
  }
  return has_grown;
}

// The tier does not list a region that has yet to join it. Its machines are those that the record
// has, since the folder may have an earlier region of that name.
bool Directory::AddUnlisted(const Facts& facts) {
  std::map<std::string, Machines> known;
  if (const Record* record = facts.global_record();
      record != nullptr && !Planted(Bug::kRegionsFromFolder)) {
    known = record->joining;
  }
  if (follows_folder_) {
    known.insert(facts.folder.clusters.begin(), facts.folder.clusters.end());
  }
  bool has_grown = false;
  for (const auto& [name, machines] : known) {
    if (name == kGlobalName || removed_.contains(name)) {
      continue;
    }
    const ClusterFacts* seen = facts.Find(name);
    if (seen != nullptr && !seen->is_found() && facts.region_list.ok() &&
        !facts.tier_regions.contains(name)) {
      std::erase_if(targets_, [&](const Target& each) {
        return each.name == name && each.machines != machines;
      });
    }
    has_grown = Offer(facts, name, machines, {}) || has_grown;
  }
  return has_grown;
}

// Adds a cluster, or further addresses for one that was not found where it was expected.
bool Directory::Offer(const Facts& facts, const std::string& name, const Machines& machines,
                      const std::vector<std::string>& endpoints) {
  // Only the administrator's folder has a certificate for the supervisors.
  const Machines supervisors = facts.folder.sites.has_value() ? machines : Machines();
  const auto known = std::ranges::find(targets_, name, &Target::name);
  if (known == targets_.end()) {
    const auto later = std::ranges::find_if(
        targets_, [&](const Target& each) { return each.name != kGlobalName && each.name > name; });
    targets_.insert(later,
                    {name, supervisors, endpoints.empty() ? EndpointsOf(machines) : endpoints});
    return true;
  }
  const ClusterFacts* seen = facts.Find(name);
  if (seen == nullptr || seen->is_found() || endpoints.empty()) {
    return false;
  }
  bool has_grown = false;
  for (const Machine& machine : supervisors) {
    if (!std::ranges::contains(known->machines, machine.PeerUrl(), &Machine::PeerUrl)) {
      known->machines.push_back(machine);
      has_grown = true;
    }
  }
  // Regions may disagree about the addresses, so each list is tried only once.
  if (!known->keeps_endpoints && !seen->DoesApiRespond() && known->endpoints != endpoints &&
      offered_.insert(endpoints).second) {
    known->endpoints = endpoints;
    has_grown = true;
  }
  return has_grown;
}

// The tier has the last word, because a removed region can join again.
void Directory::DropRemoved(Facts& facts) {
  if (const Record* record = facts.global_record(); record != nullptr && facts.region_list.ok()) {
    removed_.clear();
    for (const auto& [name, machines] : record->removed) {
      if (!facts.tier_regions.contains(name)) {
        removed_.insert(name);
      }
    }
  }
  std::erase_if(targets_, [&](const Target& each) { return removed_.contains(each.name); });
  std::erase_if(facts.clusters,
                [&](const ClusterFacts& each) { return removed_.contains(each.name); });
}

std::vector<Step> Directory::PlanFolder(const Facts& facts) const {
  const FolderFacts& folder = facts.folder;
  if (!folder.exists || !follows_folder_) {
    return {};
  }
  std::vector<Step> steps;
  for (const std::string& name : removed_) {
    if (folder.clusters.contains(name)) {
      steps.push_back({name, RetireRegion{}});
    }
  }
  // The regions come first, because the global cluster takes the zones of its voters from them.
  for (auto each = facts.clusters.rbegin(); each != facts.clusters.rend(); ++each) {
    const bool is_known = folder.clusters.contains(each->name);
    if (each->has_list() && (!is_known || folder.clusters.at(each->name) != each->machines)) {
      steps.push_back({each->name, UpdateFolder{each->machines}});
    }
    if (each->is_found() && (is_known || each->has_list()) &&
        !folder.have_run.contains(each->name)) {
      steps.push_back({each->name, RecordFounding{}});
    }
  }
  std::erase_if(steps, [&](const Step& step) { return tried_.contains(step.Identify()); });
  return steps;
}

}  // namespace holdfast::admin
