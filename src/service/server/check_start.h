// Every check of a start that needs no service and changes nothing: `holdfast server
// --check-config`.
#pragma once

#include <string>
#include <vector>

#include "holdfast/result.h"
#include "service/server/config.h"

namespace holdfast::server {

// The first thing that a start with this configuration would refuse. What works but is worth a
// look comes back in words.
Result<std::vector<std::string>> CheckStart(const Config& config);

}  // namespace holdfast::server
