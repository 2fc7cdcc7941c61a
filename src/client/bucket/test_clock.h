// A clock that a test sets. It can also simulate a thread that is paused between two readings.
#pragma once

#include <functional>
#include <utility>

#include "common/base/clock.h"

namespace holdfast::bucket {

class TestClock : public Clock {
 public:
  BootTime Now() override {
    if (readings_left_ > 0 && --readings_left_ == 0) {
      std::exchange(stop_, nullptr)();
    }
    return time;
  }

  // Calls `stop` just before the given reading, where 1 is the next one.
  void StopBefore(int reading, std::function<void()> stop) {
    readings_left_ = reading;
    stop_ = std::move(stop);
  }
  void CancelStop() { readings_left_ = 0; }

  BootTime time{Seconds(1000)};

 private:
  int readings_left_ = 0;
  std::function<void()> stop_;
};

}  // namespace holdfast::bucket
