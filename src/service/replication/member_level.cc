// What a Member does about the feature levels of its log and of the other nodes.
#include <algorithm>
#include <cstdint>
#include <span>
#include <string>

#include <fmt/core.h>

#include "service/core/limits.h"
#include "service/engine/level_rise.h"
#include "service/replication/member.h"

namespace holdfast::engine {

std::uint32_t Member::LeaderLevel() const {
  const auto leader = peers_.find(known_.epoch.node);
  return leader == peers_.end() ? core::kFeatureLevelMax
                                : std::max({leader->second.record.feature_level_max,
                                            machine().feature_level(), core::kFeatureLevelMin});
}

bool Member::CheckFeatureLevel() {
  if (machine_->feature_level() <= options_.feature_level_max) {
    return true;
  }
  Fail(Error{
      ErrorCode::kUnsupported,
      fmt::format(
          "the log has feature level {}, but this node supports only up to {}: upgrade this node",
          machine_->feature_level(), options_.feature_level_max),
      {},
      {}});
  return false;
}

// Once the log has risen, such a node can neither follow nor write it. It may still register at
// each of its restarts, and must not stop the others then.
const PeerState* Member::FindTooOldNode() const {
  if (machine().feature_level() >= core::kFeatureLevelMin) {
    return nullptr;
  }
  for (const auto& [name, peer] : peers_) {
    if (peer.alive && name != options_.name &&
        peer.record.feature_level_max < core::kFeatureLevelMin) {
      return &peer;
    }
  }
  return nullptr;
}

std::string Member::ExplainTooOldNode() const {
  return fmt::format(
      "this node does not serve, because node {0} runs a release older than {1}: upgrade all nodes "
      "to {1} first, or stop them all and upgrade them together",
      FindTooOldNode()->name, core::kOldestPeerRelease);
}

// `nodes` are all that have registered. An empty log needs no backup.
void Member::ConsiderRise(std::span<const PeerState> nodes) {
  if (AllSupport(nodes, options_.feature_level_max) &&
      (machine().index() == 0 || HasUpgradeBackup(nodes))) {
    leading_->engine.RaiseLevel(options_.feature_level_max);
  }
}

}  // namespace holdfast::engine
