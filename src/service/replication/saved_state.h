// A state that comes from elsewhere to begin a log with: out of a backup, or of an embedded server
// that moves to a cluster. And the backup of a cluster, which is taken while it runs.
#pragma once

#include <memory>
#include <string>

#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/core/machine.h"
#include "service/journal/backup.h"
#include "service/journal/chain.h"
#include "service/journal/file_journal.h"
#include "service/replication/log_replay.h"

namespace holdfast::engine {

struct SavedState {
  std::unique_ptr<core::Machine> machine;
  journal::ChainEnd end;  // the last entry that it contains
  // Nothing can have been granted since: it goes on as after a restart.
  bool current = false;
  // Of a server's directory: nobody else can use it as long as this lives.
  std::unique_ptr<journal::FileJournal> journal;
  Id128 log_id{};
  std::string moving_to;  // an earlier move there did not finish
};

Result<SavedState> StateOfBackup(storage::FileSystem& files, const std::string& backup);

// Of the data directory of an embedded server. Errors are those of a start, kBusy while it runs.
Result<SavedState> StateOfServer(storage::FileSystem& files, const std::string& directory);
// To be called before its log goes on elsewhere, `target`: from then on a server refuses the
// directory. And when it does: nobody can move it a second time.
Status CloseServerDirectory(storage::FileSystem& files, const std::string& directory,
                            const std::string& target);
Status LeaveServerDirectory(storage::FileSystem& files, const std::string& directory);

// Writes the newest snapshot in a node's directory and the log behind it, as etcd has it, to the
// new file `output`. Takes no lock. kNotFound if the log is trimmed beyond that snapshot.
Result<journal::BackupSummary> BackupCluster(storage::FileSystem& files, const std::string& prefix,
                                             const std::string& directory, const EtcdCall& call,
                                             const std::string& output);

}  // namespace holdfast::engine
