// The scenes of `holdfast region demo`, and what is asserted in them.
#pragma once

#include "common/cmdline/command_line.h"
#include "tools/demo/demo_runner.h"

namespace holdfast::cli {

// Returns the exit code of the program.
int RunRegionDemo(const Invocation& invocation, const DemoFiles& files);

}  // namespace holdfast::cli
