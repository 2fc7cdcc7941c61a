#include "client/exec/wrapper.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <future>
#include <system_error>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/exec/process_tree.h"
#include "common/base/check.h"
#include "common/base/clock.h"

namespace holdfast::exec {
namespace {

using client::LockState;
using client::LockUpdate;

constexpr std::array kPassedOn = {SIGTERM, SIGINT,   SIGHUP,  SIGQUIT, SIGUSR1,
                                  SIGUSR2, SIGWINCH, SIGCONT, SIGTSTP};

bool Ends(int signal) {
  return signal == SIGTERM || signal == SIGINT || signal == SIGHUP || signal == SIGQUIT;
}

// Signals that come together are one wish: timeout(1) sends two, to the process and to its group.
constexpr Duration kSameWish = Millis(500);
// A command that is suspended with its wrapper, by Ctrl-Z, goes on with it.
constexpr Duration kSuspendedAlone = Seconds(1);

struct TakenSignal {
  int number = 0;      // 0: none came
  bool typed = false;  // by the terminal, which sends it to the whole process group
};

TakenSignal NextSignal(const FileDescriptor& file) {
  signalfd_siginfo info{};
  if (read(file.get(), &info, sizeof info) != sizeof info) {
    return {};
  }
  return {static_cast<int>(info.ssi_signo), info.ssi_code == SI_KERNEL};
}

bool EndsAShell(const TakenSignal& signal) {
  return signal.typed && (signal.number == SIGINT || signal.number == SIGQUIT);
}

void SleepUntilReadable(std::vector<pollfd> waits, Duration at_most) {
  const auto millis = std::max<std::int64_t>(1, ToMillis(at_most));
  poll(waits.data(), waits.size(), static_cast<int>(millis));
}

// For when the supervisor is gone: what it looked after has become ours. Says once, after
// `patience`, how many cannot be killed, and waits for them.
void KillDescendants(Duration patience, const Notices& notices) {
  const auto reap = [] {
    pid_t process = 0;
    do {
      process = waitpid(-1, nullptr, WNOHANG);
    } while (process > 0);
    return process < 0 && errno == ECHILD;
  };
  SystemClock clock;
  BootTime complain_at = clock.Now() + patience;
  for (int pause_ms = 5; !reap(); pause_ms = std::min(2 * pause_ms, 100)) {
    const std::size_t left = SignalDescendants(getpid(), SIGKILL);
    if (left > 0 && clock.Now() >= complain_at) {
      notices.stragglers(left);
      complain_at = BootTime::max();
    }
    poll(nullptr, 0, pause_ms);
  }
}

}  // namespace

// One acquisition, from the wish to the release.
class Wrapper::Holding {
 public:
  Holding(Wrapper& wrapper, const BeginHold& begin, const StopTimes& times, const Notices& notices,
          client::JobRun* job)
      : wrapper_(wrapper),
        times_(times),
        notices_(notices),
        job_(job),
        changed_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
    HF_CHECK(changed_.get() >= 0, "an eventfd");
    lock_ = begin([this](const LockUpdate&) {
      const std::uint64_t one = 1;
      (void)!write(changed_.get(), &one, sizeof one);  // full is as good
    });
  }

  RunEnd Run(Duration release_timeout) {
    while (!over_) {
      Wait();
      for (TakenSignal signal = NextSignal(wrapper_.signal_file_); signal.number != 0;
           signal = NextSignal(wrapper_.signal_file_)) {
        OnSignal(signal);
      }
      OnLock(lock_->Current());
      Listen();
      TellOfSuspension();
    }
    if (job_ != nullptr && end_.kind == RunEnd::Kind::kCommandEnded && end_.exit_code == 0) {
      RecordJob();
    }
    if (sent_start_ || end_.kind == RunEnd::Kind::kSkipped) {
      Release(release_timeout);
    }
    return std::move(end_);
  }

 private:
  void RecordJob() {
    // A command that is told to end may exit with 0 in the middle of its work.
    if (was_told_to_end_) {
      return job_->SkipRecord("a signal had told it to end");
    }
    if (stopped_work_) {
      return job_->SkipRecord(
          "processes that it had started were stopped; let the command wait for them, or pass "
          "--leave-daemons if they are no part of the job");
    }
    job_->Record(end_.lock.grant->lease_id, [this] {
      return lock_->EnsureHeld() && !Ends(NextSignal(wrapper_.signal_file_).number);
    });
  }

  // Renewals move the deadline without a call, so that is looked at several times a renewal.
  Duration Pause() const {
    if (job_is_due_ && !sent_start_) {
      return Millis(1);
    }
    return sent_start_ ? std::clamp<Duration>(ttl_ / 20, Millis(20), Seconds(1)) : Seconds(1);
  }

  void Wait() {
    SleepUntilReadable({{wrapper_.signal_file_.get(), POLLIN, 0},
                        {changed_.get(), POLLIN, 0},
                        {wrapper_.supervisor_.link.get(), POLLIN, 0}},
                       Pause());
    std::uint64_t count = 0;
    (void)!read(changed_.get(), &count, sizeof count);
  }

  void Tell(ToSupervisor::Kind kind, BootTime deadline = {}, int signal = 0) {
    ToSupervisor message;
    message.kind = kind;
    message.deadline = deadline;
    message.signal = signal;
    Send(wrapper_.supervisor_.link.get(), message);
  }

  void OnSignal(const TakenSignal& signal) {
    typed_ = EndsAShell(signal) ? signal.number : typed_;
    if (sent_start_) {
      // What is typed reaches the command itself, if it has stayed in our group. Of a closed
      // terminal only the leader of the session hears, and that may be this process.
      const bool typed = signal.typed && wrapper_.at_terminal_ && signal.number != SIGHUP;
      Tell(typed ? ToSupervisor::Kind::kTyped : ToSupervisor::Kind::kSignal, {}, signal.number);
      if (Ends(signal.number)) {
        was_told_to_end_ = true;
        Tell(ToSupervisor::Kind::kSignal, {}, SIGCONT);  // a suspended one could not end
      }
      return;
    }
    if (!Ends(signal.number)) {
      return;  // nobody is there whom it could concern
    }
    if (end_.signal != 0) {
      // Asked again: do not wait for the service.
      over_ = over_ || clock_.Now() - interrupted_at_ >= kSameWish;
      return;
    }
    interrupted_at_ = clock_.Now();
    end_.kind = RunEnd::Kind::kInterrupted;
    end_.signal = signal.number;
    end_.typed_signal = typed_;
    lock_->Release();
  }

  void OnLock(const LockUpdate& update) {
    end_.lock = update;
    switch (update.state) {
      case LockState::kAcquiring:
      case LockState::kConfirming:
      case LockState::kReleasing:
        return;
      case LockState::kHeld:
      case LockState::kRevoking:
        if (end_.signal == 0) {
          OnHeld(update);
        }
        return;
      case LockState::kReleased:
      case LockState::kNotAcquired:
        over_ = over_ || !sent_start_;
        return;
      case LockState::kLost:
        over_ = over_ || !sent_start_;
        if (job_is_due_ && !sent_start_ && end_.signal == 0) {
          end_.kind = RunEnd::Kind::kOwnershipLost;
        }
        if (sent_start_ && !told_lost_) {
          told_lost_ = true;
          Tell(ToSupervisor::Kind::kLost);
        }
        return;
    }
  }

  void OnHeld(const LockUpdate& update) {
    if (job_ != nullptr && !job_is_due_) {
      // The check takes time, so the command starts after another look at signals and the lease.
      job_is_due_ = job_->Check();
      over_ = !job_is_due_;
      end_.kind = job_is_due_ ? end_.kind : RunEnd::Kind::kSkipped;
      return;
    }
    if (!sent_start_) {
      SendStart(update);
    }
    if (update.state == LockState::kRevoking) {
      if (!told_revoked_) {
        told_revoked_ = true;
        Tell(ToSupervisor::Kind::kRevoked, update.deadline);
      }
    } else if (update.deadline != deadline_) {
      Tell(ToSupervisor::Kind::kLease, update.deadline);
    }
    deadline_ = update.deadline;
  }

  void SendStart(const LockUpdate& update) {
    ToSupervisor message;
    message.kind = ToSupervisor::Kind::kStart;
    message.deadline = update.deadline;
    message.times = times_;
    message.fencing_token = update.grant->fencing_token;
    message.fence_token = update.grant->fence_token();
    message.slot = update.grant->slot;
    const std::string& id = update.grant->lease_id;
    HF_CHECK(id.size() < ToSupervisor::kLeaseIdSize, "the size of a lease id");
    id.copy(message.lease_id, id.size());
    if (job_ != nullptr) {
      job_->result().key.copy(message.run_key, ToSupervisor::kRunKeySize - 1);
    }
    Send(wrapper_.supervisor_.link.get(), message);
    sent_start_ = true;
    ttl_ = update.grant->ttl;
    deadline_ = update.deadline;
  }

  void Listen() {
    ToWrapper message;
    for (;;) {
      switch (Receive(wrapper_.supervisor_.link.get(), message)) {
        case Received::kNothing:
          EndIfSupervisorHangs();
          return;
        case Received::kGone:
          over_ = true;
          KillDescendants(times_.kill, notices_);
          end_.started = sent_start_;
          end_.kind = sent_start_ && clock_.Now() >= deadline_ ? RunEnd::Kind::kOwnershipLost
                                                               : RunEnd::Kind::kUnsupervised;
          end_.exit_code = 128 + SIGKILL;
          return;
        case Received::kMessage:
          break;
      }
      switch (message.kind) {
        case ToWrapper::Kind::kStopped:
          if (wrapper_.nobody_resumes_ && message.signal == SIGTSTP) {
            Tell(ToSupervisor::Kind::kSignal, {}, SIGCONT);
            break;
          }
          suspended_by_ = message.signal;
          suspended_at_ = clock_.Now();
          break;
        case ToWrapper::Kind::kContinued:
          suspended_by_ = 0;
          break;
        case ToWrapper::Kind::kLeftovers:
          notices_.leftovers({.count = message.stragglers,
                              .names = message.names,
                              .exit_code = ExitCodeOfStatus(message.wait_status)});
          break;
        case ToWrapper::Kind::kStragglers:
          reported_ = true;
          notices_.stragglers(message.stragglers);
          break;
        case ToWrapper::Kind::kEnded:
          OnEnded(message);
          return;
      }
    }
  }

  // Suspended or stuck, it would let the command run on. Killed, it leaves that to us.
  void EndIfSupervisorHangs() {
    if (sent_start_ && !reported_ && clock_.Now() >= deadline_ + times_.grace + times_.kill / 2) {
      kill(wrapper_.supervisor_.process, SIGKILL);
    }
  }

  void TellOfSuspension() {
    if (suspended_by_ != 0 && clock_.Now() - suspended_at_ >= kSuspendedAlone) {
      notices_.suspended(std::exchange(suspended_by_, 0));
    }
  }

  void OnEnded(const ToWrapper& message) {
    over_ = true;
    stopped_work_ = message.stopped_work;
    end_.started = message.started;
    end_.exec_error = message.exec_error;
    if (MeansOwnershipLost(message.reason)) {
      end_.kind = RunEnd::Kind::kOwnershipLost;
    } else if (message.exec_error != 0) {
      end_.kind = RunEnd::Kind::kCannotRun;
      end_.exit_code = ExitCodeOfExecError(message.exec_error);
    } else {
      end_.kind = RunEnd::Kind::kCommandEnded;
      end_.exit_code = ExitCodeOfStatus(message.wait_status);
      if (WIFSIGNALED(message.wait_status) && WTERMSIG(message.wait_status) == typed_) {
        end_.typed_signal = typed_;
      }
    }
  }

  void Release(Duration timeout) {
    lock_->Release();
    const BootTime released_at = clock_.Now();
    const BootTime give_up = released_at + timeout;
    for (;;) {
      const LockUpdate update = lock_->Current();
      if (IsFinal(update.state)) {
        OnReleased(update);
        return;
      }
      const BootTime now = clock_.Now();
      const bool impatient =
          Ends(NextSignal(wrapper_.signal_file_).number) && now - released_at >= kSameWish;
      if (impatient || now >= give_up) {
        return;
      }
      SleepUntilReadable({{wrapper_.signal_file_.get(), POLLIN, 0}, {changed_.get(), POLLIN, 0}},
                         std::min<Duration>(give_up - now, Seconds(1)));
    }
  }

  void OnReleased(const LockUpdate& update) {
    end_.released = update.state == LockState::kReleased && !update.error.has_value();
    // An end that is not of this lease's own time may have come while the command ran.
    const bool in_time =
        update.cause == client::Cause::kExpired || update.cause == client::Cause::kSessionExpired ||
        (update.cause == client::Cause::kHoldLimit && end_.kind != RunEnd::Kind::kOwnershipLost);
    if (update.state == LockState::kLost && !in_time && end_.kind != RunEnd::Kind::kUnsupervised &&
        end_.kind != RunEnd::Kind::kSkipped) {
      end_.kind = RunEnd::Kind::kOwnershipLost;
      end_.lock = update;
    }
  }

  Wrapper& wrapper_;
  const StopTimes times_;
  const Notices& notices_;
  client::JobRun* const job_;  // It is null unless the command runs once.
  bool job_is_due_ = false;
  SystemClock clock_;
  FileDescriptor changed_;  // an eventfd: the state of the lock changed
  std::unique_ptr<client::Hold> lock_;
  bool sent_start_ = false;
  bool was_told_to_end_ = false;
  bool stopped_work_ = false;
  bool told_revoked_ = false;
  bool told_lost_ = false;
  bool reported_ = false;  // that processes are left which cannot be killed
  bool over_ = false;
  int typed_ = 0;  // the last signal from the terminal that ends a shell's script
  int suspended_by_ = 0;
  BootTime suspended_at_{};
  BootTime interrupted_at_{};
  Duration ttl_{};
  BootTime deadline_{};
  RunEnd end_;
};

namespace {

// As in `ssh -t HOST holdfast lock ...`: no shell is there that could let a suspended job go on.
// For a process alone the kernel sees that, and ignores Ctrl-Z; the supervisor hides it.
bool LeadsSession() {
  return getpgrp() == getsid(0);
}

}  // namespace

Result<std::unique_ptr<Wrapper>> Wrapper::Create(const Command& command) {
  auto supervisor = ForkSupervisor(command);
  if (!supervisor.ok()) {
    return supervisor.error();
  }
  const bool at_terminal = HasTerminal();
  sigset_t signals{};
  sigemptyset(&signals);
  for (const int signal : kPassedOn) {
    if (signal == SIGTSTP && at_terminal) {
      continue;  // it suspends the whole job, us too: the shell sees that
    }
    struct sigaction action {};
    sigaction(signal, nullptr, &action);
    if (action.sa_handler != SIG_IGN) {  // as under nohup
      sigaddset(&signals, signal);
    }
  }
  sigset_t blocked = signals;
  if (LeadsSession()) {
    sigaddset(&blocked, SIGTSTP);
  }
  sigset_t before{};
  pthread_sigmask(SIG_BLOCK, &blocked, &before);
  return std::unique_ptr<Wrapper>(
      new Wrapper(std::move(*supervisor), signals, before, at_terminal));
}

Wrapper::Wrapper(SupervisorHandle supervisor, const sigset_t& signals, const sigset_t& before,
                 bool at_terminal)
    : supervisor_(std::move(supervisor)),
      before_(before),
      signal_file_(signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK)),
      at_terminal_(at_terminal),
      nobody_resumes_(at_terminal && LeadsSession()) {
  HF_CHECK(signal_file_.get() >= 0, "a signalfd");
  prctl(PR_SET_CHILD_SUBREAPER, 1);  // for the supervisor's children, should it be killed
}

Wrapper::~Wrapper() {
  supervisor_.link.Close();
  pid_t reaped = 0;
  do {
    reaped = waitpid(supervisor_.process, nullptr, 0);
  } while (reaped < 0 && errno == EINTR);
  pthread_sigmask(SIG_SETMASK, &before_, nullptr);
}

void Wrapper::Interruptible(const std::function<void()>& ask) {
  const auto asked = std::async(std::launch::async, ask);
  while (asked.wait_for(Millis(20)) != std::future_status::ready) {
    if (const TakenSignal signal = NextSignal(signal_file_); Ends(signal.number)) {
      if (EndsAShell(signal)) {  // the supervisor ends with us
        DieOf(signal.number);
      }
      std::_Exit(128 + signal.number);
    }
  }
}

RunEnd Wrapper::Run(const BeginHold& begin, const StopTimes& times, Duration release_timeout,
                    const Notices& notices, client::JobRun* job) {
  return Holding(*this, begin, times, notices, job).Run(release_timeout);
}

void DieOf(int signal) {
  const rlimit no_core{};
  setrlimit(RLIMIT_CORE, &no_core);
  std::signal(signal, SIG_DFL);
  sigset_t only{};
  sigemptyset(&only);
  sigaddset(&only, signal);
  pthread_sigmask(SIG_UNBLOCK, &only, nullptr);
  raise(signal);  // to this thread alone: another one may read those of the process from a signalfd
  std::_Exit(128 + signal);
}

}  // namespace holdfast::exec
