// Finds the backup to restore, and what the other backups of the same service know. Files are
// recognized and ordered by their contents, never by their names or times.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "common/base/id.h"
#include "holdfast/result.h"
#include "service/core/recovery/state_facts.h"
#include "service/replication/saved_state.h"

namespace holdfast::restore {

// What the machine that is restored still has. Both may be absent.
struct Remains {
  std::string backup_folder;
  Id128 log_id{};  // That of its data directory.
};

struct SkippedFile {
  std::string path;
  std::string reason;
};

struct Findings {
  Id128 log_id{};  // That of one of the backups, or zero if there is none.
  // The facts of the last backup before each recovery, and of the last of all.
  std::vector<core::StateFacts> facts;
  core::Token token_floor = 0;    // The highest in their headers.
  std::set<std::string> regions;  // The names that their states have.
  std::string newest_path;
  std::vector<SkippedFile> skipped;  // They are damaged or untrusted, and may have been newer.
};

struct Choice {
  std::string path;
  engine::SavedState state;
  bool matches_remains = false;  // Whether the remains show that it belongs to this machine.
  Findings others;
};

// `source` is a backup, or a folder whose newest intact backup is chosen. Either way, the backups
// in that folder and in `remains` are consulted. Fails with kInvalidArgument if the choice is
// ambiguous, or if the remains belong to another service and `accept_other_log` is not set.
Result<Choice> ChooseBackup(const std::string& source, const Remains& remains,
                            bool accept_other_log);

// For a recovery, which restores no backup.
Result<Findings> ConsultBackups(const Remains& remains);

}  // namespace holdfast::restore
