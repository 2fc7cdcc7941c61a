// The identity file of a data directory: which log it holds, that the directory is the original and
// not a copy, and what an operator has declared about fencing tokens.
//
// Text, one `name value` per line, the last line a CRC-32C of the others. Written whole to a
// temporary file, synced and renamed.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/id.h"
#include "common/base/time.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"

namespace holdfast::journal {

enum class DirectoryState {
  kCreating,   // being made: an empty log that nobody has used
  kReady,      // in use
  kRestoring,  // restore did not finish: not all of the log is here
  kBlocked,    // 0.4.0 restored it without a floor, or recover did not finish: recover must be run
  kRecovered,  // recover was run, and the engine has not yet taken note of it
  kMoving,     // its log is about to go on in a cluster, or does: `moving_to` says in which
  kMoved,      // its log goes on in a cluster
};

struct DirectoryIdentity {
  DirectoryState state = DirectoryState::kCreating;
  Id128 log_id{};
  storage::FileIdentity directory;  // of the directory when this was written
  storage::FileIdentity self;       // of this identity file
  std::uint64_t token_floor = 0;    // 0, or what recover declared: every new token is above it
  // After a recovery nothing is granted for this long at least: promises that the state may not
  // know.
  Duration block{};
  // The block also covers the longest Redis expiry that the policies allow.
  bool block_for_policy = false;
  WallTime created{};     // of the log, for display
  std::string moving_to;  // kMoving
};

// kNotFound, kCorrupt, kUnsupported for a newer version.
Result<DirectoryIdentity> LoadIdentity(storage::FileSystem& files, const std::string& directory);

// Durable when it returns Ok. `directory` and `self` are filled in.
Status StoreIdentity(storage::FileSystem& files, const std::string& directory,
                     DirectoryIdentity identity);

// Whether a server may use the directory: kPermissionDenied with what to do, for a copy and for the
// states kRestoring, kBlocked, kMoving and kMoved.
Status CheckUsable(storage::FileSystem& files, const std::string& directory,
                   const DirectoryIdentity& identity);

// The error for files that are not those which this log was written to.
Error CopiedDirectory(const std::string& directory, const std::string& what);

}  // namespace holdfast::journal
