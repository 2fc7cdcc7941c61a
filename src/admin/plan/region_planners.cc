#include "admin/plan/region_planners.h"

#include <algorithm>
#include <utility>

#include "admin/plan/machine_list.h"
#include "common/base/status_macros.h"

namespace holdfast::admin {
namespace {

using client::SteerOutcome;

// A region that does not respond may be known only by some of its addresses.
bool HasOtherMachines(const Facts& facts, const ClusterFacts& region, const Machines& machines) {
  if (region.is_found()) {
    return region.machines != machines;
  }
  return HasRun(facts, region) && std::ranges::none_of(machines, [&](const Machine& machine) {
           return std::ranges::contains(region.machines, machine.PeerUrl(), &Machine::PeerUrl);
         });
}

}  // namespace

Status AddRegionPlanner::AddSteps(const Facts& facts, BootTime now, Plan& plan) {
  if (!facts.folder.sites.has_value()) {
    return InvalidArgument("--profile", "a folder with regions",
                           "this cluster is not a region yet; run `holdfast cluster init` with "
                           "--region NAME for it, and --region NAME=HOST,... for the others");
  }
  const ClusterFacts& global = *facts.global();
  if (!RequireQuorum(global, plan)) {
    return {};
  }
  const ClusterFacts* known = facts.Find(name_);
  if (known != nullptr && HasOtherMachines(facts, *known, machines_)) {
    return InvalidArgument("REGION", "NAME=HOST,...", name_ + " has other machines");
  }
  cluster::Sites sites = facts.DescribeSites();
  // An earlier command may have named other machines. Their voter goes while that is still known.
  std::erase_if(sites.global.machines, [&](const Machine& voter) {
    return known != nullptr && !known->is_found() && !HasRun(facts, *known) &&
           FindMachine(known->machines, voter.name) != nullptr &&
           FindMachine(machines_, voter.name) == nullptr;
  });
  const cluster::Manifest region = sites.SetRegion(name_, machines_);
  HF_RETURN_IF_ERROR(sites.Check());
  HF_RETURN_IF_ERROR(CheckMayIssue(facts, global));

  if (sites.global.machines != global.machines) {
    HF_RETURN_IF_ERROR(PlanStoringList(facts, global, {sites.global.machines, {}}, plan));
  }
  // A removed region that still runs has missed changes to identities too.
  const bool is_unlisted = facts.region_list.ok() && !facts.tier_regions.contains(name_);
  const bool is_new =
      is_unlisted || known == nullptr || !(known->is_found() || HasRun(facts, *known));
  // Other commands would delete the new folders of a region that counts as removed. The same write
  // names its machines, or an old folder would take the earlier region for the present one.
  Record record = global.record.ok() ? global.record->record : Record();
  if (record.removed.erase(name_) > 0) {
    if (is_new) {
      record.joining[name_] = machines_;
    }
    plan.AddRecord(global, record, "that the name " + name_ + " is used again");
  }
  plan.AddOnce({name_, WriteRegionFolders{machines_}});
  if (is_new) {
    PlanMarkingAsNew(facts, name_, machines_, plan);
  }
  ListChange voters{sites.VotersWith(region), {}};
  for (const Machine& voter : voters.wanted) {
    if (sites.SiteOf(voter) == name_) {
      voters.fresh.push_back(voter);
    }
  }
  HF_RETURN_IF_ERROR(PlanStoringList(facts, global, voters, plan));
  plan.AddOnce({cluster::kGlobalName, AskToInstall{machines_}});
  if (known != nullptr && known->machines == machines_) {
    HF_RETURN_IF_ERROR(founding_.AddSteps(facts, now, plan));
  } else {
    plan.Add({name_, Wait{"all machines run and are empty", "its machines have not been asked"}});
    plan.Add({name_, GrantPermit{machines_.front(), {}, std::nullopt}});
    plan.Add({name_, Wait{"it has joined the tier, and has been given all identities", {}}});
  }
  PlanAwaitingList(global, voters, plan);
  return {};
}

std::set<std::string> RemoveRegionPlanner::ListClaims(const Facts& facts) const {
  if (!facts.folder.sites.has_value()) {
    return {};
  }
  return {cluster::kGlobalName};
}

Status RemoveRegionPlanner::Refuse(std::string message) {
  response_ = {SteerOutcome::kRefused, message};
  return BusyError(std::move(message));
}

std::optional<Machines> RemoveRegionPlanner::FindMachines(const Facts& facts) const {
  if (const Record* record = facts.global_record();
      record != nullptr && record->removed.contains(name_) && facts.Find(name_) == nullptr) {
    return record->removed.at(name_);
  }
  const cluster::Sites sites = facts.DescribeSites();
  if (const cluster::Manifest* region = sites.FindRegion(name_)) {
    return region->machines;
  }
  return std::nullopt;
}

// No region can remove itself, so the request goes to another one if there is one.
Status RemoveRegionPlanner::PlanLeavingTier(const Facts& facts, Plan& plan) {
  if (response_.outcome == SteerOutcome::kDone) {
    return {};
  }
  const auto rank = [this](const ClusterFacts& each) {
    return std::tuple(!each.is_global(), each.name != name_, each.is_renewed(), each.region.ok());
  };
  const ClusterFacts& through = *std::ranges::max_element(facts.clusters, {}, rank);
  if (through.is_renewed()) {
    for (const client::DomainStatus& domain : through.region->status.domains) {
      if (domain.region == name_) {
        return Refuse("region " + name_ + " still owns domain " + domain.name);
      }
    }
  }
  if (machines_.has_value() && facts.global_record() != nullptr) {
    // It comes first, so that any folder can find the region's voters afterwards. The region counts
    // as removed only once the tier no longer lists it.
    Record record = *facts.global_record();
    record.removed[name_] = *machines_;
    record.joining.erase(name_);
    plan.AddRecord(*facts.global(), std::move(record), "that " + name_ + " is being removed");
  }
  // Only the first request has the reason, so it is audited once.
  const bool is_first = response_.outcome == SteerOutcome::kUnspecified;
  plan.Add({through.name, RemoveFromTier{name_, is_first ? reason_ : ""}});
  return {};
}

Status RemoveRegionPlanner::AddSteps(const Facts& facts, BootTime now, Plan& plan) {
  if (response_.outcome == SteerOutcome::kPending) {
    pending_since_ = pending_since_.value_or(now);
    if (now - *pending_since_ >= wait_) {
      return DeadlineExceededError(response_.message);
    }
  }
  if (facts.folder.sites.has_value()) {
    if (!RequireQuorum(*facts.global(), plan)) {
      return {};
    }
    machines_ = machines_.has_value() ? machines_ : FindMachines(facts);
  }
  HF_RETURN_IF_ERROR(PlanLeavingTier(facts, plan));
  if (!machines_.has_value()) {
    return {};
  }
  cluster::Sites sites = facts.DescribeSites();
  sites.SetRegion(name_, *machines_);
  const ListChange voters{sites.VotersWithout(name_), {}};
  HF_RETURN_IF_ERROR(PlanStoringList(facts, *facts.global(), voters, plan));
  PlanAwaitingList(*facts.global(), voters, plan);
  if (facts.tier_regions.contains(name_)) {
    plan.Add({name_,
              Wait{"no region lists it", "a region still lists " + name_, Wait::Expiry::kUnknown}});
  }
  if (facts.folder.clusters.contains(name_)) {
    plan.AddOnce({name_, RetireRegion{}});
  }
  return {};
}

Status RemoveRegionPlanner::OnResult(const Step& step, const Result<Effect>& result) {
  if (!step.Is<RemoveFromTier>()) {
    return Planner::OnResult(step, result);
  }
  if (!result.ok()) {
    // The client has repeated the request for as long as the user wants.
    const bool was_lost = result.error().code == ErrorCode::kUnknownOutcome;
    return MaySucceedLater(result.error()) && !was_lost ? BusyError(result.error().message)
                                                        : result.error();
  }
  response_ = result->steered;
  // The tier does not know a region that was added, but has never run.
  if (machines_.has_value() && response_.message == "there is no region " + name_) {
    response_ = {SteerOutcome::kDone, "region " + name_ + " has been removed"};
  }
  if (response_.outcome == SteerOutcome::kRefused) {
    return Refuse(response_.message);
  }
  return response_.outcome == SteerOutcome::kDone ? Status() : UnavailableError(response_.message);
}

}  // namespace holdfast::admin
