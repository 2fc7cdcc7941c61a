// `holdfast bench` is a program of its own, holdfast-bench: whoever runs a server needs neither the
// load generators nor the libraries that they use.
#pragma once

#include <optional>

#include "common/cmdline/command_line.h"

namespace holdfast::cli {

// In the environment of holdfast-bench: the program whose `bench` it is, so that it measures that
// one.
inline constexpr const char* kBenchCaller = "HOLDFAST_PROGRAM";

// For the list of verbs of both programs.
inline void DescribeBench(CommandLine& line) {
  line.DescribeGroup("bench", "Service", "Measure.");
}

// Becomes holdfast-bench if the words are for it: a call of `bench`, its help, or the completion of
// one. Returns nothing if they are not, and the exit code if that program cannot be started.
std::optional<int> BecomeBench(int argc, const char* const* argv);

}  // namespace holdfast::cli
