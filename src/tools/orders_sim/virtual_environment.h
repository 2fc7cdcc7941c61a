// Virtual time and seeded randomness for the order simulator and the scenario tests.
#pragma once

#include <functional>
#include <random>

#include "common/base/check.h"
#include "orders/core/environment.h"
#include "tools/scheduler/scheduler.h"

namespace holdfast::orders {

// Time advances only in Run(), from one timer to the next.
class VirtualEnvironment final : public Environment {
 public:
  explicit VirtualEnvironment(std::uint64_t seed) : random_(seed) {}

  WallTime Now() override {
    return WallTime(Seconds(1'800'000'000) + scheduler_.now().time_since_epoch());
  }
  BootTime MonotonicNow() override { return scheduler_.now(); }
  std::uint64_t Random() override { return random_(); }
  void After(Duration delay, std::function<void()> callback) override {
    scheduler_.In(delay, std::move(callback));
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
      const bool ran = scheduler_.RunNext();
      HF_CHECK(ran, "an unfinished task waits for a timer");
    }
    return task.Take();
  }
  // Lets `time` pass.
  void Advance(Duration time) { Run(Pause(time)); }

 private:
  std::mt19937_64 random_;
  sim::Scheduler scheduler_{BootTime{}};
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
