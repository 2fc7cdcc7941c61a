// A leader's requests to the leaders of the other regions.
//
// It probes each of them all the time. A response shows that the region is reachable, how fast its
// clock runs, and how far it has seen the global tier advance, which reveals a tier that has lost
// state. While the tier is unreachable, the leader also asks each region for a promise not to serve
// this region's domains (the failsafe, rule G9 in docs/internals/protocols/regions.md). Not
// thread-safe.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/core/domains/messages.h"
#include "service/region/internal_client.h"
#include "service/region/tier.h"

namespace holdfast::region {

// Detects whether another machine's clock runs more than 2 % faster or slower than the local one.
class ClockDriftDetector {
 public:
  // Adds a reading of the other clock, `remote`, that was taken between the local times `sent` and
  // `received`. A drift that was detected is reported at least until the current `window` ends.
  void AddReading(BootTime sent, BootTime remote, BootTime received, Duration window);
  bool drifts() const { return drifts_; }

 private:
  struct Reading {
    BootTime sent{};
    BootTime remote{};
    BootTime received{};
  };
  std::optional<Reading> base_;  // The first reading of the current window.
  bool drifts_ = false;
};

class PeerRegions {
 public:
  struct Promise {
    std::uint64_t epoch = 0;
    BootTime requested_at{};
  };
  struct Peer {
    // Whether it responded to the last probe.
    bool reachable = false;
    // The number of consecutive probes that it has not responded to.
    int failures = 0;
    // The number of consecutive responses which said that it cannot reach this region.
    int reverse_failures = 0;
    Duration round_trip{};
    // RegionsView::room_for_runs of its last response.
    std::optional<std::uint64_t> room_for_runs;
    ClockDriftDetector clock;
    // The log id and epoch of the leader whose clock is being measured.
    std::pair<Id128, std::uint64_t> leader;
    BootTime next_probe_at{};
    bool probing = false;
    BootTime next_promise_request_at{};
    bool requesting_promise = false;
    // Its last promise for each domain.
    std::map<std::string, Promise> promises;
  };

  // `client` must outlive this object.
  PeerRegions(InternalClient& client, std::string own_name)
      : client_(client), own_name_(std::move(own_name)) {}

  // Both send to each other region in the log's `topology`, at most four times per validity.
  void Probe(const core::Topology& topology, BootTime now);
  void RequestPromises(const core::Topology& topology,
                       const std::vector<core::DomainEpoch>& domains, BootTime now);
  // Returns when the oldest of the other regions' promises for a domain was requested, or nothing
  // if any region has not promised. Without other regions it returns `now`.
  std::optional<BootTime> PromisedSince(const core::Topology& topology,
                                        const core::DomainEpoch& domain, BootTime now) const;

  // Returns null if nothing has been sent to that region yet.
  const Peer* Find(const std::string& region) const;
  // The furthest position of the tier that another region has reported.
  TierPosition reported_position() const { return reported_position_; }

 private:
  void OnProbeResponse(const std::string& region, const core::Topology& topology,
                       engine::Reply& reply, BootTime sent, BootTime now);

  InternalClient& client_;
  const std::string own_name_;
  std::map<std::string, Peer> peers_;
  TierPosition reported_position_;
};

}  // namespace holdfast::region
