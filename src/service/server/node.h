// A replicated node in one object: its runner over etcd, and what it does for its peers.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/grpc/queue.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/observe/telemetry.h"
#include "service/replication/cluster_recovery.h"
#include "service/replication/peers/peer_service.h"
#include "service/replication/replicated_runner.h"
#include "service/server/access_control.h"
#include "service/server/config.h"

namespace holdfast::server {

struct Node {
  std::unique_ptr<engine::ReplicatedRunner> runner;
  std::unique_ptr<peers::PeerServer> peers;  // before the runner in time of destruction
};

// Whether the files and addresses of a node's configuration can be used.
Status CheckNodeFiles(const Config& config);

// Reads what the node of a region needs to reach the global tier and the other regions.
struct RegionSetup;
Result<RegionSetup> LoadRegionSetup(const Config& config);

// Loads the configuration again, as it was loaded at the start.
using ConfigSource = std::function<Result<Config>()>;
// The source is empty if `path` is no regular file: a pipe can be read only once.
ConfigSource CreateConfigSource(const std::string& path, const std::vector<std::string>& overrides);
// Applies the current `node.peers` to a running node. After an error the old names stay.
Status ReloadPeerNames(const ConfigSource& source, peers::PeerServer& peers);

// The parts of a server that its node calls. They must outlive it.
struct NodeHooks {
  AccessControl& access;
  const observe::Telemetry& telemetry;
  engine::UpgradeBackupSource upgrade_backup;
  engine::StateListener on_state;
  peers::ReplyCompleter complete_reply;
};

// Errors: kInvalidArgument of the configuration, kUnsupported for a version of etcd that loses
// entries, kUnavailable when it cannot listen. An etcd that does not answer yet is waited for in
// the background. `queue` must outlive the node.
Result<Node> StartNode(storage::FileSystem& files, rpc::Queue& queue, Clock& clock,
                       const Config& config, const engine::EngineOptions& engine, NodeHooks hooks);

// Fails once the node has given up its name to another process. The server then exits, so that
// whoever started it notices.
Status CheckNodeName(const engine::Runner& runner);

// Of the cluster whose etcd `config` names, from a node's directory: see
// service/replication/saved_state.h.
Result<journal::BackupSummary> BackupLog(storage::FileSystem& files, const Config& config,
                                         const std::string& directory, const std::string& output);

// Returns the writer with which a running node serves backups. The arguments must outlive it.
journal::BackupWriter CreateBackupWriter(storage::FileSystem& files, const Config& config,
                                         engine::ReplicatedRunner& runner);

// Begins a new log in the etcd of `config`: see service/replication/cluster_recovery.h, whose
// errors these are. Blocks.
Result<engine::ClusterRecoveryReport> RecoverLog(storage::FileSystem& files, Clock& clock,
                                                 const Config& config,
                                                 const engine::ClusterRecoveryOptions& options);

}  // namespace holdfast::server
