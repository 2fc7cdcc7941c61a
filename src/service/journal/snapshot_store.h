// Snapshots beside the log: one checksummed file per snapshot, named by the index that it covers.
// An incremental snapshot keeps spans of its payload in extents, which it shares with others. The
// payload is opaque here (core state, encoded by codec). Format:
// docs/internals/formats/snapshot.md.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/journal/chunk_file.h"
#include "service/journal/extent_store.h"

namespace holdfast::journal {

struct SnapshotHeader {
  std::uint64_t index = 0;          // the last entry that it contains
  std::uint64_t epoch = 0;          // that entry's epoch
  Id128 entry_hash{};               // EntryHash of that entry, to continue the chain
  Timestamp time{};                 // state time at that entry
  std::uint64_t payload_bytes = 0;  // not in the stored header: known from the chunks
  std::uint64_t extent_bytes = 0;   // This much of the payload is in extents. It is not stored.
};

template <typename A>
void Archive(A& archive, SnapshotHeader& header) {
  archive(header.index, header.epoch, header.entry_hash, header.time);
}

struct SnapshotFormat {
  // Whether the file is compressed and may refer to extents. Releases up to 0.2.0 cannot read it.
  bool incremental = false;
  // All kept snapshots depend on the same extents. A directory that has no peer to get a snapshot
  // from therefore needs two copies, so that one damaged file does not lose the state.
  int extent_copies = 1;
};

// Writes one snapshot in pieces: payload goes to a temporary file, which Finish syncs, renames and
// makes durable. Every megabyte is synced by itself, so that a large snapshot does not hold up the
// journal's syncs; pausing between pieces is the caller's business. An unfinished writer leaves
// nothing behind (its destructor removes the temporary file). After an error it cannot be used
// further.
class SnapshotWriter {
 public:
  virtual ~SnapshotWriter() = default;
  virtual Status Write(std::string_view piece) = 0;
  // Adds an extent to the payload of an incremental snapshot. It calls `encode` for the bytes only
  // if the directory lacks them. The extents of an unfinished writer stay until
  // SnapshotStore::RemoveUnusedExtents is called.
  virtual Status WriteExtent(const Id128& name, const std::function<std::string()>& encode) = 0;
  virtual Status Finish() = 0;

  // Its sizes count what has been added so far.
  virtual const SnapshotHeader& header() const = 0;
  // About this much has been written to the disk or read from it so far.
  virtual std::uint64_t disk_bytes() const = 0;
};

// Reads one snapshot in pieces, so that its payload is never in memory as a whole.
class SnapshotReader {
 public:
  // Reads the header. Errors are as for SnapshotStore::Load.
  static Result<SnapshotReader> Open(storage::FileSystem& files, const std::string& directory,
                                     std::uint64_t index);

  // Its `payload_bytes` counts what has been read so far.
  const SnapshotHeader& header() const { return header_; }
  // Returns the next piece of the payload, which is valid until the next call. An empty piece is
  // the end, and only then is the file known to be complete.
  Result<std::string_view> Next();
  // The same, but the caller owns the piece.
  Result<std::string> TakeNext();
  // The same as Next, but an extent is only named, and not read.
  struct Part {
    std::string_view bytes;
    std::optional<Id128> extent;
    bool IsEnd() const { return bytes.empty() && !extent.has_value(); }
  };
  Result<Part> NextPart();
  // Instead of the payload, reads the names of its extents into `names`.
  Status ReadExtentNames(std::set<Id128>& names);

 private:
  SnapshotReader(storage::FileSystem& files, const std::string& directory,
                 std::unique_ptr<storage::File> file, std::string path);
  Result<std::string_view> PieceOf(const Chunk& chunk);
  Result<Id128> ExtentNameOf(const Chunk& chunk) const;
  Error Corrupt(const Chunk& chunk, const char* reason) const;

  storage::FileSystem& files_;
  ExtentStore extents_;
  std::string piece_;  // This holds the last piece, unless the file has it as it is.
  std::unique_ptr<storage::File> file_;
  std::string path_;
  ChunkReader chunks_;
  SnapshotHeader header_;
};

struct Snapshot {
  SnapshotHeader header;
  std::string payload;
};

// One thread at a time. Reading works beside a server that uses the directory; Begin and Retain are
// for the process that holds the directory lock.
class SnapshotStore {
 public:
  SnapshotStore(storage::FileSystem& files, std::string directory);

  // The sizes in `header` are ignored. The store must outlive the writer. It remembers which
  // extents it has checked, so a server keeps one store for all its snapshots.
  Result<std::unique_ptr<SnapshotWriter>> Begin(const SnapshotHeader& header,
                                                const SnapshotFormat& format = {});
  // Indexes of complete snapshots, oldest first; none if the directory does not exist. What a dead
  // process left unfinished is ignored here and removed by FileJournal::Open.
  Result<std::vector<std::uint64_t>> List();
  // kCorrupt names the file and the offset of the damage.
  Result<Snapshot> Load(std::uint64_t index);
  Result<SnapshotReader> Open(std::uint64_t index);
  // The newest snapshot that can be loaded; one with index 0 and no payload if there is none. What
  // could not be loaded is logged.
  Result<Snapshot> LoadNewest();
  // Removes all but the newest `keep` snapshots, and the extents that those do not refer to.
  Status Retain(std::size_t keep);
  // No writer may be open.
  Status RemoveUnusedExtents();
  // Load needs only one intact copy of each extent. This fails if any other is damaged.
  Status CheckExtentCopies(std::uint64_t index);
  // Call this after finding damage, so that the next snapshot checks every extent again.
  void ForgetChecks() { extents_.ForgetChecks(); }
  const ExtentStore& extents() const { return extents_; }

 private:
  Status RemoveDamagedAbove(std::uint64_t index);

  storage::FileSystem& files_;
  std::string directory_;
  ExtentStore extents_;
  std::uint64_t snapshots_begun_ = 0;
};

}  // namespace holdfast::journal
