// Ctrl-C, Ctrl-\, SIGTERM and a closed terminal as a call: verbs that hold or wait for something
// let go of it first. Another signal ends the process at once, but for one that comes together with
// the first: timeout(1) sends two.
#pragma once

#include <csignal>
#include <functional>
#include <mutex>
#include <thread>

namespace holdfast::cli {

// One at a time. Takes these signals away from the threads that are started after it, so it
// comes before the client.
class SignalWatch {
 public:
  // If `on_hang_up` is given, SIGHUP calls it on the watch's thread and does not count as a signal.
  explicit SignalWatch(std::function<void()> on_hang_up = {});
  ~SignalWatch();
  SignalWatch(const SignalWatch&) = delete;
  SignalWatch& operator=(const SignalWatch&) = delete;

  bool came() const;
  // Whoever waits for this process, such as a shell that runs a script, ends by the Ctrl-C that
  // ended this verb. To be called last; does nothing if none came, or SIGTERM or SIGINT from
  // another process, which ask for an orderly end.
  void PassOn() const;

  using Action = std::function<void(int signal)>;

  // While it exists, the first signal calls `action`, on a thread of the watch. One that came
  // before calls it at once.
  class Scope {
   public:
    Scope(SignalWatch& watch, Action action);
    ~Scope();
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    SignalWatch& watch_;
  };

 private:
  void Loop();

  const std::function<void()> on_hang_up_;
  sigset_t signals_{};
  sigset_t before_{};
  int wake_ = -1;  // an eventfd: the destructor's word to the thread

  // Under mutex_, which is held while the action runs.
  mutable std::mutex mutex_;
  Action action_;
  int came_ = 0;     // the first signal
  int pass_on_ = 0;  // the same, if it is to end this process

  std::thread thread_;
};

}  // namespace holdfast::cli
