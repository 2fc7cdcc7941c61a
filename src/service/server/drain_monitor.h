// Moves clients away from a node that cannot serve. A load balancer sends such a node no new
// connections, but leaves the open ones alone. So the node has to close those itself, or their
// clients would lose their locks while other nodes serve.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>

#include "common/base/clock.h"
#include "common/base/time.h"

namespace holdfast::server {

// Decides when to drain. This is a state machine without I/O.
class DrainPolicy {
 public:
  // This outlasts an ordinary failover, and leaves most of the default TTL for a new connection.
  static constexpr Duration kUnreadyMax = Seconds(3);

  // Returns whether the connections must be drained now. That stays true while the node is unready,
  // because a balancer that has not noticed yet can send a client back to it.
  bool ShouldDrain(bool is_ready, BootTime now);

 private:
  std::optional<BootTime> unready_since_;
};

// Applies the policy on a thread of its own, until it is destroyed. The functions run there.
class DrainMonitor {
 public:
  static constexpr Duration kInterval = Millis(500);

  DrainMonitor(Clock& clock, std::function<bool()> is_ready, std::function<void()> drain);
  ~DrainMonitor();
  DrainMonitor(const DrainMonitor&) = delete;
  DrainMonitor& operator=(const DrainMonitor&) = delete;

 private:
  void Run();

  Clock& clock_;
  const std::function<bool()> is_ready_;
  const std::function<void()> drain_;
  std::mutex mutex_;
  std::condition_variable stop_requested_;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace holdfast::server
