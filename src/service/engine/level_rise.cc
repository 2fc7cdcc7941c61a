#include "service/engine/level_rise.h"

#include <algorithm>

#include "common/base/planted.h"

namespace holdfast::engine {

bool AllSupport(std::span<const PeerState> nodes, std::uint32_t level) {
  return std::ranges::all_of(nodes, [level](const PeerState& node) {
    return node.record.feature_level_max >= level ||
           (!node.alive && Planted(Bug::kRisesAboveDownNode));
  });
}

bool HasUpgradeBackup(std::span<const PeerState> nodes) {
  const auto any_is = [nodes](UpgradeBackup state) {
    return std::ranges::contains(nodes, state,
                                 [](const PeerState& node) { return node.record.upgrade_backup; });
  };
  return any_is(UpgradeBackup::kTaken) || !any_is(UpgradeBackup::kMissing);
}

}  // namespace holdfast::engine
