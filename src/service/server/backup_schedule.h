// Takes a backup after each backup.interval and each recovery, soon after each change that makes
// the earlier ones unsafe to restore, and before the log rises to the newest feature level. The
// schedule is on the disk, so a restart neither skips a backup nor adds a periodic one.
#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <thread>

#include "service/engine/runner.h"
#include "service/front/backup_sender.h"
#include "service/server/config.h"

namespace holdfast::server {

// How far the backup before that rise has come. Only the schedule's thread writes this.
struct UpgradeBackupProgress {
  std::atomic<engine::UpgradeBackup> state = engine::UpgradeBackup::kMissing;
  std::atomic<bool> has_failed = false;  // The rise is waiting for it, and the last attempt failed.
};

// Tells the schedule's thread what a backup must know to be safe to restore.
class RestoreNeeds {
 public:
  // The runner's engine::StateListener.
  void OnState(const core::Machine& machine, bool follows);
  // Returns a recent core::Machine::DigestRestoreNeeds, or nothing before the first.
  std::optional<Id128> digest() const;

  std::atomic<bool> has_failed = false;  // No backup knows it, and the last attempt failed.

 private:
  mutable std::mutex mutex_;
  std::optional<Id128> digest_;
  Timestamp next_at_ = Timestamp::min();  // Only the runner's driver uses it.
};

// The arguments must outlive the thread. Without backup.dir, no thread is started.
std::jthread StartBackupSchedule(const Config& config, storage::FileSystem& files,
                                 engine::Runner& runner, front::BackupSender& sender,
                                 UpgradeBackupProgress& upgrade, RestoreNeeds& needs);

}  // namespace holdfast::server
