// Converts the store's time to the real time. A test can advance the store's clock, and a restart
// returns it to the real time. Streams therefore order and age their records by the real time, so
// that an advance leaves no record in the future.
#pragma once

#include <algorithm>
#include <vector>

#include "common/base/check.h"
#include "common/base/time.h"

namespace holdfast::items {

class ClockAdvances {
 public:
  // Records that the store's clock, which showed `now`, jumps forward.
  void Add(WallTime now, Duration by) {
    HF_CHECK(by >= Duration(0), "the clock is only advanced");
    const Advance last = advances_.empty() ? Advance() : advances_.back();
    // The system clock may have been set back, but the advances must stay sorted.
    advances_.push_back({std::max(last.real_time, now - last.offset), last.offset + by});
  }

  // Returns the last real time at which the store's clock showed at most `time`.
  WallTime RealTimeAt(WallTime time) const {
    const auto next = std::partition_point(
        advances_.begin(), advances_.end(),
        [time](const Advance& one) { return one.real_time + one.offset <= time; });
    const WallTime real = time - (next == advances_.begin() ? Duration(0) : (next - 1)->offset);
    return next == advances_.end() ? real : std::min(real, next->real_time - Duration(1));
  }

 private:
  struct Advance {
    WallTime real_time{};
    Duration offset{0};  // the sum of this advance and all before it
  };
  std::vector<Advance> advances_;
};

}  // namespace holdfast::items
