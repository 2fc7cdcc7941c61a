// Sockets for coroutines, on one thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/task.h"
#include "common/base/time.h"
#include "common/net/connection_limiter.h"
#include "holdfast/result.h"

namespace holdfast::fence {

class Wire {
 public:
  virtual ~Wire() = default;

  enum class Read { kMore, kEnd, kFailed };
  // Appends up to 64 KiB to `in`.
  virtual Task<Read> Receive() = 0;
  virtual Task<bool> Send(std::string_view bytes) = 0;
  virtual Task<Status> Connect(const std::string& host, const std::string& port) = 0;
  // The other side has neither closed nor sent anything.
  virtual bool IsSilent() = 0;
  // It has closed, if only for sending.
  virtual bool HasGone() = 0;
  virtual void EndSending() = 0;
  // Whatever waits fails soon. What was not sent yet never is.
  virtual void Cut() = 0;
  virtual std::string Peer() const = 0;

  std::string in;
};

class EventLoop {
 public:
  static std::unique_ptr<EventLoop> Make();
  virtual ~EventLoop() = default;

  static BootTime Now();
  virtual std::unique_ptr<Wire> NewWire() = 0;
  // Returns the port. While Run runs, `take` gets each connection that `limiter` admits.
  virtual Result<int> Listen(const std::string& address, const net::ConnectionLimiter& limiter,
                             std::function<void(std::unique_ptr<Wire>)> take) = 0;
  virtual Task<> Pause(Duration time) = 0;
  // On a second thread, one after the other. It may outlive the task, until Run returns.
  virtual Task<Status> Aside(std::function<Status()> work) = 0;
  // Once.
  virtual void Run(const Task<>& until_done) = 0;
};

}  // namespace holdfast::fence
