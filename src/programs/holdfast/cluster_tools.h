// The parts of backup, restore and recover that apply when the log is in etcd.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/cmdline/command_line.h"
#include "common/storage/file_system.h"
#include "service/journal/backup.h"
#include "service/replication/saved_state.h"

namespace holdfast::cli {

inline constexpr const char* kEtcdHelp = "HOST:PORT,... of the etcd cluster that holds the log";
inline constexpr const char* kConfigHelp =
    "A node's TOML configuration file, from which the etcd settings are read";

struct ClusterOptions {
  std::string etcd;
  std::string config;
  bool given() const { return !etcd.empty() || !config.empty(); }
};

// It may be called while the node is running.
Result<journal::BackupSummary> BackupOfCluster(storage::FileSystem& files,
                                               const ClusterOptions& options,
                                               const std::string& directory,
                                               const std::string& output);

// What the operator says about the block after a restore or recovery.
struct BlockOptions {
  std::optional<Duration> time;
  bool for_policy = false;
};

struct ClusterLoss {
  std::string directory;
  std::uint64_t token_floor = 0;
  bool accept_damage = false;
  BlockOptions block;
};
// Starts a new log in etcd from the data that is left. Like the functions below, it returns the
// exit code.
int RecoverCluster(const Invocation& invocation, const ClusterOptions& options,
                   const ClusterLoss& loss);
// Returns the fields that suggest a token floor for this backup, or say why none can be given.
Object EstimateTokenFloor(const engine::SavedState& saved, bool is_region);
// Starts a new log in etcd from a backup. `directory` becomes the data directory of the first node.
int RestoreCluster(const Invocation& invocation, const ClusterOptions& options,
                   engine::SavedState& backup, const std::string& directory,
                   std::optional<std::uint64_t> token_floor, const BlockOptions& block);

}  // namespace holdfast::cli
