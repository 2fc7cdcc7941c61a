// The checks of a start that need no service and change nothing, for `holdfast server
// --check-config`.
#pragma once

#include <string>
#include <vector>

#include "holdfast/result.h"
#include "service/server/config.h"

namespace holdfast::server {

// Fails with the first problem that would stop a start with this configuration. Otherwise it
// returns notes on settings that work but deserve a look.
Result<std::vector<std::string>> CheckStart(const Config& config);

}  // namespace holdfast::server
