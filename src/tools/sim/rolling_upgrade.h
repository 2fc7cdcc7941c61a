// Upgrades the nodes of a cluster run from the previous release, while clients work and faults
// strike. A node of the previous release is one that supports only kFeatureLevelMin.
#pragma once

#include "tools/scheduler/dice.h"
#include "tools/sim/cluster.h"

namespace holdfast::sim {

class RollingUpgrade {
 public:
  // The first `old_nodes` nodes begin with the previous release. None may be running yet.
  RollingUpgrade(Cluster& cluster, int old_nodes, const Dice& dice);

  // Makes each of them stop at a random time, and return upgraded within `duration`. Some stay down
  // for so long that the others no longer count them as alive.
  void Schedule(Duration duration);

 private:
  void Upgrade(int node);

  Cluster& cluster_;
  const int old_nodes_;
  Dice dice_;
  int upgraded_ = 0;
};

}  // namespace holdfast::sim
