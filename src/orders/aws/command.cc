// Starts a command and collects its output, with limits on size and time.
#include "orders/aws/command.h"

#include <array>
#include <csignal>

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/base/environment.h"
#include "common/base/errors.h"
#include "common/base/file_descriptor.h"
#include "common/net/descriptors.h"

namespace holdfast::aws {
namespace {

// Starts the command with `output` as its standard output. Returns its process id, or 0 on failure.
pid_t Spawn(const std::string& command, int output) {
  // The command must not inherit the raised limit on descriptors, and posix_spawn cannot set one.
  const std::string limit = "ulimit -S -n " + std::to_string(net::InitialDescriptorLimit());
  std::array<std::string, 3> words = {"sh", "-c", limit + "; exec " + command};
  const std::array<char*, 4> arguments = {words[0].data(), words[1].data(), words[2].data(),
                                          nullptr};
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  // The command must not inherit the connections of callers.
  posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
  pid_t child = 0;
  std::vector<std::string> environment = InheritedEnvironment();
  const bool started = posix_spawn(&child, "/bin/sh", &actions, nullptr, arguments.data(),
                                   ToExecArray(environment).data()) == 0;
  posix_spawn_file_actions_destroy(&actions);
  return started ? child : 0;
}

}  // namespace

Result<std::string> RunCommand(const std::string& command, std::size_t bytes_max, Duration time_max,
                               const std::stop_token& stop) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) {
    return UnavailableError("cannot create a pipe for the command");
  }
  const FileDescriptor read_end(ends[0]);
  const FileDescriptor write_end(ends[1]);
  const pid_t child = Spawn(command, write_end.get());
  if (child == 0) {
    return UnavailableError("cannot start the command");
  }
  const auto deadline = std::chrono::steady_clock::now() + time_max;
  std::string text;
  int status = -1;
  bool ended = false;
  while (text.size() <= bytes_max && !stop.stop_requested() &&
         std::chrono::steady_clock::now() < deadline) {
    ended = ended || waitpid(child, &status, WNOHANG) != 0;
    std::array<char, 4096> piece{};
    pollfd readable{read_end.get(), POLLIN, 0};
    if (const ssize_t got =
            poll(&readable, 1, 10) > 0 ? read(read_end.get(), piece.data(), piece.size()) : 0;
        got > 0) {
      text.append(piece.data(), static_cast<std::size_t>(got));
    } else if (ended) {
      break;
    }
  }
  if (!ended) {
    kill(child, SIGKILL);
    waitpid(child, nullptr, 0);
  }
  if (text.size() > bytes_max) {
    return UnauthenticatedError("the command prints more than " + std::to_string(bytes_max) +
                                " bytes");
  }
  if (!ended) {
    return UnavailableError("the command did not exit in time");
  }
  if (status != 0) {
    const bool is_transient = !WIFEXITED(status) || WEXITSTATUS(status) == EX_UNAVAILABLE ||
                              WEXITSTATUS(status) == EX_TEMPFAIL;
    return MakeError(is_transient ? ErrorCode::kUnavailable : ErrorCode::kUnauthenticated,
                     "the command failed");
  }
  return text;
}

}  // namespace holdfast::aws
