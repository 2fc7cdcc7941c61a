// Keeps one program running as a child of this process. The kernel kills the child if this process
// dies, so that no orphan holds the ports or the data directory at the next start.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <sys/types.h>

#include "common/base/file_descriptor.h"
#include "common/base/time.h"

namespace holdfast::process {

using Command = std::vector<std::string>;

// Thread-safe.
class ChildProcess {
 public:
  struct Options {
    std::string name;  // For log messages.
    std::vector<std::string> environment = {};
    std::string directory = {};  // Its working directory, if that is not ours.
    std::string log_file = {};   // Where its output goes, if not to our standard error.
    bool restarts = true;
    // Whether it sends the heartbeats of common/process/heartbeat.h. It is killed when they stop.
    bool sends_heartbeats = false;
    Duration stop_timeout = Seconds(10);  // From SIGTERM until SIGKILL.
  };

  struct State {
    bool is_running = false;
    bool is_ready = false;
    bool has_failed = false;     // Its last heartbeat said so.
    bool awaits_tier = false;    // So did it say this.
    std::uint64_t exits = 0;     // How often it has ended by itself since the last Stop.
    bool has_succeeded = false;  // Whether it last ended with the code 0.
    std::string last_exit;       // How it ended. It is empty once the next run has lasted a while.
  };

  explicit ChildProcess(Options options);
  ~ChildProcess();
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;

  // Sets the command of every later start, and has the program started unless it runs. If `first`
  // is given, the next start alone uses that. The first word is the program's path.
  void KeepRunning(Command command, Command first = {});
  // Returns when the program has ended.
  void Stop();
  void Signal(int signal);

  bool is_wanted() const;
  State state() const;

 private:
  void Run(const std::stop_token& stop);
  // These are called with the mutex held.
  void Spawn();
  void Reap();
  void ReadHeartbeats();

  const Options options_;
  mutable std::mutex mutex_;
  std::condition_variable_any changed_;
  Command command_;  // It is empty while the program is not wanted.
  Command first_command_;
  State state_;
  pid_t pid_ = 0;
  FileDescriptor heartbeats_;
  int silent_polls_ = -1;  // It is negative before the first heartbeat.
  BootTime started_at_{};
  BootTime next_start_{};
  Duration backoff_{};
  // The child is tied to the thread that started it, so this thread lives as long as the object.
  std::jthread thread_;
};

// Returns this process's environment as NAME=VALUE.
std::vector<std::string> CurrentEnvironment();

}  // namespace holdfast::process
