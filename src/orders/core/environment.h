// The interfaces through which time, randomness and cluster coordination enter the order service.
// Everything else comes from the store, so the simulator can run the production code.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "common/base/check.h"
#include "common/base/task.h"
#include "common/base/time.h"

namespace holdfast::orders {

// Clocks, timers and random numbers.
class Environment {
 public:
  virtual ~Environment() = default;
  // Returns the time of day, for timestamps. It may jump, and it may differ between services.
  virtual WallTime Now() = 0;
  // Returns a time that never jumps, for timeouts and durations.
  virtual BootTime MonotonicNow() = 0;
  // Returns 64 random bits.
  virtual std::uint64_t Random() = 0;
  // Runs `callback` after `delay`. It never runs within this call, even if `delay` is zero.
  virtual void After(Duration delay, std::function<void()> callback) = 0;

  // Returns Now() rounded down to milliseconds, the precision of stored timestamps.
  WallTime NowMillis() { return std::chrono::floor<std::chrono::milliseconds>(Now()); }
  // Returns a random duration from zero to `max`, inclusive.
  Duration RandomDuration(Duration max) {
    HF_CHECK(max >= Duration(0), "the range of a random duration is not negative");
    return Duration(Random() % (static_cast<std::uint64_t>(max.count()) + 1));
  }
  // Returns a task that finishes after `delay`.
  Task<> Pause(Duration delay) {
    const Promise<> elapsed;
    After(delay, [elapsed] { elapsed.Keep(); });
    return elapsed.Wait();
  }
};

// Coordination between services that share a store. It only reduces conflicts: the protocol stays
// correct if several services lead at once or a lock fails to exclude.
class Peers {
 public:
  virtual ~Peers() = default;
  // Returns whether this service is elected to reconcile operations and send events.
  virtual bool IsLeader() = 0;
  // Acquires the lock of `item`, which is held until the result is destroyed. Returns null if the
  // lock is not available soon; the caller then continues without it.
  virtual Task<std::shared_ptr<void>> Lock(const std::string& item) = 0;
};

}  // namespace holdfast::orders
