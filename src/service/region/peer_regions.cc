#include "service/region/peer_regions.h"

#include <algorithm>

#include "common/base/planted.h"

namespace holdfast::region {

void ClockComparison::Add(BootTime sent, BootTime theirs, BootTime received, Duration window) {
  if (!base_.has_value()) {
    base_ = {sent, theirs, received};
    return;
  }
  const Duration passed = theirs - base_->theirs;
  const bool differs = passed > core::Stretched(received - base_->sent) ||
                       passed < core::Shrunk(sent - base_->received);
  const bool over = received - base_->sent >= window;
  differs_ = differs || (differs_ && !over);
  if (over) {
    base_ = {sent, theirs, received};
  }
}

const Neighbours::Neighbour* Neighbours::Find(const std::string& region) const {
  const auto found = neighbours_.find(region);
  return found == neighbours_.end() ? nullptr : &found->second;
}

void Neighbours::Hail(const core::World& world, BootTime now) {
  for (const core::Region& region : world.regions) {
    if (region.name == own_) {
      continue;
    }
    Neighbour& neighbour = neighbours_[region.name];
    if (neighbour.hailing || now < neighbour.hail_at) {
      continue;
    }
    neighbour.hailing = true;
    neighbour.hail_at = now + world.validity / 4;
    const core::World ours{.id = world.id, .validity = world.validity};
    courier_.Send(region, core::Query(core::DescribeRegions{{}, true}), now + world.validity / 2,
                  [this, name = region.name, ours, now](engine::Reply& reply, BootTime then) {
                    OnHail(name, ours, reply, now, then);
                  });
  }
}

void Neighbours::OnHail(const std::string& region, const core::World& world, engine::Reply& reply,
                        BootTime sent, BootTime now) {
  constexpr int kValiditiesCompared = 10;
  constexpr int kFailuresMax = 1000;
  Neighbour& neighbour = neighbours_[region];
  const core::RegionsView* view = RegionsIn(reply);
  neighbour.hailing = false;
  neighbour.answers = view != nullptr && view->region == region && view->world.id == world.id;
  const core::NeighbourView* us = view != nullptr && neighbour.answers
                                      ? core::FindNamed(view->steward.neighbours, own_)
                                      : nullptr;
  neighbour.failures = neighbour.answers ? 0 : std::min(neighbour.failures + 1, kFailuresMax);
  neighbour.reverse_failures =
      us == nullptr || us->answers ? 0 : std::min(neighbour.reverse_failures + 1, kFailuresMax);
  if (view == nullptr || !neighbour.answers) {
    return;
  }
  neighbour.round_trip = now - sent;
  heard_ = std::max(heard_, Progress(view->steward.era, view->steward.revision));
  const std::pair leader(view->steward.log_id, view->steward.leader_epoch);
  if (std::exchange(neighbour.leader, leader) != leader) {
    neighbour.clock = {};
  }
  neighbour.clock.Add(sent, view->steward.boot, now, kValiditiesCompared * world.validity);
}

void Neighbours::AskForPromises(const core::World& world,
                                const std::vector<core::DomainEpoch>& domains, BootTime now) {
  for (const core::Region& region : world.regions) {
    if (region.name == own_) {
      continue;
    }
    Neighbour& neighbour = neighbours_[region.name];
    if (neighbour.asking || now < neighbour.ask_at) {
      continue;
    }
    neighbour.asking = true;
    neighbour.ask_at = now + world.validity / 4;
    const auto then = [&neighbour, name = region.name, now](engine::Reply& reply, BootTime) {
      neighbour.asking = false;
      if (const auto* promised = OutcomeIn<core::Promised>(reply);
          promised != nullptr && promised->region == name) {
        for (const core::DomainEpoch& domain : promised->domains) {
          neighbour.promises[domain.name] = {domain.epoch, now};
        }
      }
    };
    courier_.Send(
        region, core::Command{{}, {}, core::NoPromote{{}, own_, world.id, world.validity, domains}},
        now + world.validity / 2, then);
  }
}

std::optional<BootTime> Neighbours::PromisedSince(const core::World& world,
                                                  const core::DomainEpoch& domain,
                                                  BootTime now) const {
  std::vector<BootTime> asked{now};
  for (const core::Region& region : world.regions) {
    if (region.name == own_) {
      continue;
    }
    asked.push_back(BootTime::min());
    if (const Neighbour* neighbour = Find(region.name); neighbour != nullptr) {
      const auto promise = neighbour->promises.find(domain.name);
      if (promise != neighbour->promises.end() && promise->second.first == domain.epoch) {
        asked.back() = promise->second.second;
      }
    }
  }
  std::sort(asked.begin(), asked.end());
  const BootTime oldest = asked[Planted(Bug::kFailsafeWithOneMissing) && asked.size() > 2 ? 1 : 0];
  return oldest == BootTime::min() ? std::nullopt : std::optional(oldest);
}

}  // namespace holdfast::region
