#include "tools/sim/disaster.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "tools/sim/lock_probe.h"

namespace holdfast::sim {
namespace {

constexpr int kRecoveries = 5;
constexpr Duration kBlock = Seconds(20);   // longer than any ttl here
constexpr Duration kNotice = Seconds(10);  // that the log went back
// With fewer revisions a restore of etcd does not show in etcd's own log.
constexpr journal::etcd::Revision kRevisionsToTell = 1500;

}  // namespace

Disaster::Disaster(Cluster& cluster, const Dice& dice, Duration life)
    : cluster_(cluster), dice_(dice), backup_at_(cluster.now() + life / 4 + dice_.UpTo(life / 2)) {}

void Disaster::TakeBackupWhenDue() {
  if (etcd_then_.has_value() || cluster_.now() < backup_at_) {
    return;
  }
  etcd_then_ = cluster_.store();
  for (int node = 0; node < cluster_.size(); ++node) {
    disks_then_.push_back(std::make_unique<storage::SimulatedFileSystem>(cluster_.disk(node)));
  }
}

void Disaster::Strike(bool lose_everything, core::Token highest) {
  highest_ = highest;
  if (lose_everything) {
    LoseEverything();
  } else if (etcd_then_.has_value()) {
    GoBack();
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

void Disaster::StartNodes(const std::vector<Disk>& disks, bool only_those_that_know) {
  for (int node = 0; node < cluster_.size(); ++node) {
    const Disk disk = disks[static_cast<std::size_t>(node)];
    if (cluster_.IsUp(node) || (only_those_that_know && disk != Disk::kKept)) {
      continue;
    }
    if (disk == Disk::kOld) {
      cluster_.PutDiskBack(node, *disks_then_[static_cast<std::size_t>(node)]);
    } else if (disk == Disk::kLost) {
      cluster_.LoseDisk(node);
    }
    cluster_.Start(node);
  }
}

void Disaster::PutBack(Way way) {
  if (way == Way::kDeleted) {
    const std::string all = "/t/";
    cluster_.store().Run({{}, {journal::etcd::Delete{all, journal::etcd::PrefixEnd(all)}}, {}});
    cluster_.Count("log deleted");
    return;
  }
  cluster_.PutEtcdBack(*etcd_then_, way == Way::kFiles);
  cluster_.Count(way == Way::kFiles ? "etcd's files put back" : "etcd restored from a backup");
}

// etcd is put back to an older state, while nodes run or while they are stopped, and their disks
// with it or not: nobody may serve what is left.
void Disaster::GoBack() {
  const auto way = static_cast<Way>(dice_.Below(3));
  const bool shows = way == Way::kBackup && etcd_then_->revision() > kRevisionsToTell;
  std::vector<Disk> disks;
  for (int node = 0; node < cluster_.size(); ++node) {
    disks.push_back(static_cast<Disk>(dice_.Below(3)));
  }
  if (!shows) {  // then somebody has to know
    disks[dice_.Below(disks.size())] = Disk::kKept;
  }
  const bool stopped = dice_.OneIn(2);
  if (stopped) {
    StopNodes();
  }
  PutBack(way);
  if (stopped) {
    if (!shows) {
      StartNodes(disks, true);
      cluster_.RunUntil([this] { return cluster_.LogIsStopped(); }, kNotice);
    }
    StartNodes(disks, false);
  }
  const ProbedLock lock = ProbeLock(cluster_, "r0", "after-it-went-back", kNotice);
  if (lock.token.has_value()) {
    cluster_.Violated(
        fmt::format("I2: a log that went back is served: token {} is granted, {} was "
                    "before",
                    *lock.token, highest_));
    return;
  }
  if (cluster_.Leader() >= 0) {
    cluster_.Violated("I2: somebody leads on a log that went back");
    return;
  }
  BeginNewLog(highest_);
}

void Disaster::LoseEverything() {
  BeginNewLog(0);
}

// All disks are lost: tokens go on above those that anybody has seen, and nothing is granted before
// old promises are over.
void Disaster::BeginNewLog(core::Token floor) {
  for (int node = 0; node < cluster_.size(); ++node) {
    if (cluster_.IsUp(node)) {
      cluster_.Kill(node);
    }
    cluster_.LoseDisk(node);
  }
  engine::ClusterRecoveryOptions options;
  options.prefix = "/t";
  options.block = kBlock;
  options.token_floor = floor;
  options.spare_entries = cluster_.store().spare_entries();
  storage::SimulatedFileSystem nothing;
  const auto recover = [&] {
    return engine::RecoverCluster(
        nothing, cluster_.clock(0),
        [this](const etcd::Txn& txn) { return etcd::Answer(cluster_.store().Run(txn)); },
        [this](Duration duration) { cluster_.RunFor(duration); }, options);
  };
  auto recovered = recover();
  for (int i = 0; i < kRecoveries && !recovered.ok() && recovered.error().code == ErrorCode::kBusy;
       ++i) {
    recovered = recover();  // a write of a dead node has arrived late
  }
  if (!recovered.ok()) {
    cluster_.Violated("recovery: " + recovered.error().message);
    return;
  }
  if (recovered->state_index == 0) {
    cluster_.Count("token floor used");
  }
  cluster_.BeginAnotherLog(true);
  const BootTime begun = cluster_.now();
  const core::Token before = highest_;
  for (int node = 0; node < cluster_.size(); ++node) {
    cluster_.Start(node);
  }
  // Where the policies are known, their longest ttl counts, which may be an hour.
  const bool waits = recovered->block < 2 * kBlock;
  const ProbedLock lock =
      ProbeLock(cluster_, "r0", "recovered", waits ? kBlock + kLockWithin : kBlock);
  if (!lock.token && waits) {
    cluster_.Violated("liveness: after a recovery r0 cannot be had: " + lock.said);
  } else if (lock.token && *lock.token <= before) {
    cluster_.Violated(fmt::format("I2: after a recovery token {} is granted, {} was before",
                                  *lock.token, before));
  } else if (lock.token && cluster_.now() - begun < kBlock) {
    cluster_.Violated("I7: after a recovery a lock is granted while old promises may last");
  }
}

}  // namespace holdfast::sim
