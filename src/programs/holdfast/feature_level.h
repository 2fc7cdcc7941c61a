// The feature level of the service. Features of a later release start only when an administrator
// raises it, because an older program cannot read the state after that.
#pragma once

#include <cstdint>

#include "common/cmdline/command_line.h"
#include "holdfast/client.h"

namespace holdfast::cli {

// Whether the service refused because its feature level is too low.
bool NeedsLevel(const Error& error);

// Call this after such a refusal. It raises the level if no other node could be older than the one
// that responds. Otherwise the error says which command to run, and when.
Status RaiseLevel(const Invocation& invocation, client::Client& client, std::uint32_t level,
                  const Error& refusal);

// Does the same after a lock was refused because of its long name, and reports on standard error
// that the level was raised.
Status RaiseLevelForLongName(const Invocation& invocation, client::Client& client,
                             const Error& refusal);

}  // namespace holdfast::cli
