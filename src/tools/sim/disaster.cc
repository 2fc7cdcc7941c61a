#include "tools/sim/disaster.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "tools/sim/lock_probe.h"
#include "tools/sim/recovery_operator.h"

namespace holdfast::sim {
namespace {

constexpr int kRecoveryRetries = 5;
// After a recovery, grants are blocked for this long, which exceeds every ttl of these runs.
constexpr Duration kBlock = Seconds(20);
// The nodes must notice a rollback of the log within this time.
constexpr Duration kDetectionTime = Seconds(10);
// A clock that is stepped by this much shows a year in which it gives no token floor.
constexpr Duration kUselessClockStep = -365 * Seconds(86'400);
// With fewer revisions than this, etcd's own state does not reveal that it was restored.
constexpr journal::etcd::Revision kRevisionsToDetectRestore = 1500;

}  // namespace

Disaster::Disaster(Cluster& cluster, const Dice& dice, Duration run_time)
    : cluster_(cluster),
      dice_(dice),
      backup_at_(cluster.now() + run_time / 4 + dice_.UpTo(run_time / 2)) {}

void Disaster::TakeBackupWhenDue() {
  if (etcd_backup_.has_value() || cluster_.now() < backup_at_) {
    return;
  }
  etcd_backup_ = cluster_.store();
  for (int node = 0; node < cluster_.size(); ++node) {
    disk_backups_.push_back(std::make_unique<storage::SimulatedFileSystem>(cluster_.disk(node)));
  }
}

void Disaster::Strike(bool lose_everything, core::Token highest_token) {
  highest_token_ = highest_token;
  if (lose_everything) {
    RecoverAndCheck(/*etcd_is_intact=*/true);
  } else if (etcd_backup_.has_value()) {
    RollBack();
  }
}

void Disaster::StopNodes() {
  for (int node = 0; node < cluster_.size(); ++node) {
    if (dice_.OneIn(2)) {
      cluster_.Kill(node);
    } else {
      cluster_.CutPower(node);
    }
  }
}

void Disaster::StartNodes(const std::vector<DiskState>& disks, bool only_with_kept_disks) {
  for (int node = 0; node < cluster_.size(); ++node) {
    const DiskState disk = disks[static_cast<std::size_t>(node)];
    if (cluster_.IsUp(node) || (only_with_kept_disks && disk != DiskState::kKept)) {
      continue;
    }
    if (disk == DiskState::kFromBackup) {
      cluster_.PutDiskBack(node, *disk_backups_[static_cast<std::size_t>(node)]);
    } else if (disk == DiskState::kLost) {
      cluster_.LoseDisk(node);
    }
    cluster_.Start(node);
  }
}

void Disaster::RollBackEtcd(Rollback rollback) {
  if (rollback == Rollback::kLogDeleted) {
    const std::string all = "/t/";
    cluster_.store().Run({{}, {journal::etcd::Delete{all, journal::etcd::PrefixEnd(all)}}, {}});
    cluster_.Count("log deleted");
    return;
  }
  cluster_.PutEtcdBack(*etcd_backup_, rollback == Rollback::kEtcdFilesCopied);
  cluster_.Count(rollback == Rollback::kEtcdFilesCopied ? "etcd's files put back"
                                                        : "etcd restored from a backup");
}

// Rolls etcd back while the nodes are running or stopped. In the second case, each node's disk may
// be rolled back or lost as well. No node may serve the remaining log.
void Disaster::RollBack() {
  // One member that went back may be a stale copy, so nodes only refuse until a second one agrees.
  cluster_.RunUntil([this] { return cluster_.MostEtcdEndpointsWork(); }, kLockWithin);
  const auto rollback = static_cast<Rollback>(dice_.Below(3));
  const bool etcd_reveals_it =
      rollback == Rollback::kEtcdRestore && etcd_backup_->revision() > kRevisionsToDetectRestore;
  std::vector<DiskState> disks;
  for (int node = 0; node < cluster_.size(); ++node) {
    disks.push_back(static_cast<DiskState>(dice_.Below(3)));
  }
  if (!etcd_reveals_it) {  // Then only a node that has kept its disk can notice the rollback.
    disks[dice_.Below(disks.size())] = DiskState::kKept;
  }
  // Nodes that can neither see the restore nor remember the log must wait for an operator.
  const bool is_unchecked = rollback == Rollback::kEtcdRestore && dice_.OneIn(2);
  if (is_unchecked) {
    cluster_.etcd_denies_status = true;
    std::ranges::fill(disks, DiskState::kLost);
    cluster_.Count("etcd restored and its status denied");
  }
  const bool stopped = is_unchecked || dice_.OneIn(2);
  if (stopped) {
    StopNodes();
  }
  RollBackEtcd(rollback);
  if (stopped) {
    if (!etcd_reveals_it) {
      StartNodes(disks, true);
      cluster_.RunUntil([this] { return cluster_.LogIsStopped(); }, kDetectionTime);
    }
    StartNodes(disks, false);
  }
  const ProbedLock lock = ProbeLock(cluster_, "r0", "after-it-went-back", kDetectionTime);
  if (lock.token.has_value()) {
    cluster_.Violated(
        fmt::format("I2: a log that went back is served: token {} is granted, {} was "
                    "before",
                    *lock.token, highest_token_));
    return;
  }
  if (cluster_.Leader() >= 0) {
    cluster_.Violated("I2: a node leads on a log that went back");
    return;
  }
  RecoverAndCheck(/*etcd_is_intact=*/false);
}

// Wipes all disks and begins a new log. Tokens must continue above all earlier ones (I2), and
// nothing may be granted while an earlier lease could still be valid (I7).
void Disaster::RecoverAndCheck(bool etcd_is_intact) {
  for (int node = 0; node < cluster_.size(); ++node) {
    if (cluster_.IsUp(node)) {
      cluster_.Kill(node);
    }
    cluster_.LoseDisk(node);
  }
  engine::ClusterRecoveryOptions options;
  options.prefix = "/t";
  options.block = kBlock;
  options.spare_entries = cluster_.store().spare_entries();
  storage::SimulatedFileSystem empty_disk;
  const RecoveryCommand command = [&](core::Token floor) {
    options.token_floor = floor;
    return engine::RecoverCluster(
        empty_disk, cluster_.clock(0),
        [this](const etcd::Txn& txn) { return etcd::Answer(cluster_.store().Run(txn)); },
        [this](Duration duration) { cluster_.RunFor(duration); }, options);
  };
  // An intact etcd has a floor that must do alone, but a good clock would hide a wrong one.
  if (dice_.OneIn(2)) {
    cluster_.SetClock(0, {.wall_step = kUselessClockStep});
  }
  const auto recover = [&] {
    return etcd_is_intact ? command(0)
                          : RecoverAsOperator(cluster_, dice_, highest_token_, command);
  };
  auto recovered = recover();
  for (int i = 0;
       i < kRecoveryRetries && !recovered.ok() && recovered.error().code == ErrorCode::kBusy; ++i) {
    recovered = recover();  // A write of a dead node has arrived late.
  }
  cluster_.SetClock(0, {});
  if (!recovered.ok()) {
    cluster_.Violated("recovery: " + recovered.error().message);
    return;
  }
  if (recovered->state_index == 0) {
    cluster_.Count("token floor used");
  }
  cluster_.BeginAnotherLog(true);
  const BootTime begun = cluster_.now();
  const core::Token before = highest_token_;
  for (int node = 0; node < cluster_.size(); ++node) {
    cluster_.Start(node);
  }
  // If the recovery knows the policies, it blocks for their longest ttl, which may be an hour. The
  // check does not wait that long.
  const bool waits = recovered->block < 2 * kBlock;
  const ProbedLock lock =
      ProbeLock(cluster_, "r0", "recovered", waits ? kBlock + kLockWithin : kBlock);
  if (!lock.token && waits) {
    cluster_.Violated("liveness: after a recovery r0 cannot be acquired: " + lock.last_response);
  } else if (lock.token && *lock.token <= before) {
    cluster_.Violated(fmt::format("I2: after a recovery token {} is granted, {} was before",
                                  *lock.token, before));
  } else if (lock.token && cluster_.now() - begun < kBlock) {
    cluster_.Violated("I7: after a recovery a lock is granted while old promises may last");
  }
}

}  // namespace holdfast::sim
