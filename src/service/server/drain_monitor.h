// Moves clients away from a node that cannot serve. A load balancer sends such a node no new
// connections, but leaves the open ones alone. So the node has to close those itself, or their
// clients would lose their locks while other nodes serve.
#pragma once

#include <condition_variable>
#include <cstddef>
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

  // Returns how many connections to drain now. The node may be only in a slow failover, and each
  // closed connection then costs a handshake, so the number begins small and doubles. It goes on
  // while the node is unready, because a balancer that has not noticed can send a client back.
  std::size_t CountToDrain(bool is_ready, BootTime now);

 private:
  static constexpr std::size_t kCountMin = 64;
  static constexpr std::size_t kCountMax = std::size_t{1} << 20U;

  std::size_t count_ = 0;
  std::optional<BootTime> unready_since_;
};

// Applies the policy on a thread of its own, until it is destroyed. The functions run there.
class DrainMonitor {
 public:
  static constexpr Duration kInterval = Millis(500);

  DrainMonitor(Clock& clock, std::function<bool()> is_ready,
               std::function<void(std::size_t count)> drain);
  ~DrainMonitor();
  DrainMonitor(const DrainMonitor&) = delete;
  DrainMonitor& operator=(const DrainMonitor&) = delete;

 private:
  void Run();

  Clock& clock_;
  const std::function<bool()> is_ready_;
  const std::function<void(std::size_t count)> drain_;
  std::mutex mutex_;
  std::condition_variable stop_requested_;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace holdfast::server
