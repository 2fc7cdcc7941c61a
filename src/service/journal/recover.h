// What `holdfast recover` does to the files: makes a directory usable that a server refuses. The
// caller says which fencing tokens may be out and, if there is damage, that its loss is accepted.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/journal/identity.h"

namespace holdfast::journal {

struct RecoverOptions {
  // At least the highest fencing token that anybody may have seen: every later one is above it.
  std::uint64_t token_floor = 0;
  // The longest ttl and lock-delay that the lost part of the log may have promised, if it is longer
  // than what the state knows. 0 to 30 days.
  Duration block{};
  // Also block for the longest Redis expiry that the policies allow.
  bool block_for_policy = false;
  // Go on with what is whole before the damage, and put the damaged files aside (*.damaged).
  // Without it damage is an error.
  bool accept_damage = false;
  std::string facts = {};  // The content of the file kRecoveryFactsName, if there is to be one.
  Id128 log_id{};          // For a directory that is empty. Zero: a random one.
};

struct RecoverReport {
  Id128 log_id{};  // It is zero if the directory is empty, and has yet to be recovered.
  std::uint64_t snapshot_index = 0;  // of the snapshot that the log continues; 0 without one
  std::uint64_t last_index = 0;      // the log now ends here
  // Entries behind the damage that could still be read and are no longer part of the log.
  std::uint64_t entries_dropped = 0;
  std::vector<std::string> put_aside;  // names of files
};

// A directory that is a copy, was restored without a token floor, has lost its identity file, is
// damaged, or is empty. The next start reports Recovered(). Takes the directory lock (kBusy). May
// be run again if it did not finish. kCorrupt: there is damage and accept_damage is not set, or
// nothing is left to begin from.
Result<RecoverReport> Recover(storage::FileSystem& files, const std::string& directory,
                              const RecoverOptions& options);

// Returns what Recover would keep, or its error. It changes nothing.
Result<RecoverReport> ExamineDirectory(storage::FileSystem& files, const std::string& directory,
                                       bool accept_damage);

// The last step of a recovery or restore. It keeps what `identity` has of an earlier one.
Status MarkRecovered(storage::FileSystem& files, const std::string& directory,
                     DirectoryIdentity identity, const RecoverOptions& options);

Status CheckBlock(Duration block);
// 1 to 2^53 - 1, the range of tokens.
Status CheckTokenFloor(std::uint64_t token_floor);

}  // namespace holdfast::journal
