// The extents of incremental snapshots. An extent is a span of the payload that several snapshots
// share. It has a file of its own, which is written once. Format:
// docs/internals/formats/snapshot.md.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "common/base/id.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"

namespace holdfast::journal {

// One thread at a time may use it. Only the process that holds the directory's lock may write.
class ExtentStore {
 public:
  static constexpr int kCopiesMax = 2;

  struct Stored {
    std::uint64_t bytes = 0;       // This is the size of the extent.
    std::uint64_t disk_bytes = 0;  // This much had to be written, or read for a check.
  };

  ExtentStore(storage::FileSystem& files, std::string directory);

  // Makes sure that this many intact copies of the extent exist, and calls `encode` only if it must
  // write one. The files are synced, but their names are durable only once the directory is synced.
  // A caller that lacks the bytes returns none from `encode`, and the error is then kCorrupt.
  Result<Stored> EnsureStored(const Id128& name, int copies,
                              const std::function<std::string()>& encode);
  // Returns the bytes of any intact copy. The error is kNotFound if no copy exists, and kCorrupt if
  // all are damaged.
  Result<std::string> Read(const Id128& name) const;
  // Reads every copy from the disk, and returns their total size. Fails if the first copy is
  // missing, or if any copy is damaged.
  Result<std::uint64_t> CheckCopies(const Id128& name) const;
  // Returns the extents that have a file, without checking them.
  Result<std::set<Id128>> List() const;
  Status RemoveAllExcept(const std::set<Id128>& names);
  void ForgetChecks() { intact_.clear(); }

  // Returns the name of the file for one copy, which is counted from 1.
  static std::string FileName(const Id128& name, int copy);

 private:
  Result<std::string> ReadCopy(const Id128& name, int copy) const;
  Status WriteCopy(const Id128& name, int copy, std::string_view bytes);

  storage::FileSystem& files_;
  std::string directory_;
  // The sizes of the files that this object has written or checked, by file name. Any other file is
  // checked before a new snapshot relies on it, because it may be why an older one did not load.
  std::map<std::string, std::uint64_t> intact_;
};

}  // namespace holdfast::journal
