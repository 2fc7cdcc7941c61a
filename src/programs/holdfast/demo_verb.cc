#include <algorithm>
#include <functional>
#include <memory>
#include <string>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "programs/holdfast/verbs.h"
#include "service/console/files.h"
#include "tools/demo/console/console_demo.h"
#include "tools/demo/demo_runner.h"
#include "tools/demo/holdfast_server.h"
#include "tools/demo/locks/demo.h"

namespace holdfast::cli {
namespace {

// HOLDFAST_ENDPOINTS is not enough: whoever has it set to a real service wants to see the
// demonstration, not to run it there.
bool NamesEndpoints(const Invocation& invocation) {
  return std::any_of(invocation.words.begin(), invocation.words.end(), [](const std::string& word) {
    return word == "--endpoints" || word.starts_with("--endpoints=");
  });
}

Status RunScenes(const Invocation& invocation, demo::DemoReport& report,
                 const std::stop_token& stop) {
  if (NamesEndpoints(invocation)) {
    return demo::Demo(invocation.connection, nullptr, report).Run(stop);
  }
  const auto fixture = demo::Fixture::Create();
  const auto server = fixture.ok() ? demo::StartHoldfastServer(**fixture) : fixture.error();
  if (!server.ok()) {
    return server.error();
  }
  Connection connection;
  connection.endpoints = {(*server)->address()};
  return demo::Demo(connection, *server, report).Run(stop);
}

int RunConsole(const Invocation& invocation, const demo::OutputFiles& files) {
  if (NamesEndpoints(invocation) || !files.json.empty()) {
    return Fail(invocation, InvalidArgument("console", "without --endpoints and --json",
                                            "--console starts its own server and has no timeline"));
  }
  if (!console::IsBuiltIn()) {
    return Fail(invocation, UnsupportedError("this build has no web console: install Node.js and "
                                             "npm, and configure it with -DHOLDFAST_CONSOLE=ON"));
  }
  return demo::RunConsoleDemo(invocation);
}

}  // namespace

void AddDemoVerb(CommandLine& line) {
  auto options = std::make_shared<demo::OutputFiles>();
  auto console = std::make_shared<bool>(false);
  line.OnService("demo", "Tools",
                 "Demonstrate the lock guarantees in about ten seconds. A paused holder is fenced "
                 "off, a request is retried after a lost response, and a killed server loses "
                 "nothing. The demo starts its own server on loopback and removes it afterwards. "
                 "With --endpoints, it uses that service instead, creates a temporary namespace, "
                 "and kills nothing. It ignores HOLDFAST_ENDPOINTS.")
      .Path("--json", options->json, "Write the timeline to this file as JSON")
      .Flag("--console", *console,
            "Instead, keep locks, an election and rate limits busy on a server of its own until "
            "Ctrl-C, and print the address of its web console")
      .Example("holdfast demo")
      .Example("holdfast demo --console")
      .Exits({kFailed})
      .Run([options, console](const Invocation& invocation) {
        if (*console) {
          return RunConsole(invocation, *options);
        }
        return demo::RunDemo(invocation, *options, {.run = std::bind_front(RunScenes, invocation)});
      });
}

}  // namespace holdfast::cli
