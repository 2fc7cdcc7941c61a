#include "service/server/backup_copier.h"

#include <algorithm>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/periodic.h"
#include "common/base/status_macros.h"
#include "common/process/child_process.h"
#include "service/journal/layout.h"
#include "service/server/backup_folder.h"

namespace holdfast::server {
namespace {

Status RunBackupCommand(const Config& config, const std::string& path,
                        const std::stop_token& stop) {
  process::ChildProcess command({.name = "backup.command",
                                 .environment = process::CurrentEnvironment(),
                                 .restarts = false,
                                 .stop_timeout = Seconds(1)});
  command.KeepRunning({"/bin/sh", "-c", config.backup_command, "sh", path});
  const BootTime deadline = BootNow() + std::max(config.backup_interval, Seconds(10));
  while (command.state().exits == 0) {
    if (BootNow() > deadline || !SleepUnlessStopped(stop, Millis(100))) {
      return DeadlineExceededError("backup.command has not ended in time");
    }
  }
  return command.state().has_succeeded
             ? Status()
             : UnavailableError("backup.command " + command.state().last_exit);
}

// Copies the backups after the last one that was copied. One that follows a change is left out once
// there is a newer one.
Status CopyNewBackups(const Config& config, storage::FileSystem& files, const Id128& log_id,
                      const std::stop_token& stop) {
  const BackupFolder folder(config, log_id);
  const std::vector<StoredBackup> backups = folder.List();
  const std::string copied = ReadBackupMarker(config, journal::kBackupCopiedName);
  // The paths are ordered like the numbers.
  for (const StoredBackup& backup : backups) {
    const std::string path = folder.PathOf(backup);
    if (backup == backups.back() ? path != copied
                                 : !backup.follows_change && !copied.empty() && path > copied) {
      HF_RETURN_IF_ERROR(RunBackupCommand(config, path, stop));
      HF_RETURN_IF_ERROR(WriteBackupMarker(files, config, journal::kBackupCopiedName, path));
    }
  }
  return {};
}

}  // namespace

std::jthread StartBackupCopier(const Config& config, storage::FileSystem& files,
                               engine::Runner& runner) {
  if (config.backup_command.empty()) {
    return {};
  }
  return RunPeriodically(
      Millis(500), [&, retry_after = Duration()](const std::stop_token& stop) mutable {
        const Id128 log_id = runner.Stats().log_id;
        const Status done = IsZero(log_id) ? Status() : CopyNewBackups(config, files, log_id, stop);
        retry_after = done.ok() ? Duration() : NextBackupRetry(config, retry_after);
        if (!done.ok() && !stop.stop_requested()) {
          log::Error("a scheduled backup has failed error=\"{}\"", done.error().message);
          SleepUnlessStopped(stop, retry_after);
        }
      });
}

}  // namespace holdfast::server
