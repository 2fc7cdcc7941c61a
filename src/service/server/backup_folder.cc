#include "service/server/backup_folder.h"

#include <algorithm>
#include <iterator>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "common/base/text_file.h"
#include "common/base/time_text.h"
#include "common/base/value_text.h"
#include "common/storage/posix_file_system.h"
#include "common/storage/replace_file.h"
#include "service/journal/layout.h"
#include "service/journal/log_id.h"

namespace holdfast::server {
namespace {

// One would do, but a restore falls back to an earlier one if it is damaged.
constexpr std::size_t kChangeBackupsKept = 3;

std::vector<std::string> ListNames(const std::string& directory) {
  Result<std::vector<std::string>> names = storage::PosixFileSystem().List(directory);
  return names.ok() ? std::move(*names) : std::vector<std::string>();
}

}  // namespace

BackupFolder::BackupFolder(const Config& config, const Id128& log_id)
    : directory_(config.backup_dir),
      prefix_((config.node_name.empty() ? "holdfast" : config.node_name) + "-"),
      tag_("-" + journal::ServiceTagOf(log_id)) {}

std::string BackupFolder::PathOf(const StoredBackup& backup) const {
  return fmt::format("{}/{}{:06}-{}{}{}.hfb", directory_, prefix_, backup.number,
                     FormatFileTime(backup.time), backup.has_tag ? tag_ : "",
                     backup.follows_change ? "-change" : "");
}

std::optional<StoredBackup> BackupFolder::Parse(const std::string& name) const {
  std::string_view rest = std::string_view(name).substr(0, name.rfind('.'));
  rest.remove_prefix(std::min(prefix_.size(), rest.size()));
  StoredBackup backup;
  backup.number = ParseCount(std::string(CutAt(rest, '-'))).value_or(0);
  backup.time = ParseFileTime(std::string(CutAt(rest, '-'))).value_or(WallTime());
  backup.has_tag = !CutAt(rest, '-').empty();
  backup.follows_change = !rest.empty();
  return PathOf(backup) == directory_ + "/" + name ? std::optional(backup) : std::nullopt;
}

std::vector<StoredBackup> BackupFolder::List() const {
  std::vector<StoredBackup> backups;
  for (const std::string& name : ListNames(directory_)) {
    if (const std::optional<StoredBackup> backup = Parse(name)) {
      backups.push_back(*backup);
    }
  }
  std::sort(backups.begin(), backups.end());
  return backups;
}

std::vector<StoredBackup> FindSurplus(const std::vector<StoredBackup>& backups, std::uint64_t keep,
                                      Duration interval) {
  HF_CHECK(keep > 0, "the newest backup is kept");
  std::vector<StoredBackup> changes;
  std::vector<StoredBackup> regular;
  std::ranges::partition_copy(backups, std::back_inserter(changes), std::back_inserter(regular),
                              &StoredBackup::follows_change);
  std::vector<StoredBackup> surplus;
  std::size_t count = 0;
  while (regular.size() - count > keep &&
         (regular.size() - count > 2 * keep ||
          static_cast<std::uint64_t>(regular[count].Age(regular.back().time) / interval) >= keep)) {
    surplus.push_back(regular[count++]);
  }
  for (std::size_t i = 0; i < changes.size(); ++i) {
    if (changes.size() - i > kChangeBackupsKept ||
        (!regular.empty() && changes[i] < regular[count])) {
      surplus.push_back(changes[i]);
    }
  }
  return surplus;
}

Duration NextBackupRetry(const Config& config, Duration previous) {
  return std::clamp(2 * previous, Seconds(1), std::min(Seconds(600), config.backup_interval));
}

std::string FindAnyBackup(const Config& config) {
  const std::vector<std::string> names = ListNames(config.backup_dir);
  const auto found = std::ranges::find_if(names, journal::HasBackupSuffix);
  return found == names.end() ? "" : journal::PathIn(config.backup_dir, *found);
}

std::string ReadBackupMarker(const Config& config, std::string_view name) {
  const Result<std::string> text = ReadTextFile(journal::PathIn(config.data_dir, name));
  return text.ok() ? *text : "";
}

Status WriteBackupMarker(storage::FileSystem& files, const Config& config, std::string_view name,
                         const std::string& text) {
  const std::string path = journal::PathIn(config.data_dir, name);
  return storage::ReplaceFile(files, config.data_dir, path, path + ".new",
                              [&] { return Result<std::string>(text); });
}

}  // namespace holdfast::server
