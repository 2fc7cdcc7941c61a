// Reads a snapshot and its extents again and again at a low rate, so that damage is found while the
// state is still in memory or on another machine. It reads from the disk, and not from the cache.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "common/base/time.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/journal/snapshot_store.h"

namespace holdfast::journal {

// Only the thread that writes and removes the directory's snapshots may use it.
class SnapshotScrubber {
 public:
  static constexpr Duration kStepInterval = Seconds(1);
  // The alarm outlasts the repair, so that somebody looks at the disk.
  static constexpr Duration kDamageReportedFor = Seconds(86'400);

  SnapshotScrubber(storage::FileSystem& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  // Reads about a megabyte if a step is due. `newest` is the snapshot that the caller relies on, or
  // 0 for none. An error means that this snapshot or one of its extents is damaged or missing.
  Status Step(std::uint64_t newest, BootTime now);

 private:
  Status ReadSome(std::uint64_t newest);
  Result<std::uint64_t> CheckExtent(const Id128& name, std::uint64_t newest);

  storage::FileSystem& files_;
  const std::string directory_;
  // A pass finishes the snapshot that it began with. Under load, it would otherwise start again so
  // often that it never reached the later extents.
  std::optional<SnapshotReader> pass_;
  int steps_ = 0;
  BootTime next_at_{};
};

}  // namespace holdfast::journal
