// Whether anybody listens at an endpoint, as seen from this machine.
#pragma once

#include <string>
#include <vector>

#include "common/base/time.h"

namespace holdfast::cli {

struct Reach {
  int error = 0;         // of the connection; 0: it stands
  std::string resolver;  // why the host has no address
  bool stands() const { return error == 0 && resolver.empty(); }
};

// HOST:PORT, as a client has cleaned it. Each address of the host gets `timeout`.
Reach ReachOf(const std::string& endpoint, Duration timeout);

// Whoever sits at a terminal is told at once that nobody listens; the client tries on.
void TellIfNobodyListens(const std::vector<std::string>& endpoints, Duration tries_for);

}  // namespace holdfast::cli
