// The feature level of the service: what came with a later release begins when an administrator
// says so, since an older program cannot go on from there.
#pragma once

#include <cstdint>

#include "common/cmdline/command_line.h"
#include "holdfast/client.h"

namespace holdfast::cli {

// Whether the service refused because its feature level is too low.
bool NeedsLevel(const Error& error);

// After such a refusal: raises the level if no other node could be older than the one that answers.
// Otherwise the error says what to type, and when.
Status RaiseLevel(const Invocation& invocation, client::Client& client, std::uint32_t level,
                  const Error& refusal);

}  // namespace holdfast::cli
