// The connection to one master of Redlock, made when it is needed. Whoever asks writes to it at
// once; its own thread connects and reads, so a master that hangs holds up no other. A restart of
// the master ends the connection, and the next one asks again since when it runs.
#pragma once

#include <deque>
#include <functional>
#include <mutex>
#include <thread>

#include "client/library/redis_wire.h"
#include "common/base/clock.h"

namespace holdfast::client {

class RedisMaster {
 public:
  // By the master's thread, or within Ask.
  using OnVote = std::function<void(const Vote&)>;

  // A connection that is silent for `patience` is given up.
  RedisMaster(RedisUrl url, Duration patience);
  ~RedisMaster();
  RedisMaster(const RedisMaster&) = delete;
  RedisMaster& operator=(const RedisMaster&) = delete;

  void Ask(const std::string& command, OnVote on_vote);
  // Ends the thread. Commands are still sent if there is a connection.
  void Stop();

 private:
  struct Asked {
    OnVote on_vote;
    BootTime at{};
  };

  void Run();
  Status Dial();
  Status Greet();
  Status Converse();
  Result<std::string> Say(const std::string& command);
  // False: something else has ended the wait.
  bool Await(short events, Duration at_most);
  bool AwaitUntil(short events, BootTime deadline);
  Status Receive();
  void SendLocked();
  void Wake() const;

  const RedisUrl url_;
  const std::string name_;
  const Duration patience_;
  const int wake_;  // an eventfd
  std::atomic<bool> stopping_{false};
  SystemClock clock_;
  int socket_ = -1;  // others use it only while ready_
  std::string in_;
  Vote identity_;

  std::mutex mutex_;
  bool ready_ = false;
  std::string out_;
  std::deque<Asked> asked_;

  std::thread thread_;
};

}  // namespace holdfast::client
