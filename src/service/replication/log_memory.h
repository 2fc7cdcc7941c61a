// What a replicated node has seen committed, on its own disk: an etcd that was put back to an older
// state, from a backup or with older files, cannot deny it. A node that starts again refuses a log
// that lies below.
//
// It reaches the page cache before any answer leaves the node, which outlives its process, and the
// disk now and then. There are three copies: one is written, one is on its way to the disk, and one
// is there, whatever the power tears of the others.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "common/base/archive.h"
#include "common/base/id.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/journal/journal.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::engine {

struct LogMemory {
  Id128 log_id{};                        // zero: nothing is remembered
  journal::etcd::Revision revision = 0;  // of etcd
  journal::Position last;                // the newest entry
  std::uint64_t token = 0;               // the highest that was granted
};

template <typename A>
void Archive(A& a, LogMemory& m) {
  a(m.log_id, m.revision, m.last.index, m.last.epoch, m.last.hash, m.token);
}

class LogMemoryFile {
 public:
  // In a directory that exists. What is there and damaged counts as nothing, and is logged.
  static Result<std::unique_ptr<LogMemoryFile>> Open(storage::FileSystem& files,
                                                     const std::string& directory);

  // As it was when the file was opened.
  const LogMemory& loaded() const { return loaded_; }
  Status Write(const LogMemory& memory);
  // True if Sync is to be called: writes go to another copy from now on. False while one runs.
  bool BeginSync();
  // A write would wait for the disk then.
  bool syncing() const { return syncing_; }
  // May run beside Write, in another thread.
  Status Sync();

 private:
  std::unique_ptr<storage::File> written_;
  std::unique_ptr<storage::File> synced_;  // the same file
  LogMemory loaded_;
  std::uint64_t writes_ = 0;
  std::uint64_t copy_ = 0;  // that is written
  std::atomic<bool> syncing_{false};
};

}  // namespace holdfast::engine
