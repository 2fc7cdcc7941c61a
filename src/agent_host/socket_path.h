// The socket of an agent: made at a path, or handed over by systemd.
#pragma once

#include <string>

#include <sys/types.h>

#include "agent_host/descriptor.h"
#include "holdfast/result.h"

namespace holdfast::agent_host {

struct AgentSocket {
  std::string path;
  Descriptor listener;
  Descriptor lock;  // keeps a second agent away
};

// That of socket activation (sd_listen_fds(3)) if there is one; then `path` may be empty. What a
// dead agent has left at the path is replaced, and nothing else. kBusy: somebody listens there.
// Before the first thread.
Result<AgentSocket> OpenSocket(const std::string& path, mode_t mode);

// Exclusive until it is closed. kBusy with `if_taken`.
Result<Descriptor> LockFile(const std::string& path, const std::string& if_taken);

}  // namespace holdfast::agent_host
