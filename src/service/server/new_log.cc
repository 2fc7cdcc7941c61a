#include "service/server/new_log.h"

#include <fmt/core.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/storage/posix_file_system.h"
#include "service/core/recovery/token_floor.h"
#include "service/journal/layout.h"
#include "service/server/backup_folder.h"

namespace holdfast::server {

// Every generated production set-up takes backups. Inferring it from that also covers the files
// that 0.4.0 has written, and adds no setting that would keep 0.4.0 from being put back.
bool TakesFirstTokenFromClock(const Config& config) {
  return config.first_token == "auto" ? !config.backup_dir.empty() : config.first_token == "clock";
}

Status CheckNewLog(const Config& config) {
  if (const std::string backup = FindAnyBackup(config); !backup.empty()) {
    return PermissionDeniedError(fmt::format(
        "there is no log, but there are backups of one, such as {}, whose locks may still be held: "
        "run `holdfast restore {} {}{}`, or move the backups away to begin an unrelated log",
        backup, config.backup_dir, config.data_dir,
        config.etcd_endpoints.empty() ? "" : " --config FILE"));
  }
  const Status clock = TakesFirstTokenFromClock(config) ? core::CheckClock(WallNow()) : Status();
  return clock.ok()
             ? Status()
             : PermissionDeniedError("the fencing tokens of a new log come from the time, but " +
                                     clock.error().message + ": set the clock");
}

Status CheckNewLogOfServer(const Config& config) {
  storage::PosixFileSystem files;
  const Result<journal::DirectoryContent> content =
      files.Exists(config.data_dir) ? journal::ReadDirectory(files, config.data_dir)
                                    : journal::DirectoryContent();
  // The journal reports a directory that cannot be read or that lacks only some of its files.
  return content.ok() && content->segments.empty() && content->snapshots.empty()
             ? CheckNewLog(config)
             : Status();
}

}  // namespace holdfast::server
