// The scheduled backups of one server or node. They are named NODE-NUMBER-TIME.hfb, and ordered by
// their numbers, because a clock can go back. Files with other names are never touched.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "service/server/config.h"

namespace holdfast::server {

struct StoredBackup {
  std::uint64_t number = 0;
  WallTime time{};

  auto operator<=>(const StoredBackup&) const = default;  // NOLINT(modernize-use-nullptr)
  // A time in the future counts like one in the past, so that a wrong clock stops no backups.
  Duration Age(WallTime now) const { return std::chrono::abs(now - time); }
};

class BackupFolder {
 public:
  explicit BackupFolder(const Config& config);

  std::string PathOf(const StoredBackup& backup) const;
  std::string temporary_path() const { return directory_ + "/." + prefix_ + "unfinished"; }
  // Returns the oldest first.
  std::vector<StoredBackup> List() const;

 private:
  std::optional<StoredBackup> Parse(const std::string& name) const;

  std::string directory_;
  std::string prefix_;
};

// Returns how many of the oldest backups to delete, which never includes the newest. The backups
// that follow restores displace no regular one, until there are twice as many as `keep`.
std::size_t CountSurplus(const std::vector<StoredBackup>& backups, std::uint64_t keep,
                         Duration interval);

}  // namespace holdfast::server
