#include "service/observe/audit_syncer.h"

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include <pthread.h>

#include "common/base/log.h"

namespace holdfast::observe {
namespace {

// A line that just misses a round waits for that round, the pause and its own round. This pause
// keeps the total within a second on a disk that needs up to 375 ms for a sync.
constexpr Duration kSyncPause = Millis(250);
// Each rotation adds a descriptor, and a disk that hangs must not use them all up.
constexpr std::size_t kUnsyncedFilesMax = 6;

void AddMissing(const std::vector<SharedDescriptor>& files, std::vector<SharedDescriptor>& list) {
  for (const SharedDescriptor& file : files) {
    if (!std::ranges::contains(list, file)) {
      list.push_back(file);
    }
  }
}

}  // namespace

AuditSyncer::AuditSyncer(std::function<int(int)> sync, std::uint64_t unsynced_max)
    : sync_(std::move(sync)),
      unsynced_max_(unsynced_max),
      thread_([this](const std::stop_token& stop) {
        pthread_setname_np(pthread_self(), "audit sync");
        SyncLoop(stop);
      }) {}

void AuditSyncer::Add(const std::vector<SharedDescriptor>& files, const AuditCounts& counts) {
  if (files.empty()) {
    return;
  }
  std::unique_lock lock(mutex_);
  const bool was_idle = files_.empty();
  AddMissing(files, files_);
  counts_ += counts;
  unsynced_ += counts.written;
  // Waking the thread for each batch would cost the commits a context switch.
  if (was_idle || IsFull()) {
    changed_.notify_all();
  }
  changed_.wait(lock, [this] { return !IsFull(); });
}

void AuditSyncer::Flush() {
  std::unique_lock lock(mutex_);
  is_flushing_ = true;
  changed_.notify_all();
  changed_.wait(lock, [this] { return files_.empty() && !is_syncing_; });
  is_flushing_ = false;
}

AuditCounts AuditSyncer::TakeLost() {
  const std::scoped_lock lock(mutex_);
  return std::exchange(lost_, {});
}

bool AuditSyncer::IsFull() const {
  return unsynced_ > unsynced_max_ || files_.size() > kUnsyncedFilesMax;
}

void AuditSyncer::SyncLoop(const std::stop_token& stop) {
  // The files of a failed round join the next one. No later line would ask for the folder again.
  std::vector<SharedDescriptor> files;
  std::unique_lock lock(mutex_);
  while (changed_.wait(lock, stop, [this] { return !files_.empty(); })) {
    AddMissing(std::exchange(files_, {}), files);
    const AuditCounts counts = std::exchange(counts_, {});
    is_syncing_ = true;
    lock.unlock();
    const bool is_durable = SyncFiles(files);
    // Closing a deleted file can take long, so it happens without the lock.
    const std::size_t kept = is_durable ? 0 : std::min(files.size(), kUnsyncedFilesMax);
    files.erase(files.begin(), files.end() - static_cast<std::ptrdiff_t>(kept));
    lock.lock();
    is_syncing_ = false;
    unsynced_ -= counts.written;
    lost_ += is_durable ? AuditCounts{} : counts;
    changed_.notify_all();
    changed_.wait_for(lock, stop, kSyncPause, [this] { return is_flushing_ || IsFull(); });
  }
}

bool AuditSyncer::SyncFiles(const std::vector<SharedDescriptor>& files) {
  int failure = 0;
  for (const SharedDescriptor& file : files) {
    // Some file systems cannot sync a directory, and say so with EINVAL.
    if (sync_(file->get()) != 0 && errno != EINVAL) {
      failure = errno;
    }
  }
  if (!std::exchange(is_failing_, failure != 0) && failure != 0) {
    log::Error("audit log cannot be synced error={}", std::generic_category().message(failure));
  }
  return failure == 0;
}

}  // namespace holdfast::observe
