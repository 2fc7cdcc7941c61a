// TCP sockets and an event loop for coroutines. They hide Asio from the rest of the guard.
// Everything runs on the loop's thread, except the work given to RunInBackground.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/task.h"
#include "common/base/time.h"
#include "common/net/connection_limiter.h"
#include "holdfast/result.h"

namespace holdfast::guard {

class AsyncSocket {
 public:
  virtual ~AsyncSocket() = default;

  enum class Read { kMore, kEnd, kFailed };
  // Appends up to 64 KiB to `in`.
  virtual Task<Read> Receive() = 0;
  virtual Task<bool> Send(std::string_view bytes) = 0;
  virtual Task<Status> Connect(const std::string& host, const std::string& port) = 0;
  // Returns whether the peer has neither closed the connection nor sent anything.
  virtual bool IsIdle() = 0;
  // Returns whether the peer has closed the connection, or at least its sending side.
  virtual bool HasPeerClosed() = 0;
  virtual void ShutdownSend() = 0;
  // Resets the connection. Pending operations fail soon, and unsent data is discarded.
  virtual void Abort() = 0;
  virtual std::string PeerAddress() const = 0;
  virtual int descriptor() = 0;

  // This holds the received bytes that the caller has not consumed yet.
  std::string in;
};

class EventLoop {
 public:
  static std::unique_ptr<EventLoop> Create();
  virtual ~EventLoop() = default;

  static BootTime Now();
  virtual std::unique_ptr<AsyncSocket> NewSocket() = 0;
  // Returns the bound port. While Run is running, `on_accept` gets each connection that `limiter`
  // admits.
  virtual Result<int> Listen(const std::string& address, const net::ConnectionLimiter& limiter,
                             std::function<void(std::unique_ptr<AsyncSocket>)> on_accept) = 0;
  virtual Task<> Sleep(Duration time) = 0;
  // Runs `work` on a second thread, one job at a time. The job may outlive the task, but Run waits
  // for it.
  virtual Task<Status> RunInBackground(std::function<Status()> work) = 0;
  // Runs the loop until the task is done. It may be called only once.
  virtual void Run(const Task<>& until_done) = 0;
};

}  // namespace holdfast::guard
