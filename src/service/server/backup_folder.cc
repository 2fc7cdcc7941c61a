#include "service/server/backup_folder.h"

#include <algorithm>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/time_text.h"
#include "common/base/value_text.h"
#include "common/storage/posix_file_system.h"

namespace holdfast::server {

BackupFolder::BackupFolder(const Config& config)
    : directory_(config.backup_dir),
      prefix_((config.node_name.empty() ? "holdfast" : config.node_name) + "-") {}

std::string BackupFolder::PathOf(const StoredBackup& backup) const {
  return fmt::format("{}/{}{:06}-{}.hfb", directory_, prefix_, backup.number,
                     FormatFileTime(backup.time));
}

std::optional<StoredBackup> BackupFolder::Parse(const std::string& name) const {
  const std::string rest = name.substr(std::min(prefix_.size(), name.size()));
  const std::size_t dash = rest.find('-');
  const StoredBackup backup{
      ParseCount(rest.substr(0, dash)).value_or(0),
      ParseFileTime(rest.substr(dash + 1, rest.rfind('.') - dash - 1)).value_or(WallTime())};
  return PathOf(backup) == directory_ + "/" + name ? std::optional(backup) : std::nullopt;
}

std::vector<StoredBackup> BackupFolder::List() const {
  std::vector<StoredBackup> backups;
  const Result<std::vector<std::string>> names = storage::PosixFileSystem().List(directory_);
  for (const std::string& name : names.ok() ? *names : std::vector<std::string>()) {
    if (const std::optional<StoredBackup> backup = Parse(name)) {
      backups.push_back(*backup);
    }
  }
  std::sort(backups.begin(), backups.end());
  return backups;
}

std::size_t CountSurplus(const std::vector<StoredBackup>& backups, std::uint64_t keep,
                         Duration interval) {
  HF_CHECK(keep > 0, "the newest backup is kept");
  std::size_t count = 0;
  while (backups.size() - count > keep &&
         (backups.size() - count > 2 * keep ||
          static_cast<std::uint64_t>(backups[count].Age(backups.back().time) / interval) >= keep)) {
    ++count;
  }
  return count;
}

}  // namespace holdfast::server
