// Runs the `credential_process` command of an AWS profile.
#pragma once

#include <cstddef>
#include <stop_token>
#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::aws {

// Runs `command` through the shell and returns its standard output. The process is killed if it
// prints more than `bytes_max`, runs longer than `time_max`, or `stop` is requested. The error is
// kUnavailable if another run may succeed: the command could not be started, did not exit by
// itself, or exited with EX_UNAVAILABLE or EX_TEMPFAIL.
Result<std::string> RunCommand(const std::string& command, std::size_t bytes_max, Duration time_max,
                               const std::stop_token& stop);

}  // namespace holdfast::aws
