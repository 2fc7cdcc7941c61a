// One file that holds a whole log: the newest snapshot, the entries behind it, and which log it is.
// Format: docs/internals/formats/snapshot.md, "Backup".
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/id.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/journal/journal.h"
#include "service/journal/recover.h"
#include "service/journal/snapshot_store.h"

namespace holdfast::journal {

struct BackupSummary {
  Id128 log_id{};
  SnapshotHeader snapshot;       // index 0: there was none
  std::uint64_t entries = 0;     // behind the snapshot
  std::uint64_t last_index = 0;  // the state up to here is in the backup
  std::uint64_t token_floor = 0;
};

// Writes the backup of `directory` to the new file `output` (kAlreadyExists), which appears only
// when it is complete and synced. Takes no lock and works beside a running server: what the server
// had answered when this was called is in it. kCorrupt when the directory is damaged.
Result<BackupSummary> Backup(storage::FileSystem& files, const std::string& directory,
                             const std::string& output);

// Calls with each entry; an error ends it.
using EntrySink = std::function<Status(const Entry&)>;

// It is called after each small step of a backup, and may sleep. An error ends the backup.
using BackupPacer = std::function<Status()>;
// Writes a backup into an empty file. A running server may remove what it is about to read, so
// kCorrupt and kNotFound are worth another attempt with another file.
using BackupWriter = std::function<Result<BackupSummary>(storage::File&, const BackupPacer&)>;

// Returns whether a BackupWriter that has failed `attempts` times should be called again.
bool ShouldRetryBackup(const Error& error, int attempts);

// Creates the file `output` as Backup does, but with any writer.
Result<BackupSummary> CreateBackupFile(storage::FileSystem& files, const std::string& output,
                                       const BackupWriter& write);

// The BackupWriter of a single server's directory.
Result<BackupSummary> WriteBackup(storage::FileSystem& files, const std::string& directory,
                                  storage::File& file, const BackupPacer& pace);

// Passes the entries that follow a snapshot to the sink, in order.
using EntryWalker = std::function<Status(const SnapshotHeader&, const EntrySink&)>;

// Writes the newest intact snapshot of `store`, followed by the entries of a log that is elsewhere.
Result<BackupSummary> WriteBackupOfLog(SnapshotStore store, const Id128& log_id,
                                       const EntryWalker& entries, storage::File& file,
                                       const BackupPacer& pace);

// Reads all of a backup and hands over the pieces of its snapshot, then the entries behind it.
// kCorrupt names file and offset.
Result<BackupSummary> VisitBackup(storage::FileSystem& files, const std::string& backup,
                                  const std::function<Status(std::string_view)>& payload,
                                  const EntrySink& entry);

// What the two ends of a backup say. The rest of the file may be damaged.
struct BackupOutline {
  Id128 log_id{};
  std::uint64_t token_floor = 0;
  std::uint64_t last_index_max = 0;  // BackupSummary::last_index is at most this.
};

// It takes the same short time for a file of any size. The errors are those of VisitBackup.
Result<BackupOutline> ReadBackupOutline(storage::FileSystem& files, const std::string& backup);

// Fails with kAlreadyExists if the directory has a log. It need not exist.
Status CheckRestoreTarget(storage::FileSystem& files, const std::string& directory);

// Makes the new or empty `directory` from a backup, after verifying all of it. The directory is
// then as after Recover. If this does not finish, the directory says so and cannot be used.
Result<BackupSummary> Restore(storage::FileSystem& files, const std::string& backup,
                              const std::string& directory, const RecoverOptions& options);

}  // namespace holdfast::journal
