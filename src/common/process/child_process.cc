#include "common/process/child_process.h"

#include <algorithm>
#include <array>
#include <csignal>
#include <utility>

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/process/heartbeat.h"

namespace holdfast::process {
namespace {

constexpr Duration kPollInterval = Millis(100);
constexpr Duration kBackoffMax = Seconds(5);
constexpr Duration kStableRun = Seconds(10);
// Polls are counted instead of time, so that a pause of the whole machine kills nothing.
constexpr int kSilentPollsMax = 600;
constexpr int kCannotExecute = 127;

std::vector<char*> PointersTo(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (std::string& text : texts) {
    pointers.push_back(text.data());
  }
  pointers.push_back(nullptr);
  return pointers;
}

// Runs between fork and exec, where only async-signal-safe calls are allowed.
[[noreturn]] void Execute(const ChildProcess::Options& options, pid_t parent, int heartbeats,
                          char* const* arguments, char* const* environment) {
  // With its own process group it does not get Ctrl-C, and is stopped in the right order instead.
  setpgid(0, 0);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  sigset_t none;
  sigemptyset(&none);
  pthread_sigmask(SIG_SETMASK, &none, nullptr);
  static_cast<void>(signal(SIGTTOU, SIG_IGN));
  if (!options.log_file.empty()) {
    const int log = open(options.log_file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
  }
  if (heartbeats >= 0) {
    dup2(heartbeats, kHeartbeatDescriptor);
    fcntl(kHeartbeatDescriptor, F_SETFD, 0);
  }
  close_range(kHeartbeatDescriptor + (heartbeats >= 0 ? 1U : 0U), ~0U, 0);
  if (getppid() == parent && (options.directory.empty() || chdir(options.directory.c_str()) == 0)) {
    execve(arguments[0], arguments, environment);
  }
  _exit(kCannotExecute);
}

std::string DescribeExit(int status) {
  if (WIFSIGNALED(status)) {
    return fmt::format("was killed by signal {}", WTERMSIG(status));
  }
  return WEXITSTATUS(status) == kCannotExecute
             ? "cannot be executed"
             : fmt::format("exited with code {}", WEXITSTATUS(status));
}

}  // namespace

ChildProcess::ChildProcess(Options options)
    : options_(std::move(options)), thread_([this](const std::stop_token& stop) { Run(stop); }) {}

ChildProcess::~ChildProcess() {
  Stop();
}

void ChildProcess::KeepRunning(Command command, Command first) {
  HF_CHECK(!command.empty(), "a command has a program");
  const std::lock_guard lock(mutex_);
  command_ = std::move(command);
  if (!first.empty()) {
    first_command_ = std::move(first);
  }
  changed_.notify_all();
}

void ChildProcess::Stop() {
  std::unique_lock lock(mutex_);
  command_.clear();
  first_command_.clear();
  const auto has_ended = [this] { return pid_ == 0; };
  if (!has_ended()) {
    log::Info("stopping {} pid={}", options_.name, pid_);
    kill(pid_, SIGTERM);
    if (!changed_.wait_for(lock, options_.stop_timeout, has_ended)) {
      log::Warning("killing {}, which has not stopped in time pid={}", options_.name, pid_);
      kill(pid_, SIGKILL);
      changed_.wait(lock, has_ended);
    }
  }
  state_ = {};
  next_start_ = {};
  backoff_ = {};
}

void ChildProcess::Signal(int signal) {
  const std::lock_guard lock(mutex_);
  if (pid_ != 0) {
    kill(pid_, signal);
  }
}

bool ChildProcess::is_wanted() const {
  const std::lock_guard lock(mutex_);
  return !command_.empty();
}

ChildProcess::State ChildProcess::state() const {
  const std::lock_guard lock(mutex_);
  return state_;
}

void ChildProcess::Run(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  const auto is_due = [this] {
    return pid_ == 0 && !command_.empty() && BootNow() >= next_start_ &&
           (options_.restarts || state_.exits == 0);
  };
  while (!stop.stop_requested()) {
    if (pid_ != 0) {
      ReadHeartbeats();
      Reap();
    }
    if (is_due()) {
      Spawn();
    }
    changed_.wait_for(lock, stop, kPollInterval, is_due);
  }
}

void ChildProcess::Spawn() {
  Command command = first_command_.empty() ? command_ : std::exchange(first_command_, {});
  std::vector<std::string> environment = options_.environment;
  const std::vector<char*> argument_pointers = PointersTo(command);
  const std::vector<char*> environment_pointers = PointersTo(environment);
  std::array<int, 2> pair = {-1, -1};
  const bool has_socket = !options_.sends_heartbeats ||
                          socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair.data()) == 0;
  heartbeats_ = FileDescriptor(pair[0]);
  const FileDescriptor other_end(pair[1]);
  const pid_t parent = getpid();
  const pid_t pid = has_socket ? fork() : -1;
  if (pid == 0) {
    Execute(options_, parent, other_end.get(), argument_pointers.data(),
            environment_pointers.data());
  }
  started_at_ = BootNow();
  if (pid < 0) {
    ++state_.exits;
    state_.last_exit = "cannot be started, because processes or descriptors have run out";
    next_start_ = started_at_ + kBackoffMax;
    return;
  }
  pid_ = pid;
  silent_polls_ = -1;
  state_.is_running = true;
  log::Info("started {} pid={}", options_.name, pid_);
}

void ChildProcess::ReadHeartbeats() {
  std::array<char, 256> beats{};
  const ssize_t size =
      heartbeats_.ok() ? recv(heartbeats_.get(), beats.data(), beats.size(), MSG_DONTWAIT) : 0;
  if (size > 0) {
    const char beat = beats.at(static_cast<std::size_t>(size - 1));
    state_.awaits_tier = beat == kHeartbeatAwaitsTier;
    state_.is_ready = beat == kHeartbeatReady || state_.awaits_tier;
    state_.has_failed = beat == kHeartbeatFailed;
    silent_polls_ = 0;
  } else if (silent_polls_ >= 0) {
    ++silent_polls_;
    state_.is_ready = state_.is_ready && silent_polls_ * kPollInterval < Seconds(2);
  }
  if (silent_polls_ == kSilentPollsMax) {
    log::Error("killing {}, which hangs pid={}", options_.name, pid_);
    kill(pid_, SIGKILL);
  }
}

void ChildProcess::Reap() {
  const bool is_stable = BootNow() - started_at_ >= kStableRun;
  int status = 0;
  if (waitpid(pid_, &status, WNOHANG) == 0) {
    if (is_stable) {
      state_.last_exit.clear();
    }
    return;
  }
  kill(-pid_, SIGKILL);  // A shell that is stopped leaves its commands running.
  if (!command_.empty()) {
    ++state_.exits;
    state_.last_exit = DescribeExit(status);
    state_.has_succeeded = status == 0;
    backoff_ = is_stable ? Duration() : std::clamp(2 * backoff_, kPollInterval, kBackoffMax);
    next_start_ = BootNow() + backoff_;
    if (options_.restarts) {
      log::Warning("{} {}, and is started again pid={}", options_.name, state_.last_exit, pid_);
    }
  }
  pid_ = 0;
  state_.is_running = false;
  state_.is_ready = false;
  changed_.notify_all();
}

std::vector<std::string> CurrentEnvironment() {
  std::vector<std::string> variables;
  for (char* const* each = environ; *each != nullptr; ++each) {
    variables.emplace_back(*each);
  }
  return variables;
}

}  // namespace holdfast::process
