// The data directory of a machine that runs its own etcd member. Its layout is in
// docs/internals/formats/cluster.md. Every change can be interrupted and repeated.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/auth/token_memory.h"
#include "common/base/access.h"
#include "common/base/file_descriptor.h"
#include "holdfast/result.h"
#include "service/cluster/observation.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {

class DataDirectory {
 public:
  enum class Lock : std::uint8_t {
    kSupervisor,  // One supervisor holds it for its whole life.
    kPause,       // A recovery holds it to make the supervisor stop its processes.
    kData,        // Whoever holds it may run etcd and the node, and change the files.
  };

  explicit DataDirectory(Path path) : path_(std::move(path)) {}

  const Path& path() const { return path_; }
  Path member_path() const { return path_ / "etcd"; }
  // A recovery prepares the new contents below this folder.
  Path staging_path() const { return path_ / "recovering"; }

  // Creates the directory if necessary. Fails with kBusy if another process has the lock. Closing
  // the descriptor releases it.
  Result<FileDescriptor> TryLock(Lock lock) const;

  bool WasUsedBySupervisor() const;

  // Returns nothing for a machine that has never belonged to a cluster. Fails with kCorrupt if the
  // file is damaged.
  Result<std::optional<Membership>> ReadMembership() const;
  Status WriteMembership(const Membership& membership) const;

  struct Contents {
    bool has_member_data = false;
    bool has_node_data = false;
    bool is_log_id_damaged = false;
  };
  Result<Contents> ReadContents() const;
  // Returns the random ID of an empty disk, which lasts until that is used or wiped. For any other
  // disk, it deletes the ID and returns an empty string.
  Result<std::string> KeepVolumeId(bool is_empty) const;
  std::uint64_t ReadLastToken() const;
  // Adds these to the revoked tokens in the node's file `tokens`. The node must not be running.
  Status RevokeFileTokens(const std::vector<auth::TokenHash>& tokens) const;
  // Replaces that file with the longest of these memories, and adds the revoked tokens of the
  // others and of the file itself. The node must not be running.
  Status InheritTokenMemory(const std::vector<auth::TokenMemory>& peers) const;
  // These keep LocalFacts::overlooked_voter. It ends with SetAside and with a recovery.
  std::string ReadOverlookedVoter() const;
  Status StoreOverlookedVoter(const std::string& name) const;
  // Deletes what etcd was receiving from its leader when it was killed, which it never does itself.
  Status RemovePartialDatabases() const;
  // Copies the node's files, without etcd's, into the folder `target`.
  Status CopyNodeData(const Path& target) const;

  // Moves the data of etcd and the node into a folder that is named after the generation that
  // replaces them. The newest three such folders are kept.
  Status SetAside(std::uint64_t generation) const;
  // Deletes etcd's data, and moves the node's into a folder, in place of those of the last reset.
  Status Reset() const;
  // Makes a complete data directory below staging_path() the contents of this one.
  Status CommitRecovery(const DataDirectory& prepared) const;
  // Completes a CommitRecovery that was interrupted. Call it after taking Lock::kData.
  Status FinishRecovery() const;

 private:
  Path path_;
};

}  // namespace holdfast::cluster
