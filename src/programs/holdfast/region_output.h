// Output about the region that several subcommands share: `status`, `doctor`, `region status` and
// the lists of namespaces.
#pragma once

#include <chrono>
#include <vector>

#include "common/cmdline/command_line.h"
#include "common/cmdline/output.h"
#include "holdfast/client.h"

namespace holdfast::cli {

// Returns one row for each alarm, with its message, code, subject and start time.
std::vector<Object> AlarmRows(const client::DetailedRegionsStatus& regions);

// Requests the region's status with a short timeout, because only a leader can respond, and
// commands that diagnose a node must work without one. The call also ends when the timeout of
// `connection`, counted from `started`, is over. Fails with kUnsupported if the service is not a
// region.
Result<client::DetailedRegionsStatus> ProbeRegion(client::Client& client,
                                                  const Connection& connection,
                                                  std::chrono::steady_clock::time_point started);

// Returns the output of `namespace list` and `namespace export`. In a region, its field `omitted`
// names the namespaces of domains that are served elsewhere, and the aliases.
Result<Object> ListNamespacesAnswer(client::Client& client, const Connection& connection);

}  // namespace holdfast::cli
