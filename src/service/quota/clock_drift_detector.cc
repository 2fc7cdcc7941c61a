#include "service/quota/clock_drift_detector.h"

#include <algorithm>

namespace holdfast::quota {

std::optional<double> ClockWatch::Hear(const std::string& name_space, const std::string& agent,
                                       std::uint64_t start, Duration counted, BootTime arrived) {
  Agent& known = agents_[Key(name_space, agent)];
  known.heard = arrived;
  const Duration offset = arrived.time_since_epoch() - counted;
  if (known.start != start) {
    known = {.start = start,
             .window_began = arrived,
             .least = offset,
             .least_before = std::nullopt,
             .heard = arrived,
             .fast = false};
    return std::nullopt;
  }
  if (arrived < known.window_began + kWindow) {
    known.least = std::min(known.least, offset);
    return std::nullopt;
  }
  std::optional<double> too_much;
  if (known.least_before.has_value()) {
    const double gained = static_cast<double>((*known.least_before - known.least).count()) /
                          static_cast<double>(kWindow.count());
    known.fast = gained > kFast;
    too_much = known.fast ? std::optional(gained) : std::nullopt;
  }
  known.least_before = known.least;
  known.least = offset;
  known.window_began = arrived;
  return too_much;
}

std::size_t ClockWatch::fast(BootTime now) {
  std::erase_if(agents_, [&](const auto& entry) { return entry.second.heard + kWindow < now; });
  return static_cast<std::size_t>(std::count_if(
      agents_.begin(), agents_.end(), [](const auto& entry) { return entry.second.fast; }));
}

}  // namespace holdfast::quota
