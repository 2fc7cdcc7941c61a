// What all four demos do around their scenes: they handle Ctrl-C, print the report, write the JSON
// and SVG files, and choose the exit code. fixture.h has their child processes and their directory.
#pragma once

#include <functional>
#include <stop_token>
#include <string>

#include "common/cmdline/command_line.h"
#include "tools/demo/demo_report.h"

namespace holdfast::demo {

// The files that the user has asked for. An empty path means that the file is not written.
struct OutputFiles {
  std::string json = {};
  std::string plot = {};
  // A long demo sets this, so that an unwritable file is a usage error before the demo starts.
  bool check_first = false;
};

// The parts in which the demos differ. Only `run` is required, and the others are called after it
// has succeeded.
struct DemoScript {
  // Runs the scenes and records their assertions in the report. It returns an error only if the
  // demo cannot go on, for example if a process does not start. It must return soon after a stop is
  // requested, and all of its child processes must have ended when it returns.
  std::function<Status(DemoReport&, const std::stop_token&)> run;
  // Returns the fields that the JSON report has in addition to the timeline.
  std::function<cli::Object()> measurements = {};
  // Prints more text for `-o text`, before the summary.
  std::function<void()> print_details = {};
  // Returns the SVG. `passed` says whether all assertions hold.
  std::function<std::string(bool passed)> plot = {};
};

// Runs a demo and returns the exit code of the program. Call it before any other thread is started,
// because it changes the signal mask and the environment.
int RunDemo(const cli::Invocation& invocation, const OutputFiles& files, const DemoScript& script);

// Keeps the user's settings for a real service from reaching a demo's child processes. Call it
// before any other thread is started.
void ClearServiceEnvironment();

// Evaluates `condition` every `interval` until it holds, the timeout has passed or a stop is
// requested. Returns the last result.
bool PollUntil(const std::function<bool()>& condition, Duration timeout, Duration interval,
               const std::stop_token& stop = {});

inline double ToSeconds(Duration time) {
  return std::chrono::duration<double>(time).count();
}

}  // namespace holdfast::demo
