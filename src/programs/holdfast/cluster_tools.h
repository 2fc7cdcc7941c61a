// The parts of backup, restore and recover that apply when the log is in etcd.
#pragma once

#include <string>

#include "common/cmdline/command_line.h"
#include "common/storage/file_system.h"
#include "service/journal/backup.h"
#include "service/replication/cluster_recovery.h"
#include "service/server/config.h"

namespace holdfast::cli {

inline constexpr const char* kDirectoryChapter = "Data directory";
inline constexpr const char* kDirectoryNames = "DIR,--data-dir";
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

// Reads the settings for a tool, which runs no node. Those of any node of the cluster will do.
Result<server::Config> ReadToolConfig(const ClusterOptions& options);

// Starts a new log in the cluster's etcd, or makes this machine the first of a new cluster.
Result<engine::ClusterRecoveryReport> BeginClusterLog(const server::Config& config,
                                                      engine::ClusterRecoveryOptions options);
// `directory` is that of the options.
Object DescribeNewLog(const server::Config& config, const std::string& directory,
                      const engine::ClusterRecoveryReport& report);

// Prints the error, and returns its exit code.
int Refuse(const Invocation& invocation, const Error& error);

}  // namespace holdfast::cli
