#include "service/region/tier_rebuilder.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace holdfast::region {
namespace {

// Beyond anything that a region which cannot be asked may have come to since it was last heard of.
constexpr core::Token kTokensOfTheUnknown = core::Token{1} << 40U;
constexpr std::uint64_t kEpochsOfTheUnknown = 1000;

std::vector<core::World> WorldsOf(const Survey& survey, const Tier& tier) {
  std::vector<core::World> worlds{tier.ToWorld()};
  for (const auto& [name, view] : survey) {
    worlds.push_back(view.world);
  }
  return worlds;
}

std::map<std::string, core::Domain> NewestDomains(const std::vector<core::World>& worlds) {
  std::map<std::string, core::Domain> newest;
  for (const core::World& world : worlds) {
    for (const core::Domain& domain : world.domains) {
      core::Domain& known = newest[domain.name];
      if (std::pair(domain.epoch, domain.version) > std::pair(known.epoch, known.version)) {
        known = domain;
      }
    }
  }
  return newest;
}

bool IsWithItsOwner(const Survey& survey, const core::Domain& domain) {
  const auto owner = survey.find(domain.owner);
  const core::AdoptedView* adopted =
      owner == survey.end() ? nullptr : core::FindNamed(owner->second.adopted, domain.name);
  return adopted != nullptr && adopted->epoch == domain.epoch && !domain.released;
}

}  // namespace

std::map<std::string, core::Region> RegionsKnown(const Survey& survey, const Tier& tier) {
  std::map<std::string, core::Region> regions;
  for (const core::World& world : WorldsOf(survey, tier)) {
    for (const core::Region& region : world.regions) {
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

void BeginEpochAfterLoss(core::Domain& domain, core::Token ceiling) {
  ++domain.epoch;
  domain.floor = std::max(domain.floor, ceiling);
  domain.promoted = false;
  domain.released = false;
  domain.successor.clear();
  for (core::DomainNamespace& entry : domain.namespaces) {
    entry.block = entry.promise;
  }
}

void Rebuild(const Survey& survey, const Tier& tier, Duration validity, Draft& draft) {
  const std::vector<core::World> worlds = WorldsOf(survey, tier);
  RollRecord& roll = draft.EditRoll();
  for (const core::World& world : worlds) {
    roll.era = std::max(roll.era, world.era + 1);
  }
  roll.etcd_cluster = tier.etcd_cluster;
  roll.validity = validity;
  roll.stopped = false;

  const std::map<std::string, core::Region> regions = RegionsKnown(survey, tier);
  const bool complete = survey.size() == regions.size();
  core::Token highest = 0;
  for (const auto& [name, region] : regions) {
    highest = std::max(highest, region.ceiling);
    roll.last_number = std::max(roll.last_number, region.number);
  }
  highest += complete ? 0 : kTokensOfTheUnknown;
  for (const auto& [name, region] : regions) {
    RegionRecord& record = draft.EditRegion(name);
    record = {.region = region};
    if (const auto view = survey.find(name); view != survey.end()) {
      record.region.log_id = view->second.steward.log_id;
      record.leader_epoch = view->second.steward.leader_epoch;
    } else {
      record.region.ceiling = highest;
    }
  }
  for (const auto& [name, newest] : NewestDomains(worlds)) {
    core::Domain& domain = draft.EditDomain(name);
    domain = newest;
    ++domain.version;
    if (!complete || !IsWithItsOwner(survey, newest)) {
      BeginEpochAfterLoss(domain, highest);
      domain.epoch += complete ? 0 : kEpochsOfTheUnknown;
      draft.RecordMove(name, core::move_cause::kRecovery, domain.owner);
    }
  }
}

}  // namespace holdfast::region
