// Takes a backup of a simulated cluster, and later restores or recovers the cluster as
// docs/operating/backup.md describes it, while its clients and agents keep running.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "common/storage/testing/simulated_file_system.h"
#include "service/replication/cluster_recovery.h"
#include "service/replication/testing/fake_etcd.h"
#include "tools/scheduler/dice.h"
#include "tools/sim/cluster.h"

namespace holdfast::sim {

class StateLoss {
 public:
  enum class Kind {
    kRestore,            // `holdfast restore` of the backup
    kRecoverOldCopies,   // `holdfast recover` on copies of etcd and of a node's directory
    kRecoverCurrent,     // `holdfast recover` although nothing is lost
    kRecoverFromNothing  // `holdfast recover` with an empty etcd and no directory
  };

  // What the operator passes to the command.
  struct Arguments {
    core::Token highest_token = 0;  // The operator rarely looks this up: see RecoverAsOperator.
    Duration block{};
    // Only a region has this. See engine::ClusterRecoveryOptions.
    std::function<Result<core::Token>(const core::Topology&)> find_ceiling = nullptr;
  };

  StateLoss(Cluster& cluster, const Dice& dice) : cluster_(cluster), dice_(dice) {}

  // Returns false if the backup is not possible now, for example without a leader.
  bool TakeBackup();
  // Kills all nodes, and advances time until their last requests have reached etcd.
  void StopNodes();
  // Runs the restore or recovery, which advances time. It needs a backup and stopped nodes.
  void BeginNewLog(Kind kind, const Arguments& arguments);
  void StartNodes();

 private:
  bool TakeBackupAt(int node);
  void ReplaceStorage(Kind kind);
  Result<engine::ClusterRecoveryReport> RunCommand(Kind kind, const Arguments& arguments,
                                                   core::Token floor);

  Cluster& cluster_;
  Dice dice_;
  std::optional<journal::etcd::FakeEtcd> etcd_copy_;
  std::unique_ptr<storage::SimulatedFileSystem> disk_copy_;
  std::string backup_file_;  // The file lies on `disk_copy_`.
};

}  // namespace holdfast::sim
