// The child processes of a demo and the scratch directory that holds their data and logs.
// Destroying the fixture kills the processes and then removes the directory. Use it from one
// thread, which must outlive it: a child process dies with the thread that started it.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/process/local_server.h"

namespace holdfast::demo {

// Returns "127.0.0.1:PORT".
std::string LoopbackAddress(int port);

// Creates a scratch directory below $TMPDIR, or below /tmp if that is not a directory.
Result<bench::ScratchDirectory> CreateTemporaryDirectory();

// A child process that can be killed and started again with the same command.
class Process {
 public:
  struct Options {
    std::string name;  // It appears in error messages, and the log is the file NAME.log.
    std::vector<std::string> command;
    // If this is not 0, a start waits until the process listens on this loopback port.
    int port = 0;
    // If this is set, a start then also waits until it returns true.
    std::function<bool()> ready = {};
  };

  Process(Options options, std::string log_file)
      : options_(std::move(options)), log_file_(std::move(log_file)) {}

  // Kills the process if it runs, starts it with `more_arguments` appended, and blocks until it is
  // ready. It calls `while_waiting` repeatedly in the meantime. An error quotes the end of the log.
  Status Restart(const std::vector<std::string>& more_arguments = {},
                 const std::function<void()>& while_waiting = {});
  // Sends SIGKILL and waits until the process has ended. It does nothing if none runs.
  void Kill() { running_.reset(); }
  // Suspends the running process with SIGSTOP, or lets it continue.
  void SetFrozen(bool frozen) const;

  // The process must be running.
  pid_t pid() const;
  int port() const { return options_.port; }
  std::string address() const { return LoopbackAddress(options_.port); }
  std::string url() const { return "http://" + address(); }
  const std::string& log_file() const { return log_file_; }

 private:
  const Options options_;
  const std::string log_file_;
  std::optional<bench::LocalServer> running_;
};

class Fixture {
 public:
  // Uses a directory from CreateTemporaryDirectory.
  static Result<std::unique_ptr<Fixture>> Create();
  explicit Fixture(bench::ScratchDirectory directory) : directory_(std::move(directory)) {}

  // Returns the path of a file or subdirectory in the scratch directory.
  std::string PathOf(const std::string& name) const { return directory_.path() + "/" + name; }
  // Starts a process and blocks until it is ready. The fixture owns the result.
  Result<Process*> Start(Process::Options options);
  // Runs a short command, and returns an error unless it exits with 0. Its log is NAME.log.
  Status RunCommand(const std::string& name, std::vector<std::string> command) const;

 private:
  bench::ScratchDirectory directory_;
  std::list<Process> processes_;
};

}  // namespace holdfast::demo
