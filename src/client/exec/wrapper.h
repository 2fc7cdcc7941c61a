// Runs a command while a lock (or a leadership) is held: what `holdfast lock` and `holdfast elect`
// do. The wrapper holds the lease through src/client/library and tells its supervisor
// (supervisor.h) the local deadline again and again; it passes signals on, and gives the lock back
// when no process of the command is left.
//
// While a Wrapper exists, the signals that it passes on are blocked in the thread that made it and
// in those which are started after it; a signal that was ignored before is left alone.
#pragma once

#include <csignal>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/exec/supervisor.h"
#include "client/library/job_run.h"
#include "holdfast/client.h"
#include "holdfast/result.h"

namespace holdfast::exec {

struct RunEnd {
  enum class Kind {
    kNotAcquired,    // `lock` says why; nothing ran
    kInterrupted,    // by `signal`, before it was held; nothing ran, and the wish was withdrawn
    kSkipped,        // the job was not due under the lock; nothing ran
    kCommandEnded,   // with `exit_code`
    kCannotRun,      // exec_error, `exit_code` 126 or 127
    kOwnershipLost,  // the command was stopped, or was covered no longer to its end
    kUnsupervised,   // somebody killed the supervisor; the command was killed
  };

  Kind kind = Kind::kNotAcquired;
  client::LockUpdate lock;  // the last one
  int exit_code = 0;
  int exec_error = 0;
  int signal = 0;
  // Typed at the terminal, and what ended it: whoever waits for this process, such as a shell that
  // runs a script, expects it to end by the same signal (DieOf). 0: none.
  int typed_signal = 0;
  bool started = false;  // the command ran, however briefly
  // The service confirmed that the lock was given back; else it ends by itself.
  bool released = false;
};

// Processes that the command left running when it ended.
struct Leftovers {
  std::size_t count = 0;
  std::string names;  // For people; a long list is cut.
  int exit_code = 0;  // The command's.
};

// What happens on the way, for people. Called by the thread of Run.
struct Notices {
  std::function<void(std::size_t)> stragglers;      // so many were killed, and are still there
  std::function<void(const Leftovers&)> leftovers;  // these are stopped: the command has ended
  std::function<void(int signal)> suspended;        // the command is, and keeps the lock
};

// Ends this process as `signal` does, without a core dump.
[[noreturn]] void DieOf(int signal);

using BeginHold = std::function<std::unique_ptr<client::Hold>(client::LockCallback)>;

class Wrapper {
 public:
  // Forks the supervisor, so it comes before everything that starts a thread.
  static Result<std::unique_ptr<Wrapper>> Create(const Command& command);
  // Ends the command and all that it started, if it still runs.
  ~Wrapper();
  Wrapper(const Wrapper&) = delete;
  Wrapper& operator=(const Wrapper&) = delete;

  // Runs `ask`, which only reads and may block, so that a signal that would end the process does so
  // at once. Nothing may be held.
  void Interruptible(const std::function<void()>& ask);

  // Acquires, runs the command, stops what is left of it, releases (for at most `release_timeout`).
  // The stop time of the hold must be the sum of `times`. After kNotAcquired or kSkipped it may be
  // called again. With a `job`, the command runs only if that is due, and exit code 0 is recorded.
  RunEnd Run(const BeginHold& begin, const StopTimes& times, Duration release_timeout,
             const Notices& notices, client::JobRun* job = nullptr);

 private:
  class Holding;

  Wrapper(SupervisorHandle supervisor, const sigset_t& signals, const sigset_t& before,
          bool at_terminal);

  SupervisorHandle supervisor_;
  sigset_t before_;
  FileDescriptor signal_file_;
  const bool at_terminal_;     // the command is in our process group
  const bool nobody_resumes_;  // whom Ctrl-Z has suspended
};

}  // namespace holdfast::exec
