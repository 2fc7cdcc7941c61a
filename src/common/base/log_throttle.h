// Limits how often a recurring condition is logged.
#pragma once

#include <atomic>
#include <chrono>

namespace holdfast::log {

// Thread-safe.
class Throttle {
 public:
  // Returns true on the first call, and then at most once in ten seconds.
  bool Allow() {
    const Clock::time_point now = Clock::now();
    Clock::time_point next = next_.load();
    return now >= next && next_.compare_exchange_strong(next, now + std::chrono::seconds(10));
  }

 private:
  using Clock = std::chrono::steady_clock;
  std::atomic<Clock::time_point> next_{Clock::time_point::min()};
};

}  // namespace holdfast::log
