// A single-threaded event loop on Asio, with tasks, timers and signals.
//
// The loop runs in turns. A turn handles every event that is ready, so that its owner can then
// finish the resulting work in one batch, for example with a single disk sync.
#pragma once

#include <functional>
#include <memory>

#include "common/base/time.h"

namespace boost::asio {
class io_context;
}

namespace holdfast::net {

// Only Post is thread-safe. All other methods belong to the thread that runs the turns.
class EventLoop {
 public:
  EventLoop();
  // Destroys pending tasks and handlers without running them.
  ~EventLoop();
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  // Blocks until an event is ready, then handles ready events, but no more than `max_events`.
  void RunTurn(int max_events);

  // Queues `task` for the loop's thread. It never runs inside this call.
  void Post(std::function<void()> task);

  // Runs `task` once, when `delay` has passed.
  void After(Duration delay, std::function<void()> task);

  // Runs `task` each time that the process receives the signal.
  void OnSignal(int signal_number, std::function<void()> task);

  // The context on which sockets are created. They must be destroyed before the loop.
  boost::asio::io_context& io();

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::net
