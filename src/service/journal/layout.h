// The names of the files in a data directory.
//
//   LOCK                                 held by the process that uses the directory
//   identity                             which log this is, and which directory (identity.h)
//   segment-<first index>.hfj            entries (docs/internals/formats/journal.md)
//   snapshot-<index>.hfs                 state up to an entry (docs/internals/formats/snapshot.md)
//   extent-<name>-<copy>.hfx             a span that several snapshots share (extent_store.h)
//   *.tmp                                unfinished; removed by the next start
//   *.damaged, *.damaged-2, ...          put aside by `holdfast recover`, ignored
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/storage/file_system.h"
#include "holdfast/result.h"

namespace holdfast::journal {

inline constexpr std::string_view kIdentityName = "identity";
// In the directory of a replicated node: the log that its snapshots are of.
inline constexpr std::string_view kLogIdName = "log-id";
inline constexpr std::string_view kTemporarySuffix = ".tmp";
// The backup that a server is preparing. No extent is removed meanwhile, because it may need them.
inline constexpr std::string_view kPendingBackupName = "backup.tmp";
// It has the ID of the log once a scheduled backup has been taken since the last recovery.
inline constexpr std::string_view kBackedUpName = "backed-up";
// It has the core::Machine::DigestRestoreNeeds that the newest scheduled backup knows.
inline constexpr std::string_view kBackupKnowsName = "backup-knows";
// What `restore` or `recover` has found in other backups, until a server has applied it.
inline constexpr std::string_view kRecoveryFactsName = "recovery-facts";
// It has the path of the last backup that backup.command has copied.
inline constexpr std::string_view kBackupCopiedName = "backup-copied";

std::string SegmentName(std::uint64_t first_index);
std::string SnapshotName(std::uint64_t index);
// The index in the name; nothing if it is not such a name.
std::optional<std::uint64_t> ParseSegmentName(std::string_view name);
std::optional<std::uint64_t> ParseSnapshotName(std::string_view name);

// `cluster install` adds it to the backups of a server that has never been used, which no longer
// count.
inline constexpr std::string_view kUnusedBackupSuffix = ".unused";
// Whether a file is named like a scheduled backup.
inline bool HasBackupSuffix(std::string_view name) {
  return name.ends_with(".hfb") || name.ends_with(".hfb.kept");
}

inline std::string PathIn(const std::string& directory, std::string_view name) {
  return directory + "/" + std::string(name);
}

struct DirectoryContent {
  std::vector<std::uint64_t> segments;   // first indexes, ascending
  std::vector<std::uint64_t> snapshots;  // indexes, ascending
  std::vector<std::string> temporary;    // names
  bool identity = false;
};

Result<DirectoryContent> ReadDirectory(storage::FileSystem& files, const std::string& directory);

}  // namespace holdfast::journal
