// The scheduled backups of one server or node. They are named NODE-NUMBER-TIME-TAG.hfb, where the
// tag tells one service from another, and ordered by their numbers, because a clock can go back.
// Files with other names or tags are never touched.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "common/storage/file_system.h"
#include "service/server/config.h"

namespace holdfast::server {

struct StoredBackup {
  std::uint64_t number = 0;
  WallTime time{};
  bool follows_change = false;  // Its name ends with -change.hfb.
  bool has_tag = true;          // Those of release 0.4.0 have none.

  auto operator<=>(const StoredBackup&) const = default;  // NOLINT(modernize-use-nullptr)
  // A time in the future counts like one in the past, so that a wrong clock stops no backups.
  Duration Age(WallTime now) const { return std::chrono::abs(now - time); }
};

class BackupFolder {
 public:
  BackupFolder(const Config& config, const Id128& log_id);

  std::string PathOf(const StoredBackup& backup) const;
  std::string temporary_path() const { return directory_ + "/." + prefix_ + "unfinished"; }
  // Returns the oldest first.
  std::vector<StoredBackup> List() const;

 private:
  std::optional<StoredBackup> Parse(const std::string& name) const;

  std::string directory_;
  std::string prefix_;
  std::string tag_;
};

// Returns the backups to delete, which never include the newest. The backups that follow restores
// displace no daily one until there are twice as many as `keep`, and those that follow changes
// never do.
std::vector<StoredBackup> FindSurplus(const std::vector<StoredBackup>& backups, std::uint64_t keep,
                                      Duration interval);

// Limits the backups that follow changes to a short burst and then one per minute, and to a tenth
// of the time.
class ChangeBackupLimit {
 public:
  bool Allows(BootTime now) const { return used_until_ - now < kBurst * kSpacing; }
  void Record(BootTime began, BootTime ended) {
    used_until_ = std::max(used_until_, began) + std::max(kSpacing, 10 * (ended - began));
  }

 private:
  static constexpr Duration kSpacing = Seconds(60);
  static constexpr int kBurst = 5;  // So many may follow the first one at once.
  BootTime used_until_{};
};

// Returns the pause after a failure. `previous` is that after the failure before it, or zero.
Duration NextBackupRetry(const Config& config, Duration previous);

// Returns the path of any backup in backup.dir, or an empty string.
std::string FindAnyBackup(const Config& config);

// The files in the data directory that record how far the backups have come. A missing one is
// empty.
std::string ReadBackupMarker(const Config& config, std::string_view name);
Status WriteBackupMarker(storage::FileSystem& files, const Config& config, std::string_view name,
                         const std::string& text);

}  // namespace holdfast::server
