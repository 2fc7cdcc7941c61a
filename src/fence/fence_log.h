// The highest tokens of a guard on disk (docs/formats/fences.md). For one thread at a time. After
// an error nothing more may be written.
#pragma once

#include "fence/gate.h"
#include "storage/file_system.h"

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
  // Durable when it returns.
  Status Add(const std::vector<Fence>& fences);
  // Nothing is passed on any more.
  Status Close(Duration unanswered);

 private:
  Result<Remembered> Read() const;
  Status Rewrite(const Tokens& tokens, Duration unanswered);
  Status Append(const std::string& line);

  storage::FileSystem& files_;
  const std::string directory_;
  const std::string path_;
  std::unique_ptr<storage::DirectoryLock> lock_;
  std::unique_ptr<storage::File> file_;
  std::uint64_t size_ = 0;
  std::uint64_t rewrite_at_ = 0;
};

}  // namespace holdfast::fence
