// Takes a backup after each backup.interval and each recovery, and before the log rises to the
// newest feature level, and runs backup.command for it. The schedule is on the disk, so a restart
// neither skips a backup nor adds a periodic one.
#pragma once

#include <atomic>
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

// The arguments must outlive the thread. Without backup.dir, no thread is started.
std::jthread StartBackupSchedule(const Config& config, storage::FileSystem& files,
                                 engine::Runner& runner, front::BackupSender& sender,
                                 UpgradeBackupProgress& upgrade);

}  // namespace holdfast::server
