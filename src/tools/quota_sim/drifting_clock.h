// The clock of one simulated machine. The simulation has one true time, which no machine can see.
// Each machine's clock has its own offset and may run fast or slow.
#pragma once

#include <cstdint>

#include "common/base/clock.h"
#include "common/base/time.h"

namespace holdfast::quota_sim {

class DriftingClock final : public Clock {
 public:
  // The clock shows `began` at true time 0. `error` is in millionths: -25,000 is 2.5 % slow.
  DriftingClock(Duration began, std::int32_t error);

  // Sets the true time for the following calls to Now().
  void Set(BootTime true_time) { now_ = At(true_time); }
  BootTime Now() override { return now_; }

  // Returns what the clock shows at a true time.
  BootTime At(BootTime true_time) const;
  // Returns the first true time at which the clock shows `own`. BootTime::max() maps to itself.
  BootTime TrueTimeOf(BootTime own) const;

 private:
  __extension__ using Nanos = __int128;  // Wide enough for products with the speed.
  static constexpr std::int64_t kUnitSpeed = std::int64_t{1} << 30U;

  Duration began_;
  std::int64_t speed_;  // In units of 1 / kUnitSpeed.
  BootTime now_{};
};

}  // namespace holdfast::quota_sim
