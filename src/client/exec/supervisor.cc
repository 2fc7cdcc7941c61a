#include "client/exec/supervisor.h"

#include <array>
#include <cerrno>
#include <csignal>
#include <ctime>
#include <filesystem>
#include <iterator>
#include <optional>
#include <system_error>

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/single_threaded.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/exec/process_tree.h"
#include "client/exec/supervision.h"
#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/environment.h"
#include "common/base/lock_name.h"

namespace holdfast::exec {
namespace {

// The environment of the command, and what the lease adds to it.
std::vector<std::string> EnvironmentOf(const Command& command, const ToSupervisor& start) {
  std::vector<std::string> added = {
      "HOLDFAST_RESOURCE=" + command.resource,
      "HOLDFAST_FENCING_TOKEN=" + std::to_string(start.fencing_token),
      "HOLDFAST_FENCE=" + std::to_string(start.fence_token) + "@" + command.fence_name,
      std::string("HOLDFAST_MODE=") + (command.is_shared ? "SHARED" : "EXCLUSIVE"),
      std::string("HOLDFAST_LEASE_ID=") + start.lease_id};
  if (start.run_key[0] != 0) {
    added.push_back(std::string("HOLDFAST_RUN_KEY=") + start.run_key);
  }
  if (start.slot.has_value()) {
    added.push_back("HOLDFAST_SLOT=" + std::to_string(*start.slot));
    added.push_back("HOLDFAST_SLOT_FENCE=" +
                    FenceOfSlot(start.fencing_token, command.resource, *start.slot));
  }
  std::vector<std::string> all = added;
  for (const std::string& text : InheritedEnvironment()) {
    const std::string name = text.substr(0, text.find('=') + 1);
    // The slot of an outer lock would look like one of this lock.
    bool replaced = name == "HOLDFAST_SLOT=" || name == "HOLDFAST_SLOT_FENCE=";
    for (const std::string& ours : added) {
      replaced = replaced || (!name.empty() && ours.starts_with(name));
    }
    if (!replaced) {
      all.push_back(text);
    }
  }
  return all;
}

class Supervisor {
 public:
  // `group`: that the command joins; 0: one of its own.
  Supervisor(Command command, FileDescriptor link, const sigset_t& mask, pid_t group)
      : command_(std::move(command)), link_(std::move(link)), mask_(mask), group_(group) {}

  // All signals are blocked.
  void Run();

 private:
  bool WaitForStart(ToSupervisor& start);
  void Start(ToSupervisor& start);
  [[noreturn]] void Exec(ToSupervisor& start, int errors);
  void Listen();
  void OnMessage(const ToSupervisor& message, BootTime now);
  void Reap(BootTime now);
  // False: it is over.
  bool Perform(const std::vector<Step>& steps);
  void SignalGroup(int signal);
  void SignalOwnGroup(int signal);
  void SignalAll(int signal);
  void SetTimer(BootTime at);

  Command command_;
  FileDescriptor link_;
  const sigset_t mask_;  // of the command
  pid_t group_;
  const pid_t self_ = getpid();
  SystemClock clock_;
  FileDescriptor children_;  // a signalfd
  FileDescriptor timer_;
  FileDescriptor exec_error_;  // a pipe from the command before its execve, closed by that
  std::optional<Supervision> supervision_;
  pid_t child_ = -1;
  bool child_reaped_ = false;
  bool wrapper_gone_ = false;
  ToWrapper end_;
};

void Supervisor::Run() {
  setpgid(0, 0);  // what is sent to the wrapper's group, or typed at its terminal, is not for us
  HF_CHECK(prctl(PR_SET_CHILD_SUBREAPER, 1) == 0, "becoming a subreaper");
  prctl(PR_SET_NAME, "holdfast-superv");
  signal(SIGCHLD, SIG_DFL);  // ignored, it would take away the ends of children
  sigset_t set{};
  sigemptyset(&set);
  sigaddset(&set, SIGCHLD);
  children_ = FileDescriptor(signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
  // Goes on while the machine is suspended, and is due at once after that.
  timer_ = FileDescriptor(timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK));
  HF_CHECK(children_.get() >= 0 && timer_.get() >= 0, "the supervisor's descriptors");

  ToSupervisor start;
  if (!WaitForStart(start)) {
    return;
  }
  if (clock_.Now() >= start.deadline) {
    end_.reason = StopReason::kDeadline;
  } else {
    Start(start);
    Listen();
    // Nobody is left who could hold the other end: this does not block.
    int error = 0;
    if (read(exec_error_.get(), &error, sizeof error) == sizeof error) {
      end_.exec_error = error;
    }
    end_.started = end_.exec_error == 0;
  }
  end_.kind = ToWrapper::Kind::kEnded;
  Send(link_.get(), end_);
  if (end_.reason == StopReason::kWrapperGone && command_.when_orphaned) {
    command_.when_orphaned(start.lease_id);
  }
}

bool Supervisor::WaitForStart(ToSupervisor& start) {
  for (;;) {
    pollfd wait{link_.get(), POLLIN, 0};
    poll(&wait, 1, -1);
    switch (Receive(link_.get(), start)) {
      case Received::kGone:
        return false;
      case Received::kMessage:
        if (start.kind == ToSupervisor::Kind::kStart) {
          return true;
        }
        break;
      case Received::kNothing:
        break;
    }
  }
}

void Supervisor::Start(ToSupervisor& start) {
  std::array<int, 2> pipes{};
  HF_CHECK(pipe2(pipes.data(), O_CLOEXEC) == 0, "a pipe");
  exec_error_ = FileDescriptor(pipes[0]);
  const FileDescriptor writer(pipes[1]);
  supervision_.emplace(start.times, start.deadline, command_.spares_leftovers);
  child_ = fork();
  if (child_ == 0) {
    Exec(start, writer.get());
  }
  if (child_ < 0) {
    end_.exec_error = errno;
    child_reaped_ = true;
    return;
  }
  setpgid(child_, group_);  // both sides, so that neither has to wait for the other
}

void Supervisor::Exec(ToSupervisor& start, int errors) {
  setpgid(0, group_);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != self_) {
    _exit(128 + SIGKILL);  // it died before that
  }
  std::vector<std::string> environment = EnvironmentOf(command_, start);
  const std::vector<char*> words = ToExecArray(command_.words);
  const std::vector<char*> variables = ToExecArray(environment);
  pthread_sigmask(SIG_SETMASK, &mask_, nullptr);
  execvpe(words[0], words.data(), variables.data());
  const int error = errno;
  _exit(write(errors, &error, sizeof error) == sizeof error ? ExitCodeOfExecError(error) : 126);
}

void Supervisor::Listen() {
  for (;;) {
    const BootTime now = clock_.Now();
    supervision_->Advance(now);
    Reap(now);
    if (!Perform(supervision_->TakeSteps())) {
      end_.reason = supervision_->reason();
      end_.stopped_work = supervision_->has_stopped_work();
      return;
    }
    SetTimer(supervision_->NextWake());
    std::array<pollfd, 3> waits = {pollfd{wrapper_gone_ ? -1 : link_.get(), POLLIN, 0},
                                   pollfd{children_.get(), POLLIN, 0},
                                   pollfd{timer_.get(), POLLIN, 0}};
    poll(waits.data(), waits.size(), -1);
    signalfd_siginfo info{};
    while (read(children_.get(), &info, sizeof info) == sizeof info) {
      // Only a wake-up: several ends may have been one signal.
    }
    if (waits[0].revents == 0) {
      continue;
    }
    ToSupervisor message;
    Received received = Receive(link_.get(), message);
    for (; received == Received::kMessage; received = Receive(link_.get(), message)) {
      OnMessage(message, clock_.Now());
    }
    if (received == Received::kGone) {
      wrapper_gone_ = true;
      supervision_->OnWrapperGone(clock_.Now());
    }
  }
}

void Supervisor::OnMessage(const ToSupervisor& message, BootTime now) {
  switch (message.kind) {
    case ToSupervisor::Kind::kStart:
      break;
    case ToSupervisor::Kind::kLease:
      supervision_->OnLease(message.deadline);
      break;
    case ToSupervisor::Kind::kRevoked:
      supervision_->OnLease(message.deadline);
      supervision_->OnRevoked(now);
      break;
    case ToSupervisor::Kind::kLost:
      supervision_->OnLost(now);
      break;
    case ToSupervisor::Kind::kSignal:
      supervision_->OnSignal(message.signal);
      break;
    case ToSupervisor::Kind::kTyped:
      SignalOwnGroup(message.signal);
      break;
  }
}

void Supervisor::Reap(BootTime now) {
  for (;;) {
    int status = 0;
    const pid_t process = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED);
    if (process < 0 && errno == ECHILD) {
      // Whatever descended from the command would be a child of ours by now.
      supervision_->OnNobodyLeft();
    }
    if (process <= 0) {
      return;
    }
    if (process != child_) {
      continue;
    }
    if (WIFSTOPPED(status) || WIFCONTINUED(status)) {
      ToWrapper report;
      report.kind = WIFSTOPPED(status) ? ToWrapper::Kind::kStopped : ToWrapper::Kind::kContinued;
      report.signal = WIFSTOPPED(status) ? WSTOPSIG(status) : 0;
      Send(link_.get(), report);
    } else {
      child_reaped_ = true;
      end_.wait_status = status;
      supervision_->OnCommandEnded(now);
    }
  }
}

bool Supervisor::Perform(const std::vector<Step>& steps) {
  for (const Step& step : steps) {
    ToWrapper report;
    switch (step.kind) {
      case Step::Kind::kSignalGroup:
        if (!child_reaped_) {
          SignalGroup(step.signal);
        }
        break;
      case Step::Kind::kSignalAll:
        SignalAll(step.signal);
        break;
      case Step::Kind::kLeftovers:
        report.kind = ToWrapper::Kind::kLeftovers;
        report.stragglers = CountDescendants(getpid());
        report.wait_status = end_.wait_status;
        DescribeDescendants(getpid(), ToWrapper::kNamesSize - 1)
            .copy(report.names, ToWrapper::kNamesSize - 1);
        Send(link_.get(), report);
        break;
      case Step::Kind::kStragglers:
        report.kind = ToWrapper::Kind::kStragglers;
        report.stragglers = CountDescendants(getpid());
        Send(link_.get(), report);
        break;
      case Step::Kind::kFinish:
        return false;
    }
  }
  return true;
}

void Supervisor::SignalGroup(int signal) {
  if (group_ == 0) {
    kill(-child_, signal);
  } else {
    SignalDescendantsIn(group_, getpid(), signal);
    SignalOwnGroup(signal);
  }
}

// Some commands, such as timeout(1), leave the group of their terminal for one of their own.
void Supervisor::SignalOwnGroup(int signal) {
  const pid_t own = child_ > 0 && !child_reaped_ ? getpgid(child_) : 0;
  if (group_ != 0 && own > 0 && own != group_) {
    kill(-own, signal);
  }
}

void Supervisor::SignalAll(int signal) {
  if (child_reaped_ || group_ != 0) {
    SignalDescendants(getpid(), signal);
    return;
  }
  kill(-child_, signal);  // at once, so that none is born meanwhile
  SignalDescendants(getpid(), signal, child_);
}

void Supervisor::SetTimer(BootTime at) {
  const Duration since_boot = at.time_since_epoch();
  itimerspec spec{};
  if (at != BootTime::max()) {
    spec.it_value.tv_sec = since_boot.count() / 1'000'000'000;
    spec.it_value.tv_nsec = since_boot.count() % 1'000'000'000;
    if (since_boot <= Duration::zero()) {
      spec.it_value = {.tv_sec = 0, .tv_nsec = 1};
    }
  }
  timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &spec, nullptr);
}

Status CheckOneThread() {
  if (__libc_single_threaded != 0) {  // Under QEMU, /proc would also list the emulator's threads.
    return {};
  }
  std::error_code error;
  const std::filesystem::directory_iterator threads("/proc/self/task", error);
  if (!error && std::distance(begin(threads), end(threads)) != 1) {
    return Error{
        ErrorCode::kInternal, "the supervisor must be forked before any thread exists", {}, {}};
  }
  return {};
}

}  // namespace

bool HasTerminal() {
  return FileDescriptor(open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC)).get() >= 0;
}

Result<SupervisorHandle> ForkSupervisor(const Command& command) {
  if (const Status alone = CheckOneThread(); !alone.ok()) {
    return alone.error();
  }
  auto ends = MakeLink();
  if (!ends.ok()) {
    return ends.error();
  }
  sigset_t all{};
  sigset_t before{};
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t group = HasTerminal() ? getpgrp() : 0;
  const pid_t process = fork();
  if (process == 0) {
    ends->wrapper.Close();
    Supervisor(command, std::move(ends->supervisor), before, group).Run();
    _exit(0);
  }
  const int error = errno;
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (process < 0) {
    return Error{ErrorCode::kIo, "fork: " + std::generic_category().message(error), {}, {}};
  }
  setpgid(process, process);
  return SupervisorHandle{.process = process, .link = std::move(ends->wrapper)};
}

}  // namespace holdfast::exec
