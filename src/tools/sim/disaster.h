// What can befall a cluster once its life is over: every disk is lost, or the log under it goes
// back. Then somebody begins a new log, as the manual says, and tokens go on above all that were
// out.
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
  // The backup is taken within `life`.
  Disaster(Cluster& cluster, const Dice& dice, Duration life);

  // To be called often.
  void TakeBackupWhenDue();
  // `highest`: of the tokens that were granted.
  void Strike(bool lose_everything, core::Token highest);

 private:
  enum class Disk { kKept, kOld, kLost };
  enum class Way { kBackup, kFiles, kDeleted };

  void LoseEverything();
  void GoBack();
  void PutBack(Way way);
  void StopNodes();
  void StartNodes(const std::vector<Disk>& disks, bool only_those_that_know);
  void BeginNewLog(core::Token floor);

  Cluster& cluster_;
  Dice dice_;
  const BootTime backup_at_;
  core::Token highest_ = 0;

  std::optional<journal::etcd::FakeEtcd> etcd_then_;
  std::vector<std::unique_ptr<storage::SimulatedFileSystem>> disks_then_;
};

}  // namespace holdfast::sim
