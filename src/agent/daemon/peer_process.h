// Finds out which process is at the other end of a connection to the agent's Unix socket.
#pragma once

#include <optional>

#include "service/core/locks/process.h"

namespace holdfast::agent_daemon {

// Returns the process that opened the connection, or nothing if the kernel does not say. Its pid is
// 0 and its program is empty if it runs in a PID namespace that the agent cannot see.
std::optional<core::Process> FindPeerProcess(int descriptor);

}  // namespace holdfast::agent_daemon
