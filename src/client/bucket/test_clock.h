// A clock that a test sets, and that can be late: a thread may be stopped between two looks at it.
#pragma once

#include <functional>
#include <utility>

#include "common/base/clock.h"

namespace holdfast::bucket {

class TestClock : public Clock {
 public:
  BootTime Now() override {
    if (looks_left_ > 0 && --looks_left_ == 0) {
      std::exchange(stop_, nullptr)();
    }
    return time;
  }

  // Calls `stop` right before the given look from now: 1 is the next one.
  void StopBefore(int look, std::function<void()> stop) {
    looks_left_ = look;
    stop_ = std::move(stop);
  }
  void Go() { looks_left_ = 0; }

  BootTime time{Seconds(1000)};

 private:
  int looks_left_ = 0;
  std::function<void()> stop_;
};

}  // namespace holdfast::bucket
