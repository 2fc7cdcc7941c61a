// Time, chance and locks: all that enters the order service beside its store.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "common/base/task.h"
#include "common/base/time.h"

namespace holdfast::orders {

class World {
 public:
  virtual ~World() = default;
  // For what is written down. It may jump, and differ between services.
  virtual WallTime Now() = 0;
  // For how long something takes.
  virtual BootTime Ticks() = 0;
  virtual std::uint64_t Draw() = 0;
  // Never within the call.
  virtual void After(Duration delay, std::function<void()> then) = 0;

  Duration DrawUpTo(Duration most) {
    return Duration(Draw() % (static_cast<std::uint64_t>(most.count()) + 1));
  }
  Task<> Pause(Duration delay) {
    const Promise<> over;
    After(delay, [over] { over.Keep(); });
    return over.Wait();
  }
};

// How services keep out of each other's way. It saves conflicts; nothing rests on it.
class Peers {
 public:
  virtual ~Peers() = default;
  // Whether this one should reconcile and send events.
  virtual bool Leads() = 0;
  // Held until the result ends. Null: it cannot be had soon, and the caller goes on without.
  virtual Task<std::shared_ptr<void>> Lock(const std::string& item) = 0;
};

}  // namespace holdfast::orders
