// The socket of an agent: made at a path, or handed over by systemd.
#pragma once

#include <optional>
#include <string>

#include <sys/types.h>

#include "common/base/file_descriptor.h"
#include "holdfast/result.h"

namespace holdfast::agent_host {

struct AgentSocket {
  std::string path;
  FileDescriptor listener;
  FileDescriptor lock;  // keeps a second agent away
  // The mode that the file was given; nothing if systemd created it.
  std::optional<mode_t> mode = {};
  // The inode of the file at `path` when the socket was opened.
  ino_t inode = 0;
  // The mode and the group that the socket's folder had at the start.
  mode_t folder_mode = 0;
  gid_t folder_group = 0;
};

// That of socket activation (sd_listen_fds(3)) if there is one; then `path` may be empty. What a
// dead agent has left at the path is replaced, and nothing else. kBusy: somebody listens there.
// Before the first thread.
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

// Exclusive until it is closed. kBusy with `if_taken`.
Result<FileDescriptor> LockFile(const std::string& path, const std::string& if_taken);

}  // namespace holdfast::agent_host
