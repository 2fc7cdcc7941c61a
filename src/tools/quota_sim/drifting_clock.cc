#include "tools/quota_sim/drifting_clock.h"

namespace holdfast::rehearsal {

OwnClock::OwnClock(Duration began, std::int32_t error)
    : began_(began), speed_(kSame + kSame * error / 1'000'000) {}

BootTime OwnClock::At(BootTime truth) const {
  const Nanos passed = Nanos{truth.time_since_epoch().count()} * speed_ / kSame;
  return BootTime(began_ + Duration(static_cast<std::int64_t>(passed)));
}

BootTime OwnClock::WhenItShows(BootTime own) const {
  if (own == BootTime::max()) {
    return own;
  }
  const Nanos passed = Nanos{(own - BootTime(began_)).count()} * kSame;
  return BootTime(Duration(static_cast<std::int64_t>((passed + speed_ - 1) / speed_)));
}

}  // namespace holdfast::rehearsal
