// `holdfast bench` is a separate program, holdfast-bench, so that a server needs neither the load
// generators nor their libraries.
#pragma once

#include <optional>

#include "common/cmdline/command_line.h"

namespace holdfast::cli {

// This environment variable tells holdfast-bench which program started it, so that it measures that
// one.
inline constexpr const char* kBenchCaller = "HOLDFAST_PROGRAM";

// Adds `bench` to the list of subcommands, in both programs.
inline void DescribeBench(CommandLine& line) {
  line.DescribeGroup("bench", "Tools", "Run benchmarks of lock throughput and latency.");
}

// Replaces this process by holdfast-bench if the arguments are a call of `bench`, its help, or its
// completion. Otherwise it returns nothing. If that program cannot be started, it returns the exit
// code.
std::optional<int> BecomeBench(int argc, const char* const* argv);

}  // namespace holdfast::cli
