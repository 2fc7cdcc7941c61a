// A node's own record, on its disk, of how far it has seen the log committed. If etcd is put back
// to an older state, from a backup or from older files, a node that restarts notices it and refuses
// that log.
//
// The record reaches the page cache before any response leaves the node, so it survives the
// process. It is synced to the disk from time to time. There are three copies, so that a power
// failure cannot damage all of them: one is being written, one is being synced, and one is on the
// disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/archive.h"
#include "common/base/id.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/journal/journal.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::engine {

inline constexpr std::string_view kLogMemoryName = "log-seen";

struct LogMemory {
  Id128 log_id{};                        // It is zero if nothing is recorded.
  journal::etcd::Revision revision = 0;  // The revision of etcd.
  journal::Position last;                // The newest entry.
  std::uint64_t token = 0;               // The highest token that was granted.
};

template <typename A>
void Archive(A& a, LogMemory& m) {
  a(m.log_id, m.revision, m.last.index, m.last.epoch, m.last.hash, m.token);
}

// Returns the record, or an empty one. It changes nothing, so the node may be running.
LogMemory ReadLogMemory(storage::FileSystem& files, const std::string& directory);

class LogMemoryFile {
 public:
  // The directory must exist. A damaged file counts as empty, and is logged.
  static Result<std::unique_ptr<LogMemoryFile>> Open(storage::FileSystem& files,
                                                     const std::string& directory);

  // Returns the record as it was when the file was opened.
  const LogMemory& loaded() const { return loaded_; }
  Status Write(const LogMemory& memory);
  // Returns true if the caller should now call Sync(). Writes go to another copy from then on.
  // Returns false while a sync is running.
  bool BeginSync();
  // While this is true, a write would wait for the disk.
  bool syncing() const { return syncing_; }
  // May run on another thread, concurrently with Write().
  Status Sync();

 private:
  std::unique_ptr<storage::File> written_;
  std::unique_ptr<storage::File> synced_;  // A second handle of the same file.
  LogMemory loaded_;
  std::uint64_t writes_ = 0;
  std::uint64_t copy_ = 0;  // The copy that is being written.
  std::atomic<bool> syncing_{false};
};

}  // namespace holdfast::engine
