#include "tools/demo/orders/orders_fixture.h"

#include <atomic>
#include <csignal>

#include "common/base/errors.h"
#include "common/cmdline/output.h"
#include "common/process/free_port.h"
#include "common/process/program_path.h"
#include "tools/load/load_loop.h"

namespace holdfast::orders {

Status Process::Start(const Words& more, const std::function<void()>& meanwhile) {
  Kill();
  const auto listens = [&] {
    meanwhile();
    return bench::ConnectTo(port_).ok();
  };
  auto started =
      bench::LocalServer::Start({.name = "the server on " + address(),
                                 .command = command_ + Words{"--listen", address()} + more,
                                 .log_file = log_,
                                 .ready = listens,
                                 .stop_signal = SIGKILL});
  if (!started.ok()) {
    return started.error();
  }
  running_.emplace(std::move(*started));
  return {};
}

Words Stage::Command(const std::string& program) const {
  return {"env", "AWS_SHARED_CREDENTIALS_FILE=" + PathOf("aws"), "AWS_CONFIG_FILE=/dev/null",
          "AWS_EC2_METADATA_DISABLED=true",
          program.empty() ? cli::ProgramPath() : cli::PathBeside(program)};
}

Result<Process*> Stage::Start(const std::string& program, const Words& words) {
  if (!bench::ProgramExists(Command(program).back())) {
    return NotFoundError("this needs " + program + " in the folder of holdfast-orders");
  }
  const Result<int> port = bench::FreePort();
  if (!port.ok()) {
    return port.error();
  }
  Process& process = processes_.emplace_back(Command(program) + words, *port,
                                             PathOf(std::to_string(*port) + ".log"));
  if (const Status started = process.Start(); !started.ok()) {
    return started.error();
  }
  return &process;
}

Result<Words> Stage::StartDynamoDb(const Words& faults) {
  Words words = {"--data-dir", PathOf("dynamodb"), "--access-key", "stage:made-up"};
  for (const std::string& fault : faults) {
    words = words + Words{"--fault", fault};
  }
  const Status written = cli::WriteFile(
      PathOf("aws"), "[stage]\naws_access_key_id = stage\naws_secret_access_key = made-up\n");
  const Result<Process*> store = written.ok() ? Start("holdfast-dynamodb", words) : written.error();
  if (!store.ok()) {
    return store.error();
  }
  Words options = {"--store",  "dynamodb", "--endpoint", (*store)->url(),
                   "--region", "local",    "--profile",  "stage"};
  const Status made = bench::RunToEnd({.name = "setup",
                                       .command = Command("") + Words{"setup"} + options,
                                       .log_file = PathOf("setup.log"),
                                       .ready = {}});
  if (!made.ok()) {
    return made.error();
  }
  return options;
}

Status Uninterrupted() {
  static std::atomic<bool> interrupted = false;
  [[maybe_unused]] static const bool listening = [] {
    for (const int number : {SIGINT, SIGTERM}) {
      std::signal(number, [](int /*number*/) { interrupted = true; });
    }
    return true;
  }();
  return interrupted ? UnavailableError("interrupted") : Status();
}

}  // namespace holdfast::orders
