// `holdfast quota demo` runs a server and one agent in each of three regions. It moves the demand
// between the regions, cuts one of them off, kills the server and lowers the limit, and asserts
// that the shared limit holds throughout.
#pragma once

#include "common/cmdline/command_line.h"
#include "tools/demo/demo_runner.h"

namespace holdfast::demo {

// Blocks for up to about a minute, and returns the exit code of the program.
int RunQuotaDemo(const cli::Invocation& invocation, const OutputFiles& files);

}  // namespace holdfast::demo
