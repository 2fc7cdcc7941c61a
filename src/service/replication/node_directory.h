// The data directory of a replicated node: the snapshots that it made or was sent, and the name of
// the log that they are of. The log itself is in etcd.
#pragma once

#include <memory>
#include <string>

#include "common/base/id.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/core/machine.h"
#include "service/engine/recovery.h"
#include "service/engine/snapshots.h"
#include "service/journal/snapshot_store.h"

namespace holdfast::engine {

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
  void ForgetChecks() { store_.ForgetChecks(); }

 private:
  NodeDirectory(storage::FileSystem& files, std::string directory);

  storage::FileSystem& files_;
  const std::string directory_;
  journal::SnapshotStore store_{files_, directory_};
  std::unique_ptr<storage::DirectoryLock> lock_;
  Id128 log_id_{};
};

}  // namespace holdfast::engine
