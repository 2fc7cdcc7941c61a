#include "admin/plan/founding.h"

#include <algorithm>
#include <map>
#include <utility>

#include "admin/plan/identity_copy.h"
#include "admin/plan/machine_list.h"
#include "common/base/planted.h"
#include "common/base/status_macros.h"
#include "service/cluster/health.h"

namespace holdfast::admin {
namespace {

// Returns why not all machines are known to be empty, or an empty string.
std::string WhyNotEmpty(const ClusterFacts& cluster) {
  for (const cluster::Contact& contact : cluster.seen.contacts) {
    if (!contact.report.has_value()) {
      return WhyNotHealthy(cluster.seen, contact.machine);
    }
    if (!contact.report->is_empty) {
      return contact.machine.name + " is not empty";
    }
  }
  return cluster.seen.contacts.empty() ? "its machines have not been asked" : "";
}

Status CheckNeverRan(const Facts& facts, const ClusterFacts& cluster) {
  for (const cluster::Contact& contact : cluster.seen.contacts) {
    if (contact.report.has_value() && contact.report->has_backups) {
      return AlreadyExistsError(
          cluster.Qualify(contact.machine.name +
                          " has backups of an earlier cluster, whose locks may still be held; "
                          "run `holdfast restore` there, or move the backups away"));
    }
  }
  if (!HasRun(facts, cluster)) {
    return {};
  }
  std::string otherwise = "if all its clients have stopped, delete the folder's file `founded`";
  if (facts.tier_regions.contains(cluster.name)) {
    otherwise = "remove the region and add it again";
  }
  return AlreadyExistsError(cluster.Qualify(
      "this cluster has run before, and a new one would grant locks that may still be held; use "
      "`holdfast restore` or `holdfast recover`, or " +
      otherwise));
}

// A region that runs may know that another one has run before.
std::string WhyTierIsUnknown(const Facts& facts) {
  for (const ClusterFacts& each : facts.clusters) {
    if (facts.tier_regions.empty() && !each.is_global() && each.HasReadyNode() &&
        !each.DoesApiRespond()) {
      return each.Qualify(each.region.error().message);
    }
  }
  return {};
}

// Returns why a region that runs does not take part in the tier yet, or an empty string.
std::string WhyNotRenewing(const ClusterFacts& region) {
  if (region.is_global() || !region.HasReadyNode() || region.is_renewed()) {
    return {};
  }
  return region.DescribeMissingRenewal();
}

// An identity command finds a new region through the others, so they must all list it before it
// gets identities that such a command would have to take away.
std::string WhyNotListed(const Facts& facts, const ClusterFacts& fresh) {
  if (fresh.is_global()) {
    return {};
  }
  if (!fresh.is_renewed()) {
    return fresh.DescribeMissingRenewal();
  }
  for (const ClusterFacts& each : facts.clusters) {
    if (each.is_renewed() && !std::ranges::contains(each.region->status.regions, fresh.name,
                                                    &client::RegionStatus::name)) {
      return each.name + " has yet to see that it has joined";
    }
  }
  return {};
}

bool HasLoggedIdentities(const ClusterFacts& cluster) {
  return std::ranges::any_of(cluster.identities->list,
                             [](const auto& entry) { return !entry.second.in_file; });
}

}  // namespace

void PlanMarkingAsNew(const Facts& facts, const std::string& name, const Machines& machines,
                      Plan& plan) {
  if (facts.global_record() != nullptr) {
    Record record = *facts.global_record();
    record.joining[name] = machines;
    plan.AddRecord(*facts.global(), std::move(record), "that " + name + " is new");
  }
}

bool HasRun(const Facts& facts, const ClusterFacts& cluster) {
  const bool is_listed =
      cluster.is_global() ? !facts.tier_regions.empty() : facts.tier_regions.contains(cluster.name);
  if (is_listed && !Planted(Bug::kFoundsListedRegion)) {
    return true;
  }
  // A new region grants nothing before it has joined the tier.
  const bool is_new_region =
      !cluster.is_global() && facts.IsJoining(cluster.name) && facts.region_list.ok() && !is_listed;
  return facts.folder.have_run.contains(cluster.name) && !is_new_region;
}

Needs FoundPlanner::needs() const {
  if (!reads_identities_) {
    return {};
  }
  return {.identities = true, .revoked = ""};
}

bool FoundPlanner::Covers(const ClusterFacts& cluster) const {
  return region_.value_or(cluster.name) == cluster.name;
}

// With regions, a cluster that has run may be a lost region, which is not waited for. If it is
// empty, CheckNeverRan says what to do.
FoundPlanner::Clusters FoundPlanner::ListUnfounded(const Facts& facts) const {
  Clusters unfounded;
  for (const ClusterFacts& each : facts.clusters) {
    const bool may_be_lost = facts.has_regions() && !region_.has_value() && HasRun(facts, each) &&
                             !new_.contains(each.name) && !WhyNotEmpty(each).empty();
    if (Covers(each) && !each.is_found() && !may_be_lost) {
      unfounded.push_back(&each);
    }
  }
  return unfounded;
}

std::optional<std::string> FoundPlanner::ChooseModel(const Facts& facts) const {
  for (const ClusterFacts& each : facts.clusters) {
    if (each.is_found() && older_.value_or(std::set<std::string>()).contains(each.name) &&
        !facts.IsJoining(each.name)) {
      return each.name;
    }
  }
  return std::nullopt;
}

Status FoundPlanner::PlanPermits(const Facts& facts, const Clusters& unfounded, Plan& plan) {
  for (const ClusterFacts* each : unfounded) {
    const std::string why = WhyNotEmpty(*each);
    plan.AddWait(*each,
                 {"all machines run and are empty", why,
                  new_.contains(each->name) ? Wait::Expiry::kUnknown : Wait::Expiry::kTimeOut});
    if (why.empty()) {
      HF_RETURN_IF_ERROR(CheckNeverRan(facts, *each));
    }
    // A new region would create a tier that the others reject.
    if (!each->is_global() && facts.HasTierLostState()) {
      return BusyError("the global tier has lost state; run `holdfast region recover` first");
    }
  }
  if (const std::string why = WhyTierIsUnknown(facts); !why.empty()) {
    plan.Add({{}, Wait{"the tier lists its regions", why}});
  }
  for (const ClusterFacts* each : unfounded) {
    const ClusterFacts* global = facts.global();
    if (global != nullptr && global != each && RequireQuorum(*global, plan)) {
      PlanMarkingAsNew(facts, each->name, each->machines, plan);
    }
    plan.Add({each->name,
              GrantPermit{each->machines.front(), each->seen.DescribeEmptyVolumes(each->machines),
                          ChooseModel(facts)}});
  }
  return {};
}

// The record is lost with the global cluster's data, and release 0.4.0 cannot store it. A log that
// has no identity at all can be given the others' in any case.
bool FoundPlanner::IsNew(const Facts& facts, const ClusterFacts& cluster) const {
  return Covers(cluster) && (new_.contains(cluster.name) || facts.IsJoining(cluster.name) ||
                             (cluster.identities.ok() && !HasLoggedIdentities(cluster)));
}

void FoundPlanner::PlanIdentities(const Facts& facts, Plan& plan) {
  std::map<std::string, IdentityList> lists;
  Identities source{{}, ListAllRevoked(facts)};
  Clusters fresh;
  for (const ClusterFacts& each : facts.clusters) {
    const bool is_new = IsNew(facts, each);
    if (!each.identities.ok()) {
      if (is_new || each.is_global() || each.HasReadyNode()) {
        plan.AddWait(each, {"it lists its identities", each.identities.error().message,
                            Wait::Expiry::kUnknown});
      }
    } else if (is_new) {
      fresh.push_back(&each);
    } else if (!facts.IsJoining(each.name)) {
      source.list = each.identities->list;
      std::erase_if(source.list, [](const auto& entry) { return entry.second.in_file; });
      lists[each.name] = source.list;
    }
  }
  if (const auto differences = DescribeDifferences(lists); !differences.empty() && !fresh.empty()) {
    // A command that changes identities may be under way.
    plan.Add({{},
              Wait{"the clusters agree on their identities",
                   differences.front() + ", and then repeat this command", Wait::Expiry::kRefuse,
                   kRefusalDelay}});
  }
  for (const ClusterFacts* each : lists.empty() ? Clusters() : fresh) {
    PlanFilling(facts, source, *each, plan);
  }
}

void FoundPlanner::PlanFilling(const Facts& facts, const Identities& source,
                               const ClusterFacts& fresh, Plan& plan) {
  plan.AddWait(fresh, {"all regions list it", WhyNotListed(facts, fresh), Wait::Expiry::kUnknown});
  // A command that changes identities may have reached the new cluster first. But an identity that
  // was removed while its copy was on the way only seems newer, and has no token to prove it.
  IdentityList wanted = source.list;
  for (const std::string& name : ListNewer(source, *fresh.identities)) {
    const client::IdentityInfo& newer = fresh.identities->list.at(name);
    if (!newer.tokens.empty() || !wanted.contains(name) || !wanted.at(name).removed) {
      wanted[name] = newer;
    }
  }
  const std::vector<std::string> revoked =
      Planted(Bug::kCopyOmitsRevocations) ? std::vector<std::string>() : ListAllRevoked(facts);
  Plan copy = plan.CreateEmpty();
  PlanCopy(wanted, revoked, fresh, seed_, copy);
  if (copy.empty()) {
    return;
  }
  new_.insert(fresh.name);
  PlanMarkingAsNew(facts, fresh.name, fresh.machines, plan);
  for (const Step& step : copy.steps()) {
    plan.Add(step);
  }
}

void FoundPlanner::PlanJoining(const Facts& facts, Plan& plan) const {
  for (const ClusterFacts& each : facts.clusters) {
    if (!facts.HasTierLostState()) {
      plan.AddWait(each, {"it has joined the tier", WhyNotRenewing(each), Wait::Expiry::kUnknown});
    }
  }
  if (facts.global() != nullptr && RequireQuorum(*facts.global(), plan) &&
      facts.global_record() != nullptr) {
    Record record = *facts.global_record();
    std::erase_if(record.joining, [this](const auto& entry) {
      return region_.value_or(entry.first) == entry.first;
    });
    plan.AddRecord(*facts.global(), std::move(record), "that the new clusters are complete");
  }
}

Status FoundPlanner::AddSteps(const Facts& facts, BootTime /*now*/, Plan& plan) {
  if (!older_.has_value()) {
    older_.emplace();
    for (const ClusterFacts& each : facts.clusters) {
      if (each.is_found()) {
        older_->insert(each.name);
      }
    }
  }
  const Clusters unfounded = ListUnfounded(facts);
  if (!unfounded.empty()) {
    HF_RETURN_IF_ERROR(PlanPermits(facts, unfounded, plan));
  }
  // A cluster that existed before may have lost a machine, which is no failure of the command.
  for (const ClusterFacts& each : facts.clusters) {
    if (new_.contains(each.name) || std::ranges::contains(unfounded, &each)) {
      plan.AddWait(each, {"all machines are healthy", WhyNotSettled(each.seen, each.machines),
                          Wait::Expiry::kUnknown});
    }
  }
  if (!facts.has_regions()) {
    return {};
  }
  if (!std::exchange(reads_identities_, unfounded.empty()) || !unfounded.empty()) {
    plan.Add({{},
              Wait{"the new clusters have joined the tier, and have been given all identities",
                   "the identities have yet to be compared", Wait::Expiry::kUnknown}});
    return {};
  }
  PlanIdentities(facts, plan);
  PlanJoining(facts, plan);
  return {};
}

Status FoundPlanner::OnResult(const Step& step, const Result<Effect>& result) {
  if (step.Is<GrantPermit>() && result.ok()) {
    has_founded_ = true;
    new_.insert(step.cluster);
  }
  // Another command has changed the identity meanwhile, so the copy is planned again.
  if (step.Is<ChangeIdentity>() && !result.ok() &&
      (result.error().code == ErrorCode::kAlreadyExists ||
       result.error().code == ErrorCode::kNotFound)) {
    return UnavailableError(result.error().message);
  }
  return Planner::OnResult(step, result);
}

}  // namespace holdfast::admin
