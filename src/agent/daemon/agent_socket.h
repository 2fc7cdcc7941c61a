// The agent's Unix socket, which the agent creates at a path or inherits from systemd. This file
// also has the lock files that keep a second agent away from the same path.
#pragma once

#include <optional>
#include <string>

#include <sys/types.h>

#include "common/base/file_descriptor.h"
#include "holdfast/result.h"

namespace holdfast::agent_daemon {

struct AgentSocket {
  std::string path;
  FileDescriptor listener;
  FileDescriptor lock;  // The lock file that keeps a second agent away.
  // The mode that the file was given; nothing if systemd created it.
  std::optional<mode_t> mode = {};
  // The inode of the file at `path` when the socket was opened.
  ino_t inode = 0;
  // The mode and the group that the socket's folder had at the start.
  mode_t folder_mode = 0;
  gid_t folder_group = 0;
};

// Returns the socket from systemd's socket activation (sd_listen_fds(3)) if there is one, in which
// case `path` may be empty. Otherwise creates one at `path`. It replaces a socket that a dead agent
// has left there, but no other file, and fails with kBusy if something listens there. Call it
// before starting threads, because it reads the environment.
Result<AgentSocket> OpenSocket(const std::string& path, mode_t mode);

// Whether clients still reach the socket at its path.
bool IsReachable(const AgentSocket& socket);

// Creates the socket file again after it was deleted, with its folder if that is gone too, and
// returns its new listener. The rules of OpenSocket apply, so it never takes the path from another
// agent.
Result<FileDescriptor> RecreateSocket(AgentSocket& socket);

// Whether `path` names the open file, which it does not after that was deleted or replaced.
bool IsFileAt(const FileDescriptor& file, const std::string& path);

// Takes the lock again if its file was deleted. Fails like LockFile.
Status RefreshLock(FileDescriptor& lock, const std::string& path, const std::string& if_taken);

// Takes an exclusive lock on a file, which lasts until the descriptor is closed. If another process
// has the lock, fails with kBusy and the message `if_taken`.
Result<FileDescriptor> LockFile(const std::string& path, const std::string& if_taken);

}  // namespace holdfast::agent_daemon
