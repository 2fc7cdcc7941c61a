// Several regions in one thread with virtual time: a Cluster each, whose nodes have the server's
// own region::Border; a fake etcd as the global tier; and long links between them all.
//
// While it runs it checks what no single log can show (tools/check/domain_rules.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/region/region_router.h"
#include "tools/check/domain_rules.h"
#include "tools/sim/cluster.h"

namespace holdfast::sim {

class GlobeNode;

class Globe {
 public:
  // Places are the regions, by their numbers, and the tier.
  static constexpr int kTier = -1;

  // The regions are called a, b, c. None of their nodes runs yet.
  Globe(std::uint64_t seed, int regions, int nodes);
  ~Globe();
  Globe(const Globe&) = delete;
  Globe& operator=(const Globe&) = delete;

  static std::string NameOf(int region) { return {static_cast<char>('a' + region)}; }
  int size() const { return static_cast<int>(regions_.size()); }
  Cluster& region(int number) { return *regions_[static_cast<std::size_t>(number)]; }
  // Has the time, the counts and the broken rule of all.
  Site& site() { return *regions_.front(); }
  BootTime now() { return site().now(); }

  // Every node that is down, or up.
  void Start(int region);
  void Kill(int region);
  // Of a region that is down: its etcd and its disks are empty.
  void LoseLog(int region);

  // Nothing passes from one place to the other; or between it and any other, both ways.
  void Cut(int from, int to, Duration duration);
  void CutOff(int place, Duration duration);
  // What the place sends and what it is sent takes so much longer.
  void Slow(int place, Duration more, Duration duration);
  // The tier sits on what it is sent, as in an election.
  void StopTier(Duration duration) { tier_down_until_ = now() + duration; }
  void Heal();
  journal::etcd::FakeEtcd& tier() { return tier_; }
  // Its watches end.
  void ReplaceTier(const journal::etcd::FakeEtcd& by);

  // At some node of the region that runs. `reply` runs exactly once; after a timeout with an error.
  void Ask(int region, EngineRequest request, OnReply reply);
  // The same, and runs until then.
  engine::Reply Await(int region, EngineRequest request);
  // The epoch under which some node of the region would answer for the domain now; 0: none.
  std::uint64_t ServedEpoch(int region, const std::string& domain) const;
  // -1: nobody would.
  int HomeOf(const std::string& domain) const;
  // Of a node that is up.
  engine::WatchHub& WatchesOf(int region, int node);
  engine::RegionStats StatsOf(int region, int node) const;

  region::Options options;           // of nodes that start from now on
  std::map<int, std::string> names;  // of regions that call themselves otherwise
  Duration latency = Millis(75);     // each way
  int lost_per_thousand = 0;         // of requests to the tier, and of its answers
  std::vector<etcd::EndpointHealth> voters;
  bool checks = true;  // an operator who forces a promotion breaks the rules knowingly

 private:
  friend class GlobeNode;
  struct Slowness {
    Duration more{};
    BootTime until{};
  };

  bool Passes(int from, int to);
  Duration Delay(int from, int to);
  void RunInTier(const etcd::Txn& txn, const std::function<void(etcd::TxnResult&&)>& then);
  void Check(const std::string& broken);
  std::vector<check::DomainRules::Tenant> Serving(const std::string& domain) const;

  std::vector<std::unique_ptr<Cluster>> regions_;
  std::map<std::pair<int, int>, GlobeNode*> nodes_;  // that run, by region and number
  Dice dice_;
  journal::etcd::FakeEtcd tier_{100};
  BootTime tier_down_until_{};
  std::map<std::pair<int, int>, BootTime> cut_until_;
  std::map<int, Slowness> slow_;
  check::DomainRules rules_;
};

}  // namespace holdfast::sim
