// Converts between true time and a machine's time in fixed-point arithmetic.
#include "tools/quota_sim/drifting_clock.h"

namespace holdfast::quota_sim {

DriftingClock::DriftingClock(Duration began, std::int32_t error)
    : began_(began), speed_(kUnitSpeed + kUnitSpeed * error / 1'000'000) {}

BootTime DriftingClock::At(BootTime true_time) const {
  const Nanos passed = Nanos{true_time.time_since_epoch().count()} * speed_ / kUnitSpeed;
  return BootTime(began_ + Duration(static_cast<std::int64_t>(passed)));
}

BootTime DriftingClock::TrueTimeOf(BootTime own) const {
  if (own == BootTime::max()) {
    return own;
  }
  const Nanos passed = Nanos{(own - BootTime(began_)).count()} * kUnitSpeed;
  return BootTime(Duration(static_cast<std::int64_t>((passed + speed_ - 1) / speed_)));
}

}  // namespace holdfast::quota_sim
