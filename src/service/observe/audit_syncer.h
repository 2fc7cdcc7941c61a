// Syncs the files of the audit log on a thread of its own, so that the writer can keep emptying the
// queue while the disk is busy.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <stop_token>
#include <thread>
#include <vector>

#include "service/observe/audit_files.h"

namespace holdfast::observe {

// How many records a piece of the audit log accounts for.
struct AuditCounts {
  std::uint64_t written = 0;  // These have a line of their own.
  std::uint64_t in_gaps = 0;  // These were lost earlier, and a gap line counts them.

  AuditCounts& operator+=(const AuditCounts& other) {
    written += other.written;
    in_gaps += other.in_gaps;
    return *this;
  }
};

// Thread-safe.
class AuditSyncer {
 public:
  // `sync` behaves like fsync. `unsynced_max` limits the written records that are not durable yet.
  AuditSyncer(std::function<int(int)> sync, std::uint64_t unsynced_max);

  // Has `files` synced soon, and in this order. It waits only while the limit is exceeded.
  void Add(const std::vector<SharedDescriptor>& files, const AuditCounts& counts);
  // Waits until everything that was added has been synced, or has failed to.
  void Flush();
  // Returns what the syncs that have failed since the last call may have lost.
  AuditCounts TakeLost();

 private:
  void SyncLoop(const std::stop_token& stop);
  bool SyncFiles(const std::vector<SharedDescriptor>& files);
  // Returns whether the writer has to wait for the disk. The caller holds `mutex_`.
  bool IsFull() const;

  const std::function<int(int)> sync_;
  const std::uint64_t unsynced_max_;
  bool is_failing_ = false;  // Only the syncing thread uses this.

  std::mutex mutex_;
  std::condition_variable_any changed_;
  // These wait for the next round.
  std::vector<SharedDescriptor> files_;
  AuditCounts counts_;
  std::uint64_t unsynced_ = 0;  // It includes the records of the round in progress.
  bool is_syncing_ = false;
  bool is_flushing_ = false;
  AuditCounts lost_;

  std::jthread thread_;
};

}  // namespace holdfast::observe
