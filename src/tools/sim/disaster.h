// The last phase of a cluster run, in which the cluster loses all of its disks or its log is rolled
// back. No node may serve the old log afterwards. An operator then recovers the cluster as the
// manual says, and new tokens must be higher than all earlier ones.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "common/storage/testing/simulated_file_system.h"
#include "service/core/command.h"
#include "service/replication/cluster_recovery.h"
#include "service/replication/testing/fake_etcd.h"
#include "tools/scheduler/dice.h"
#include "tools/sim/cluster.h"

namespace holdfast::sim {

class Disaster {
 public:
  // The backup is scheduled for the middle half of `run_time`.
  Disaster(Cluster& cluster, const Dice& dice, Duration run_time);

  // Copies etcd and all disks once the backup is due. Call it regularly.
  void TakeBackupWhenDue();
  // Loses everything or rolls back to the backup, then recovers and checks the cluster. Without a
  // backup a rollback does nothing. `highest_token` is the highest one that has been granted.
  void Strike(bool lose_everything, core::Token highest_token);

 private:
  enum class DiskState { kKept, kFromBackup, kLost };
  enum class Rollback { kEtcdRestore, kEtcdFilesCopied, kLogDeleted };

  void RollBack();
  void RollBackEtcd(Rollback rollback);
  void StopNodes();
  void StartNodes(const std::vector<DiskState>& disks, bool only_with_kept_disks);
  void RecoverAndCheck(bool etcd_is_intact);

  Cluster& cluster_;
  Dice dice_;
  const BootTime backup_at_;
  core::Token highest_token_ = 0;

  std::optional<journal::etcd::FakeEtcd> etcd_backup_;
  std::vector<std::unique_ptr<storage::SimulatedFileSystem>> disk_backups_;
};

}  // namespace holdfast::sim
