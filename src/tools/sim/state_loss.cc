#include "tools/sim/state_loss.h"

#include <array>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "service/core/recovery/token_floor.h"
#include "tools/sim/node.h"
#include "tools/sim/recovery_operator.h"
#include "tools/sim/snapshot_checker.h"

namespace holdfast::sim {
namespace {

// Requests of the stopped nodes reach etcd within this time.
constexpr Duration kDowntimeMin = Millis(300);

constexpr std::array kLossNames{"restored from a backup", "recovered from old copies",
                                "recovered without a loss", "recovered from nothing"};

engine::EtcdCall DirectCallTo(Cluster& cluster) {
  return [&cluster](const etcd::Txn& txn) { return etcd::Answer(cluster.store().Run(txn)); };
}

}  // namespace

bool StateLoss::TakeBackup() {
  const int leader = cluster_.Leader();
  if (leader < 0) {
    return false;
  }
  // A node whose snapshot is older than the log refuses, and tells the operator to use another one.
  for (int i = 0; i < cluster_.size(); ++i) {
    if (TakeBackupAt((leader + i) % cluster_.size())) {
      return true;
    }
  }
  return false;
}

bool StateLoss::TakeBackupAt(int node) {
  auto disk = std::make_unique<storage::SimulatedFileSystem>(cluster_.disk(node));
  disk->CrashProcess();  // The copy has no open files and no locks.
  backup_file_ = fmt::format("{}/backup-{}", kDataDirectory, cluster_.scheduler().events());
  if (!engine::BackupCluster(*disk, cluster_.options.prefix, kDataDirectory, DirectCallTo(cluster_),
                             backup_file_)
           .ok()) {
    return false;
  }
  disk_copy_ = std::move(disk);
  etcd_copy_ = cluster_.store();
  cluster_.Count("backup taken");
  return true;
}

// Killing a node that is down already cancels its scheduled restart.
void StateLoss::StopNodes() {
  for (int node = 0; node < cluster_.size(); ++node) {
    cluster_.Kill(node);
  }
  cluster_.RunFor(kDowntimeMin + dice_.UpTo(dice_.OneIn(4) ? Seconds(10) : Seconds(1)));
}

void StateLoss::ReplaceStorage(Kind kind) {
  HF_CHECK(etcd_copy_.has_value(), "a backup was taken");
  for (int node = kind == Kind::kRecoverCurrent ? 1 : 0; node < cluster_.size(); ++node) {
    cluster_.LoseDisk(node);
  }
  if (kind == Kind::kRecoverOldCopies) {
    cluster_.PutDiskBack(0, *disk_copy_);
    cluster_.PutEtcdBack(etcd_copy_.value_or(journal::etcd::FakeEtcd()), true);
  } else if (kind == Kind::kRecoverFromNothing || (kind == Kind::kRestore && dice_.OneIn(2))) {
    cluster_.PutEtcdBack(journal::etcd::FakeEtcd(), true);
  }
}

Result<engine::ClusterRecoveryReport> StateLoss::RunCommand(Kind kind, const Arguments& arguments,
                                                            core::Token floor) {
  engine::ClusterRecoveryOptions options;
  options.prefix = cluster_.options.prefix;
  options.directory = kDataDirectory;
  options.token_floor = floor;
  options.find_ceiling = arguments.find_ceiling;
  options.block = arguments.block;
  options.accept_damage = true;
  options.snapshot.records_per_extent = kRecordsPerExtent;
  options.spare_entries = cluster_.store().spare_entries();
  engine::SavedState backup;
  if (kind == Kind::kRestore) {
    Result<engine::SavedState> read = engine::StateOfBackup(*disk_copy_, backup_file_);
    if (!read.ok()) {
      return read.error();
    }
    backup = std::move(*read);
    options.source = &backup;
  }
  return engine::RecoverCluster(
      cluster_.disk(0), cluster_.clock(0), DirectCallTo(cluster_),
      [this](Duration duration) { cluster_.RunFor(duration); }, options);
}

void StateLoss::BeginNewLog(Kind kind, const Arguments& arguments) {
  ReplaceStorage(kind);
  // Without any state, nothing reveals that the tokens are above this clock. An earlier recovery
  // with a fast clock can cause that, and the operator must then give a floor unasked.
  const bool needs_floor = kind == Kind::kRecoverFromNothing &&
                           arguments.highest_token > core::TokenOfClock(cluster_.clock(0).Wall());
  const RecoveryCommand command = std::bind_front(&StateLoss::RunCommand, this, kind, arguments);
  const Result<engine::ClusterRecoveryReport> report =
      needs_floor ? command(arguments.highest_token)
                  : RecoverAsOperator(cluster_, dice_, arguments.highest_token, command);
  if (!report.ok()) {
    return cluster_.Violated("liveness: a recovery fails: " + report.error().message);
  }
  cluster_.Count(kLossNames.at(static_cast<std::size_t>(kind)));
  cluster_.RewindTo(report->state_index);
}

void StateLoss::StartNodes() {
  for (int node = 0; node < cluster_.size(); ++node) {
    cluster_.Start(node);
  }
}

}  // namespace holdfast::sim
