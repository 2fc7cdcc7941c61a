// The connection to one Redis master of a Redlock, which is opened on demand. Callers write to the
// socket directly. A thread per master connects and reads, so a master that hangs delays no other.
// A restart of the master breaks the connection, and each new connection queries the uptime again.
#pragma once

#include <deque>
#include <functional>
#include <mutex>
#include <thread>

#include "client/library/redis_wire.h"
#include "common/base/clock.h"
#include "common/base/file_descriptor.h"

namespace holdfast::client {

class RedisMaster {
 public:
  // Runs on the master's thread, or inside Send.
  using OnVote = std::function<void(const Vote&)>;

  // The connection is closed if a reply takes longer than `timeout`.
  RedisMaster(RedisUrl url, Duration timeout);
  ~RedisMaster();
  RedisMaster(const RedisMaster&) = delete;
  RedisMaster& operator=(const RedisMaster&) = delete;

  // Sends an encoded command. Its reply, or the failure of the connection, is reported as a vote.
  void Send(const std::string& command, OnVote on_vote);
  // Stops the thread. Later commands are still sent if the connection is open.
  void Stop();

 private:
  struct PendingCommand {
    OnVote on_vote;
    BootTime sent_at{};
  };

  void Run();
  Status Connect();
  Status Handshake();
  Status ServeConnection();
  Result<std::string> Call(const std::string& command);
  // Waits for socket events. Returns false after a timeout or a wake-up.
  bool Await(short events, Duration max_wait);
  bool AwaitUntil(short events, BootTime deadline);
  Status Receive();
  void SendLocked();
  void Wake() const;

  const RedisUrl url_;
  const std::string name_;
  const Duration timeout_;
  const FileDescriptor wake_;  // This eventfd wakes the thread.
  std::atomic<bool> stopping_{false};
  SystemClock clock_;
  FileDescriptor socket_;  // Other threads use the socket only while `ready_` is true.
  std::string in_;
  // This holds the master's name, run id and start time, which are copied into each vote.
  Vote identity_;

  // This protects the three fields below.
  std::mutex mutex_;
  bool ready_ = false;
  std::string out_;
  std::deque<PendingCommand> pending_;

  std::thread thread_;
};

}  // namespace holdfast::client
