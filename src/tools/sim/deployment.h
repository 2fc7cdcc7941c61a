// The simulated service of a mixed run: one cluster, or two regions with a global tier.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "tools/sim/cluster.h"
#include "tools/sim/multi_region.h"

namespace holdfast::sim {

class Deployment {
 public:
  using Observer = std::function<void(const core::Batch&, const core::Applied&)>;

  // Creates the nodes without starting them.
  Deployment(std::uint64_t seed, bool regions);

  // Returns the number of regions. A single cluster counts as one.

  int size() const { return regions_ != nullptr ? regions_->size() : 1; }
  Cluster& region(int number) { return regions_ != nullptr ? regions_->region(number) : *cluster_; }
  // Returns the site that holds the time, the counts and the first violation of all regions.

  Site& site() { return region(0); }
  // Returns null if the deployment is a single cluster.

  MultiRegionSim* regions() { return regions_.get(); }

  // `observer` gets each batch of the region's log, after those that were added before it.
  void Observe(int region, Observer observer);
  // Sends the request to some running node. There may never be a reply.
  void Send(int region, EngineRequest request, OnReply reply = {});
  // Returns the state of the region's leader, or null if there is no leader.
  const core::Machine* LeaderState(int region);

 private:
  Dice dice_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<MultiRegionSim> regions_;
};

}  // namespace holdfast::sim
