// Notices an etcd that never compacts its history, and estimates when it will be full. It also
// notices one that stops all writes while it compacts.
//
// etcd does not report its compaction settings, but it rejects a read at a compacted revision. Such
// reads find the oldest revision by bisection, and then one in each health check sees it go. This
// class does no I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "common/base/time.h"
#include "service/engine/status.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::engine {

class CompactionMonitor {
 public:
  // In every mode, etcd compacts at least once an hour after its first retention period.
  static constexpr Duration kOverdueAfter = std::chrono::hours(2);
  // An etcd that has never compacted, or will be full within a day, gets only twice the recommended
  // retention period.
  static constexpr Duration kUrgentAfter = Seconds(600);
  static constexpr Duration kUrgentTimeLeft = std::chrono::hours(24);
  // A commit that takes this long is a stall. It is attributed to a compaction that was seen at
  // most kCompactionTime before it ended.
  static constexpr Duration kStall = Millis(250);
  static constexpr Duration kCompactionTime = Seconds(20);

  explicit CompactionMonitor(BootTime now) : since_(now), checked_at_(now) {}

  // The revision at which to read next.
  journal::etcd::Revision NextRevision() const;
  // Whether the oldest revision is unknown, so that the next read should follow at once.
  bool IsSearching() const { return available_ - compacted_ > 1; }
  // Takes the result of that read. `newest` is a revision that etcd has reached recently.
  void OnRead(bool compacted, journal::etcd::Revision newest, BootTime now);
  // `bytes_max` is the size at which new grants stop.
  void OnSize(std::uint64_t bytes_in_use, std::uint64_t bytes_max, BootTime now);
  // Takes the time that etcd needed for an append.
  void OnCommit(Duration took, BootTime now);

  CompactionStatus Status() const;

 private:
  struct Size {
    std::uint64_t bytes = 0;
    BootTime at{};
  };

  void EndCompaction();

  // The oldest revision is above the first of these, and at most the second.
  journal::etcd::Revision compacted_ = 0;
  journal::etcd::Revision available_ = 1;
  BootTime since_;                  // The last compaction that was seen, or else the start.
  BootTime checked_at_;             // The last read that found the oldest revision still there.
  std::optional<Size> first_size_;  // The smallest one since that compaction.
  std::optional<Duration> time_left_;
  // The longest commits since `checked_at_`, during the last compaction, and during the one before.
  Duration longest_since_check_{};
  Duration longest_in_last_{};
  Duration longest_in_previous_{};
  std::optional<BootTime> last_compaction_ends_;
  Duration stall_{};
};

}  // namespace holdfast::engine
