// Simulates several regions in one thread with virtual time. Each region is a Cluster whose nodes
// run the server's own region::RegionRouter. A fake etcd is the global tier, and slow, breakable
// links connect them all.
//
// While it runs, it checks the invariants that no single log can show (see check::DomainRules).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "service/region/region_router.h"
#include "tools/check/domain_rules.h"
#include "tools/sim/cluster.h"

namespace holdfast::sim {

class RegionNode;

class MultiRegionSim {
 public:
  // A place is an end of a link: the number of a region, or this value for the global tier.
  static constexpr int kTier = -1;

  // Creates the regions a, b, c and so on, with `nodes` nodes each. No node runs yet.
  MultiRegionSim(std::uint64_t seed, int regions, int nodes);
  ~MultiRegionSim();
  MultiRegionSim(const MultiRegionSim&) = delete;
  MultiRegionSim& operator=(const MultiRegionSim&) = delete;

  static std::string NameOf(int region) { return {static_cast<char>('a' + region)}; }
  int size() const { return static_cast<int>(regions_.size()); }
  Cluster& region(int number) { return *regions_[static_cast<std::size_t>(number)]; }
  // The site that holds the clock, the event counts and the first violation for all regions.
  Site& site() { return *regions_.front(); }
  BootTime now() { return site().now(); }

  // These start all nodes of a region that are down, and kill all that are up.
  void Start(int region);
  void Kill(int region);
  // Empties the etcd and the disks of a region that is down.
  void LoseLog(int region);

  // Drops all messages from one place to another, in that direction only.
  void Cut(int from, int to, Duration duration);
  // Drops all messages between a place and every other one, in both directions.
  void CutOff(int place, Duration duration);
  // Delays all messages to and from a place by `more`.
  void Slow(int place, Duration more, Duration duration);
  // Makes the tier hold requests without responding, as etcd does during an election.
  void StopTier(Duration duration) { tier_down_until_ = now() + duration; }
  // Ends all cuts, delays and stops.
  void Heal();
  journal::etcd::FakeEtcd& tier() { return tier_; }
  // Replaces the content of the tier, as a restore does. All watches on it end.
  void ReplaceTier(const journal::etcd::FakeEtcd& by);

  // Sends a request to a running node of the region. `reply` runs exactly once, with an error if
  // the request times out.
  void Send(int region, EngineRequest request, OnReply reply);
  // Sends a request, and runs the simulation until its reply has arrived.
  engine::Reply Call(int region, EngineRequest request);
  // Returns the epoch under which some node of the region would serve the domain now, or zero.
  std::uint64_t ServedEpoch(int region, const std::string& domain) const;
  // Returns the region that would serve the domain now, or -1.
  int ServingRegion(const std::string& domain) const;
  // Returns whether each epoch of the domain after `from`, up to `to`, began with a planned move.
  bool HasOnlyMoved(const std::string& domain, std::uint64_t from, std::uint64_t to) const;
  // For these two the node must be up.
  engine::WatchHub& WatchesOf(int region, int node);
  engine::RegionStats StatsOf(int region, int node) const;

  // The settings of nodes that start from now on.
  region::Options options;
  // Overrides the configured name of a region, by its number.
  std::map<int, std::string> names;
  // The one-way delay between any two places.
  Duration latency = Millis(75);
  // The share of the tier's requests, responses and watch events that are lost or late.
  int lost_per_thousand = 0;
  // What health checks of the tier's etcd members report.
  std::vector<etcd::EndpointHealth> voters;
  // Whether violations are reported. A test of a forced promotion breaks the rules on purpose.
  bool checks = true;

 private:
  friend class RegionNode;
  struct Slowness {
    Duration more{};
    BootTime until{};
  };

  bool IsConnected(int from, int to);
  Duration Delay(int from, int to);
  void RunInTier(const etcd::Txn& txn, const std::function<void(etcd::TxnResult&&)>& then);
  void ReportViolation(const std::string& violation);
  std::vector<check::DomainRules::Owner> ListServingRegions(const std::string& domain) const;

  std::vector<std::unique_ptr<Cluster>> regions_;
  // The running nodes, by region and number.
  std::map<std::pair<int, int>, RegionNode*> nodes_;
  Dice dice_;
  journal::etcd::FakeEtcd tier_{100};
  BootTime tier_down_until_{};
  std::map<std::pair<int, int>, BootTime> cut_until_;
  std::map<int, Slowness> slow_;
  check::DomainRules rules_;
  std::set<std::pair<std::string, std::uint64_t>> planned_epochs_;
};

}  // namespace holdfast::sim
