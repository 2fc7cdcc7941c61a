// Loads a state with which a new log can start: from a backup, or from an embedded server that
// moves to a cluster. It also takes the backup of a running cluster.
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
  journal::ChainEnd end;  // The last entry that the state contains.
  // Whether nothing can have been granted since, so that the service continues as after a restart.
  bool current = false;
  // For a server's directory, this holds the directory's lock.
  std::unique_ptr<journal::FileJournal> journal;
  Id128 log_id{};
  journal::BackupSummary backup;  // It is set if the state is that of a backup.
  std::string moving_to;          // It is set if an earlier move to this target did not finish.
};

Result<SavedState> StateOfBackup(storage::FileSystem& files, const std::string& backup);

// Returns the ID of the log that a node's directory belongs to. It is zero if the node has only
// just joined, or if the file is damaged.
Id128 ReadLogIdOfNode(storage::FileSystem& files, const std::string& directory);

// Loads the state from the data directory of an embedded server. The errors are those of a start,
// and kBusy if the server is running.
Result<SavedState> StateOfServer(storage::FileSystem& files, const std::string& directory);
// Call the first function before the log continues at `target`: from then on a server refuses the
// directory. Call the second one afterwards, so that the directory cannot be moved twice.
Status CloseServerDirectory(storage::FileSystem& files, const std::string& directory,
                            const std::string& target);
Status LeaveServerDirectory(storage::FileSystem& files, const std::string& directory);

// Writes the newest snapshot in a node's directory, and the log after it from etcd, to the new file
// `output`. It takes no lock. Fails with kNotFound if the log is trimmed beyond that snapshot,
// and with kInvalidArgument if the directory belongs to another log.
Result<journal::BackupSummary> BackupCluster(storage::FileSystem& files, const std::string& prefix,
                                             const std::string& directory, const EtcdCall& call,
                                             const std::string& output);
// The journal::BackupWriter with which BackupCluster does that.
Result<journal::BackupSummary> WriteClusterBackup(storage::FileSystem& files,
                                                  const std::string& prefix,
                                                  const std::string& directory,
                                                  const EtcdCall& call, storage::File& file,
                                                  const journal::BackupPacer& pace);

}  // namespace holdfast::engine
