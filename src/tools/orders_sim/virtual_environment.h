// Virtual time and seeded randomness for the order simulator and the scenario tests.
#pragma once

#include <functional>
#include <map>
#include <random>

#include "common/base/check.h"
#include "orders/core/environment.h"

namespace holdfast::orders {

// Time advances only in Run(), from one timer to the next.
class VirtualEnvironment final : public Environment {
 public:
  explicit VirtualEnvironment(std::uint64_t seed) : dice_(seed) {}

  WallTime Now() override { return WallTime(Seconds(1'800'000'000) + now_.time_since_epoch()); }
  BootTime MonotonicNow() override { return now_; }
  std::uint64_t Random() override { return dice_(); }
  void After(Duration delay, std::function<void()> callback) override {
    timers_.emplace(now_ + delay, std::move(callback));
  }

  // Returns a random number from `min` to `max`, inclusive.
  std::int64_t Between(std::int64_t min, std::int64_t max) {
    return min + static_cast<std::int64_t>(Random() % static_cast<std::uint64_t>(max - min + 1));
  }
  // Returns true with a probability of 1 / `count`.
  bool OneIn(std::uint64_t count) { return Random() % count == 0; }

  // Fires timers until `task` has finished, and returns its result.
  template <typename T>
  T Run(Task<T>&& task) {
    while (!task.done()) {
      HF_CHECK(!timers_.empty(), "an unfinished task waits for a timer");
      auto next = timers_.extract(timers_.begin());
      now_ = next.key();
      next.mapped()();
    }
    return task.Take();
  }
  // Lets `time` pass.
  void Advance(Duration time) { Run(Pause(time)); }

 private:
  std::mt19937_64 dice_;
  BootTime now_{};
  std::multimap<BootTime, std::function<void()>> timers_;
};

// Wraps an environment and shifts its time of day, like a machine with a wrong clock.
class SkewedEnvironment final : public Environment {
 public:
  explicit SkewedEnvironment(Environment& real) : real_(real) {}
  WallTime Now() override { return real_.Now() + ahead_; }
  BootTime MonotonicNow() override { return real_.MonotonicNow(); }
  std::uint64_t Random() override { return real_.Random(); }
  void After(Duration delay, std::function<void()> callback) override {
    real_.After(delay, std::move(callback));
  }
  // Moves the time of day forward, or backward if `by` is negative.
  void Jump(Duration by) { ahead_ += by; }

 private:
  Environment& real_;
  Duration ahead_{0};
};

}  // namespace holdfast::orders
