// Stores the highest token of each lock in an append-only file, which is compacted from time to
// time (docs/internals/formats/fences.md). This class is not thread-safe.
#pragma once

#include "common/storage/file_system.h"
#include "guard/write_sequencer.h"

namespace holdfast::guard {

// What the previous run of the guard left on disk.
struct RecoveredState {
  Tokens tokens = {};
  // Writes of the previous run may still be running upstream for this long.
  Duration drain_time{};
};

class FenceLog {
 public:
  FenceLog(storage::FileSystem& files, const std::string& directory)
      : files_(files), directory_(directory), path_(directory + "/fences") {}

  // Locks the directory, reads the file, and records that writes of this run can take up to
  // `upstream_limit`. It must be called once, before the other methods.
  Result<RecoveredState> Open(Duration upstream_limit);
  // Stores the tokens, which are durable when it returns. After an error, such as a full disk, part
  // of the line may be in the file. Unless the log is broken, the next call must then be Add with
  // the same fences.
  Status Add(const std::vector<Fence>& fences);
  // Records a clean stop, after which writes may still be running upstream for `drain_time`.
  Status Close(Duration drain_time);

  // Returns whether a sync has failed or the file is corrupt. Nothing more may be written then.
  bool is_broken() const { return is_broken_; }

 private:
  Result<RecoveredState> Read() const;
  Status Rewrite(const Tokens& tokens, Duration drain_time);
  Status Append(const std::string& line);
  Status Compact();
  // Returns the result of a sync, and marks the log as broken if it failed.
  Status CheckSync(Status synced);

  storage::FileSystem& files_;
  const std::string directory_;
  const std::string path_;
  std::unique_ptr<storage::DirectoryLock> lock_;
  std::unique_ptr<storage::File> file_;
  std::uint64_t size_ = 0;
  std::uint64_t rewrite_at_ = 0;
  std::string unwritten_;  // This is the line whose write failed, if any.
  bool is_broken_ = false;
};

}  // namespace holdfast::guard
