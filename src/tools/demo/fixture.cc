#include "tools/demo/fixture.h"

#include <csignal>
#include <filesystem>
#include <system_error>

#include "common/base/check.h"
#include "common/process/free_port.h"

namespace holdfast::demo {

std::string LoopbackAddress(int port) {
  return "127.0.0.1:" + std::to_string(port);
}

Result<bench::ScratchDirectory> CreateTemporaryDirectory() {
  std::error_code error;
  const std::filesystem::path parent = std::filesystem::temp_directory_path(error);
  return bench::ScratchDirectory::Create(error ? "/tmp" : parent.string());
}

Status Process::Restart(const std::vector<std::string>& more_arguments,
                        const std::function<void()>& while_waiting) {
  Kill();
  std::vector<std::string> command = options_.command;
  command.insert(command.end(), more_arguments.begin(), more_arguments.end());
  const auto is_ready = [&] {
    if (while_waiting) {
      while_waiting();
    }
    return (options_.port == 0 || bench::Listens(options_.port)) &&
           (!options_.ready || options_.ready());
  };
  // Nothing needs the data of a demo afterwards, so no process has to shut down cleanly.
  auto started = bench::LocalServer::Start({.name = options_.name,
                                            .command = std::move(command),
                                            .log_file = log_file_,
                                            .ready = is_ready,
                                            .stop_signal = SIGKILL});
  if (!started.ok()) {
    return started.error();
  }
  running_.emplace(std::move(*started));
  return {};
}

void Process::SetFrozen(bool frozen) const {
  kill(pid(), frozen ? SIGSTOP : SIGCONT);
}

pid_t Process::pid() const {
  HF_CHECK(running_.has_value(), "only a running process has a pid");
  return running_->pid();
}

Result<std::unique_ptr<Fixture>> Fixture::Create() {
  auto directory = CreateTemporaryDirectory();
  if (!directory.ok()) {
    return directory.error();
  }
  return std::make_unique<Fixture>(std::move(*directory));
}

Result<Process*> Fixture::Start(Process::Options options) {
  std::string log_file = PathOf(options.name + ".log");
  Process& process = processes_.emplace_back(std::move(options), std::move(log_file));
  if (const Status started = process.Restart(); !started.ok()) {
    return started.error();
  }
  return &process;
}

Status Fixture::RunCommand(const std::string& name, std::vector<std::string> command) const {
  return bench::RunToEnd({.name = name,
                          .command = std::move(command),
                          .log_file = PathOf(name + ".log"),
                          .ready = {}});
}

}  // namespace holdfast::demo
