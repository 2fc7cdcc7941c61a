// What several commands print about the region of the service that they ask.
#pragma once

#include <chrono>
#include <vector>

#include "common/cmdline/command_line.h"
#include "common/cmdline/output.h"
#include "holdfast/client.h"

namespace holdfast::cli {

// One row for each alarm: its message, code, subject and start time.
std::vector<Object> AlarmRows(const client::DetailedRegionsStatus& regions);

// Asks for the region with a short timeout, because only a leader can answer, and commands that
// diagnose a node must work without one. kUnsupported: the service is not a region.
// The call also ends when the timeout of `connection`, counted from `started`, is over.
Result<client::DetailedRegionsStatus> ProbeRegion(client::Client& client,
                                                  const Connection& connection,
                                                  std::chrono::steady_clock::time_point started);

// The answer of `namespace list` and `namespace export`. In a region, its field `omitted` names the
// namespaces of domains that are served elsewhere, and the aliases.
Result<Object> ListNamespacesAnswer(client::Client& client, const Connection& connection);

}  // namespace holdfast::cli
