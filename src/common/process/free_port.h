// Ports for servers that a demonstration, a measurement or a test starts on loopback.
#pragma once

#include <vector>

#include "holdfast/result.h"

namespace holdfast::bench {

// A port on which nothing listens, below the range that the kernel gives to clients. Thread-safe.
//
// It is free only until its server has started, and again whenever that is killed, so it is
// claimed: this process binds the abstract Unix socket `holdfast-port-N`, and keeps its newest 256
// claims until it ends. A program that knows nothing of claims can still take the port; the server
// then fails to start, clearly.
Result<int> FreePort();
Result<std::vector<int>> FreePorts(int count);

// Whether a connection to this port of loopback is accepted.
bool Listens(int port);

}  // namespace holdfast::bench
