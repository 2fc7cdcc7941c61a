// The highest tokens of a guard on disk (docs/formats/fences.md). For one thread at a time.
#pragma once

#include "common/storage/file_system.h"
#include "guard/write_sequencer.h"

namespace holdfast::fence {

struct Remembered {
  Tokens tokens = {};
  Duration unanswered{};  // for so long after its end, writes of the guard may be at work
};

class FenceLog {
 public:
  FenceLog(storage::FileSystem& files, const std::string& directory)
      : files_(files), directory_(directory), path_(directory + "/fences") {}

  // What the guard before has left. Notes that writes of this one can take `upstream_limit`.
  Result<Remembered> Open(Duration upstream_limit);
  // Durable when it returns. After an error, such as a full disk, a part of the line may be in the
  // file. Unless the log is broken, the next call must then be Add with the same fences.
  Status Add(const std::vector<Fence>& fences);
  // Nothing is passed on any more.
  Status Close(Duration unanswered);

  // Whether a sync has failed or the file is damaged. Nothing more may be written then.
  bool is_broken() const { return is_broken_; }

 private:
  Result<Remembered> Read() const;
  Status Rewrite(const Tokens& tokens, Duration unanswered);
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
  std::string unwritten_;  // the line whose write has failed
  bool is_broken_ = false;
};

}  // namespace holdfast::fence
