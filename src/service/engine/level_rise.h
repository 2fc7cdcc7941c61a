// Decides when a log may rise to the newest feature level. That step cannot be undone, and shuts
// out the previous release. This code is pure.
#pragma once

#include <cstdint>
#include <functional>
#include <span>

#include "service/engine/status.h"

namespace holdfast::engine {

// Returns the state of this node's backup. Any thread may call it. An empty function means that no
// backups are configured.
using UpgradeBackupSource = std::function<UpgradeBackup()>;

inline UpgradeBackup StateOf(const UpgradeBackupSource& source) {
  return source ? source() : UpgradeBackup::kNotConfigured;
}

// Returns whether every registered node supports `level`. Those that are down count too, because
// the last node to be upgraded is down while it restarts, and may have to be put back.
bool AllSupport(std::span<const PeerState> nodes, std::uint32_t level);

// Returns whether one of the nodes has taken the backup that precedes the rise, or none takes any.
bool HasUpgradeBackup(std::span<const PeerState> nodes);

}  // namespace holdfast::engine
