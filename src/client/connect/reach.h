// Checks whether an endpoint accepts connections from this machine.
#pragma once

#include <string>
#include <vector>

#include "common/base/time.h"

namespace holdfast::cli {

struct Reach {
  int error = 0;         // The error number of the connection attempt, or 0 on success.
  std::string resolver;  // Why the host name could not be resolved, or empty.
  bool stands() const { return error == 0 && resolver.empty(); }
};

// `endpoint` is HOST:PORT or unix:PATH. Each address of the host is tried for up to `timeout`.
Reach ReachOf(const std::string& endpoint, Duration timeout);

// Tells a user at a terminal at once if no endpoint accepts connections. The client still keeps
// trying.
void TellIfNobodyListens(const std::vector<std::string>& endpoints, Duration tries_for);

}  // namespace holdfast::cli
