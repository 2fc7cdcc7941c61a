// What the demonstrations of quota and of regions do around their scenes: the files, Ctrl-C, the
// summary and the exit code.
#pragma once

#include <functional>
#include <stop_token>
#include <string>

#include "common/cmdline/command_line.h"
#include "tools/demo/demo_report.h"

namespace holdfast::cli {

struct DemoFiles {
  std::string json;  // empty: none
  std::string plot;
};

struct DemoParts {
  std::function<Status(DemoReport&, const std::stop_token&)> show;
  // Afterwards.
  std::function<Object()> measured;
  std::function<std::string(const DemoReport&)> picture;
};

// Before any other thread is started.
int RunDemoWithFiles(const Invocation& invocation, const DemoFiles& files, const DemoParts& parts);

}  // namespace holdfast::cli
