// Rebuilds a global tier that has lost state from what the regions' logs know.
#include "service/region/tier_rebuilder.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "service/region/takeover_decision.h"

namespace holdfast::region {
namespace {

// A region that is gone may have raised its tokens and the epochs of domains after the others last
// heard of it. These jumps are larger than anything that it could have reached.
constexpr core::Token kTokenJumpForMissingRegion = core::Token{1} << 40U;
constexpr std::uint64_t kEpochJumpForMissingRegion = 1000;

std::vector<core::Topology> CollectTopologies(const Survey& survey, const TierSnapshot& tier) {
  std::vector<core::Topology> topologies{tier.ToTopology()};
  for (const auto& [name, view] : survey) {
    topologies.push_back(view.topology);
  }
  return topologies;
}

// Returns the newest record of every region that appears anywhere, with its highest known ceiling.
std::map<std::string, core::Region> MergeRegions(const std::vector<core::Topology>& topologies) {
  std::map<std::string, core::Region> regions;
  for (const core::Topology& topology : topologies) {
    for (const core::Region& region : topology.regions) {
      core::Region& known = regions[region.name];
      const core::Region before = known;
      if (std::pair(region.number, region.ceiling) >= std::pair(before.number, before.ceiling)) {
        known = region;
      }
      known.ceiling = std::max(region.ceiling, before.ceiling);
    }
  }
  return regions;
}

// Returns the newest record of every domain that appears anywhere.
std::map<std::string, core::Domain> MergeDomains(const std::vector<core::Topology>& topologies) {
  std::map<std::string, core::Domain> newest;
  for (const core::Topology& topology : topologies) {
    for (const core::Domain& domain : topology.domains) {
      core::Domain& known = newest[domain.name];
      if (std::pair(domain.epoch, domain.version) > std::pair(known.epoch, known.version)) {
        known = domain;
      }
    }
  }
  return newest;
}

bool IsActiveAtItsOwner(const Survey& survey, const core::Domain& domain) {
  const auto owner = survey.find(domain.owner);
  const core::ActiveDomainView* active =
      owner == survey.end() ? nullptr : core::FindByName(owner->second.active_domains, domain.name);
  return active != nullptr && active->epoch == domain.epoch && !domain.released;
}

}  // namespace

void PlanRebuild(const Survey& survey, const TierSnapshot& tier, Duration validity, TierTxn& txn) {
  HF_CHECK(tier.meta.record.stopped, "only a stopped tier is rebuilt");
  const std::vector<core::Topology> topologies = CollectTopologies(survey, tier);
  MetaRecord& meta = txn.EditMeta();
  for (const core::Topology& topology : topologies) {
    meta.era = std::max(meta.era, topology.era + 1);
  }
  meta.etcd_cluster = tier.etcd_cluster;
  meta.validity = validity;
  meta.stopped = false;

  const std::map<std::string, core::Region> regions = MergeRegions(topologies);
  const bool complete = survey.size() == regions.size();
  core::Token highest = 0;
  for (const auto& [name, region] : regions) {
    highest = std::max(highest, region.ceiling);
    meta.last_region_number = std::max(meta.last_region_number, region.number);
  }
  highest += complete ? 0 : kTokenJumpForMissingRegion;
  for (const auto& [name, region] : regions) {
    RegionRecord& record = txn.EditRegion(name);
    record = {.region = region};
    if (const auto view = survey.find(name); view != survey.end()) {
      record.region.log_id = view->second.controller.log_id;
      record.leader_epoch = view->second.controller.leader_epoch;
    } else {
      record.region.ceiling = highest;
    }
  }
  for (const auto& [name, newest] : MergeDomains(topologies)) {
    core::Domain& domain = txn.EditDomain(name);
    domain = newest;
    ++domain.version;
    if (!complete || !IsActiveAtItsOwner(survey, newest)) {
      BeginEpochAfterLoss(domain, highest);
      domain.epoch += complete ? 0 : kEpochJumpForMissingRegion;
      txn.RecordMove(name, core::move_cause::kRecovery, domain.owner);
    }
  }
}

std::optional<core::Steered> TierRebuilder::Run(const std::vector<std::string>& without,
                                                TierTxn& txn, BootTime now) {
  if (!local_.domains().HasTopology()) {
    return core::Steered::Refused(
        "this region's log is new: send the command to a region that still has its log");
  }
  if (!tier_.latest().meta.record.stopped ||
      tier_.MetaUnchangedFor(now) < OwnerExpiryTime(tier_.validity())) {
    return core::Steered::Pending("waiting for the ownership of all regions to expire");
  }
  AdvanceSurvey(now);
  for (const auto& [name, finished] : finished_) {
    if (!finished) {
      return core::Steered::Pending("waiting for region " + name +
                                    " to report the state in its log");
    }
    const auto view = survey_.find(name);
    if (view == survey_.end() && std::find(without.begin(), without.end(), name) == without.end()) {
      survey_started_at_ = BootTime{};
      return core::Steered::Refused(
          fmt::format("region {0} did not report the state in its log. If both it and the old "
                      "global tier are gone, pass --without {0}: every domain then starts empty",
                      name));
    }
    if (view != survey_.end() && view->second.controller.renewed) {
      survey_started_at_ = BootTime{};
      return core::Steered::Refused("region " + name + " is active in another global tier");
    }
  }
  PlanRebuild(survey_, tier_.latest(), local_.options().validity, txn);
  return std::nullopt;
}

// A response may name regions that this log does not know, and those are queried in turn.
void TierRebuilder::AdvanceSurvey(BootTime now) {
  if (now - survey_started_at_ > tier_.validity()) {
    survey_started_at_ = now;
    survey_.clear();
    finished_ = {{local_.name(), true}};
  }
  const core::Machine& machine = local_.machine();
  core::RegionsView& own = survey_[local_.name()];
  own = std::get<core::RegionsView>(machine.Answer(core::DescribeRegions{}, machine.now()));
  own.controller = {.log_id = local_.log_id(), .leader_epoch = local_.leader_epoch()};
  for (const auto& [name, region] : MergeRegions(CollectTopologies(survey_, tier_.latest()))) {
    if (!finished_.contains(name)) {
      QueryRegion(region, now);
    }
  }
}

void TierRebuilder::QueryRegion(const core::Region& region, BootTime now) {
  const auto on_reply = [this, name = region.name, log_id = region.log_id,
                         started_at = survey_started_at_](engine::Reply& reply, BootTime) {
    if (started_at != survey_started_at_) {
      return;
    }
    finished_[name] = true;
    // A log without a topology counts only if it is the one that joined: it never learned that it
    // had, so it has served nothing. A new log cannot say what its predecessor did.
    core::RegionsView* view = RegionsIn(reply);
    if (view != nullptr && view->region == name &&
        (IsZero(view->topology.id) ? view->controller.log_id == log_id
                                   : view->topology.id == local_.topology().id)) {
      survey_[name] = std::move(*view);
    }
  };
  finished_[region.name] = false;
  client_.Send(region, core::Query(core::DescribeRegions{}), now + tier_.validity() / 2, on_reply);
}

}  // namespace holdfast::region
