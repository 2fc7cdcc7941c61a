// Runs the credential_process of a profile.
#pragma once

#include <cstddef>
#include <stop_token>
#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::aws {

// Of a program with its arguments, as a shell reads them. It is killed when it says more, takes
// longer, or is to stop.
Result<std::string> OutputOf(const std::string& command, std::size_t bytes_max, Duration time_max,
                             const std::stop_token& stop);

}  // namespace holdfast::aws
