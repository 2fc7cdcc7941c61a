// Takes a backup after each backup.interval and each recovery, and runs backup.command for it.
// All that it remembers is on the disk, so a restart neither skips a backup nor adds one.
#pragma once

#include <thread>

#include "service/engine/runner.h"
#include "service/front/backup_sender.h"
#include "service/server/config.h"

namespace holdfast::server {

// The arguments must outlive the thread. Without backup.dir, no thread is started.
std::jthread StartBackupSchedule(const Config& config, storage::FileSystem& files,
                                 engine::Runner& runner, front::BackupSender& sender);

}  // namespace holdfast::server
