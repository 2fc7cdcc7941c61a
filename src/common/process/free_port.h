// Finds ports for the servers that a demo, a benchmark or a test starts on loopback.
#pragma once

#include <vector>

#include "holdfast/result.h"

namespace holdfast::bench {

// Returns a port on which nothing listens, below the range that the kernel gives to clients. It is
// thread-safe.
//
// Nothing is bound to the port until its server has started, or while that server is killed. To
// keep other callers from picking it then, this process reserves it by binding the abstract Unix
// socket `holdfast-port-N`. It keeps its newest 256 reservations until it ends. A program that does
// not follow this convention can still take the port, and the server then fails to start.
Result<int> FreePort();
Result<std::vector<int>> FreePorts(int count);

// Returns whether a connection to this loopback port is accepted.
bool Listens(int port);

}  // namespace holdfast::bench
