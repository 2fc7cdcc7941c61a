#include "tools/sim/rolling_upgrade.h"

#include "service/core/limits.h"

namespace holdfast::sim {

RollingUpgrade::RollingUpgrade(Cluster& cluster, int old_nodes, const Dice& dice)
    : cluster_(cluster), old_nodes_(old_nodes), dice_(dice) {
  for (int node = 0; node < old_nodes_; ++node) {
    cluster_.SetFeatureLevelMax(node, core::kFeatureLevelMin);
  }
}

void RollingUpgrade::Schedule(Duration duration) {
  for (int node = 0; node < old_nodes_; ++node) {
    const Duration stop_in = dice_.UpTo(duration * 3 / 4);
    const Duration downtime = dice_.UpTo(dice_.OneIn(2) ? duration / 60 : duration / 5);
    cluster_.scheduler().In(stop_in, [this, node] { cluster_.Kill(node); });
    cluster_.scheduler().In(stop_in + downtime, [this, node] { Upgrade(node); });
  }
}

void RollingUpgrade::Upgrade(int node) {
  cluster_.Kill(node);  // A fault may have started it again meanwhile.
  cluster_.SetFeatureLevelMax(node, core::kFeatureLevelMax);
  cluster_.Start(node);
  cluster_.Count(++upgraded_ == old_nodes_ ? "last node upgraded" : "node upgraded");
}

}  // namespace holdfast::sim
