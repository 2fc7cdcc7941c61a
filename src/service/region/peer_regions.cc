// Probes the other regions' leaders, and collects their promises for the failsafe.
#include "service/region/peer_regions.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::region {

// The network delays are unknown, so the remote interval is compared with the longest and the
// shortest local interval that could lie between the two readings.
void ClockDriftDetector::AddReading(BootTime sent, BootTime remote, BootTime received,
                                    Duration window) {
  if (!base_.has_value()) {
    base_ = {sent, remote, received};
    return;
  }
  const Duration elapsed = remote - base_->remote;
  const bool detected = elapsed > core::AddClockDrift(received - base_->sent) ||
                        elapsed < core::SubtractClockDrift(sent - base_->received);
  const bool window_over = received - base_->sent >= window;
  drifts_ = detected || (drifts_ && !window_over);
  if (window_over) {
    base_ = {sent, remote, received};
  }
}

const PeerRegions::Peer* PeerRegions::Find(const std::string& region) const {
  const auto found = peers_.find(region);
  return found == peers_.end() ? nullptr : &found->second;
}

void PeerRegions::Probe(const core::Topology& topology, BootTime now) {
  for (const core::Region& region : topology.regions) {
    if (region.name == own_name_) {
      continue;
    }
    Peer& peer = peers_[region.name];
    if (peer.probing || now < peer.next_probe_at) {
      continue;
    }
    peer.probing = true;
    peer.next_probe_at = now + topology.validity / 4;
    const core::Topology ours{.id = topology.id, .validity = topology.validity};
    client_.Send(region, core::Query(core::DescribeRegions{{}, /*brief=*/true}),
                 now + topology.validity / 2,
                 [this, name = region.name, ours, now](engine::Reply& reply, BootTime received) {
                   OnProbeResponse(name, ours, reply, now, received);
                 });
  }
}

void PeerRegions::OnProbeResponse(const std::string& region, const core::Topology& topology,
                                  engine::Reply& reply, BootTime sent, BootTime now) {
  constexpr int kValiditiesPerClockWindow = 10;
  constexpr int kFailuresMax = 1000;
  Peer& peer = peers_[region];
  HF_CHECK(peer.probing, "each probe gets one response");
  const core::RegionsView* view = RegionsIn(reply);
  peer.probing = false;
  peer.reachable = view != nullptr && view->region == region && view->topology.id == topology.id;
  const core::PeerRegionView* us = view != nullptr && peer.reachable
                                       ? core::FindByName(view->controller.peers, own_name_)
                                       : nullptr;
  peer.failures = peer.reachable ? 0 : std::min(peer.failures + 1, kFailuresMax);
  peer.reverse_failures =
      us == nullptr || us->reachable ? 0 : std::min(peer.reverse_failures + 1, kFailuresMax);
  if (view == nullptr || !peer.reachable) {
    return;
  }
  const core::ControllerView& remote = view->controller;
  peer.round_trip = now - sent;
  peer.room_for_runs = view->room_for_runs;
  reported_position_ = std::max(reported_position_, TierPosition(remote.era, remote.revision));
  const std::pair leader(remote.log_id, remote.leader_epoch);
  if (std::exchange(peer.leader, leader) != leader) {
    peer.clock = {};  // Another leader has another clock.
  }
  peer.clock.AddReading(sent, remote.boot_time, now, kValiditiesPerClockWindow * topology.validity);
}

void PeerRegions::RequestPromises(const core::Topology& topology,
                                  const std::vector<core::DomainEpoch>& domains, BootTime now) {
  HF_CHECK(!domains.empty(), "promises are requested only for active domains");
  for (const core::Region& region : topology.regions) {
    if (region.name == own_name_) {
      continue;
    }
    Peer& peer = peers_[region.name];
    if (peer.requesting_promise || now < peer.next_promise_request_at) {
      continue;
    }
    peer.requesting_promise = true;
    peer.next_promise_request_at = now + topology.validity / 4;
    const auto on_reply = [&peer, name = region.name, now](engine::Reply& reply, BootTime) {
      peer.requesting_promise = false;
      if (const auto* promised = OutcomeIn<core::Promised>(reply);
          promised != nullptr && promised->region == name) {
        for (const core::DomainEpoch& domain : promised->domains) {
          peer.promises[domain.name] = {domain.epoch, now};
        }
      }
    };
    const core::NoPromote request{{}, own_name_, topology.id, topology.validity, domains};
    client_.Send(region, core::Command{{}, {}, request}, now + topology.validity / 2, on_reply);
  }
}

std::optional<BootTime> PeerRegions::PromisedSince(const core::Topology& topology,
                                                   const core::DomainEpoch& domain,
                                                   BootTime now) const {
  constexpr BootTime kMissing = BootTime::min();
  std::vector<BootTime> times{now};
  for (const core::Region& region : topology.regions) {
    if (region.name == own_name_) {
      continue;
    }
    times.push_back(kMissing);
    if (const Peer* peer = Find(region.name); peer != nullptr) {
      const auto promise = peer->promises.find(domain.name);
      if (promise != peer->promises.end() && promise->second.epoch == domain.epoch) {
        times.back() = promise->second.requested_at;
      }
    }
  }
  std::sort(times.begin(), times.end());
  const BootTime oldest = times[Planted(Bug::kFailsafeWithOneMissing) && times.size() > 2 ? 1 : 0];
  return oldest == kMissing ? std::nullopt : std::optional(oldest);
}

}  // namespace holdfast::region
