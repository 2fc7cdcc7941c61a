// `holdfast region demo` runs two regions whose clients elect one leader for each traded asset. It
// breaks the link between the regions, freezes one region, brings it back with its old leaders, and
// asserts that no asset ever has two leaders.
#pragma once

#include "common/cmdline/command_line.h"
#include "tools/demo/demo_runner.h"

namespace holdfast::demo {

// Blocks for about a minute, and returns the exit code of the program.
int RunRegionDemo(const cli::Invocation& invocation, const OutputFiles& files);

}  // namespace holdfast::demo
