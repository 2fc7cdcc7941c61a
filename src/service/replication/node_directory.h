// The data directory of a replicated node: the snapshots that it made or was sent, and the name of
// the log that they are of. The log itself is in etcd.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "common/base/id.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/core/machine.h"
#include "service/engine/recovery.h"
#include "service/engine/snapshots.h"
#include "service/journal/snapshot_scrubber.h"
#include "service/journal/snapshot_store.h"
#include "service/replication/snapshot_transfer.h"

namespace holdfast::engine {

// One thread may use the log's ID while another one uses the snapshots.
class NodeDirectory {
 public:
  // Creates and locks it. kBusy if another server has it, kInvalidArgument if it holds the journal
  // of an embedded server.
  static Result<std::unique_ptr<NodeDirectory>> Open(storage::FileSystem& files,
                                                     const std::string& directory);

  // Zero: this directory belongs to no log yet.
  const Id128& log_id() const { return log_id_; }
  Status SetLogId(const Id128& log_id);

  using State = LoadedState;
  // The newest snapshot that loads; the empty state without any.
  Result<State> Load();
  // Durable when it returns. The two newest are kept. The result is that of WriteSnapshot.
  Result<journal::SnapshotHeader> Save(const journal::SnapshotHeader& header,
                                       const core::StateImage& state,
                                       const SnapshotOptions& options = {});
  // The same for a peer's snapshot. The arguments are those of CopySnapshot.
  Result<journal::SnapshotHeader> Copy(const SnapshotSource& source, const SnapshotCall& call,
                                       const std::function<void()>& pace);
  // Call this about once a second. It checks a part of the snapshot that was last loaded or
  // written, and returns the index of one that this or another method has found damaged.
  std::optional<std::uint64_t> Scrub(BootTime now);
  void ForgetChecks() { store_.ForgetChecks(); }

 private:
  NodeDirectory(storage::FileSystem& files, std::string directory);
  Result<journal::SnapshotHeader> Adopt(const journal::SnapshotHeader& written);
  void NoteDamage(std::uint64_t index);

  storage::FileSystem& files_;
  const std::string directory_;
  journal::SnapshotStore store_{files_, directory_};
  journal::SnapshotScrubber scrubber_{files_, directory_};
  std::uint64_t newest_ = 0;  // It is 0 once that snapshot has been found damaged.
  std::optional<std::uint64_t> unreported_damage_;
  bool trusts_extents_ = true;  // Otherwise, the next copy fetches all of them.
  std::unique_ptr<storage::DirectoryLock> lock_;
  Id128 log_id_{};
};

}  // namespace holdfast::engine
