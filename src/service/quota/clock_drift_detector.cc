// Tracks each agent's smallest clock offset per window and compares consecutive windows.
#include "service/quota/clock_drift_detector.h"

#include <algorithm>

namespace holdfast::quota {

std::optional<double> ClockDriftDetector::RecordRenewal(const std::string& name_space,
                                                        const std::string& agent,
                                                        std::uint64_t start, Duration agent_elapsed,
                                                        BootTime arrived) {
  if (arrived >= next_cleanup_) {
    ForgetSilentAgents(arrived);
  }
  Agent& state = agents_[Key(name_space, agent)];
  state.last_seen = arrived;
  const Duration offset = arrived.time_since_epoch() - agent_elapsed;
  if (state.start != start) {
    state = {.start = start,
             .window_began = arrived,
             .min_offset = offset,
             .previous_min_offset = std::nullopt,
             .last_seen = arrived,
             .fast = false};
    return std::nullopt;
  }
  if (arrived < state.window_began + kWindow) {
    state.min_offset = std::min(state.min_offset, offset);
    return std::nullopt;
  }
  std::optional<double> excess_drift;
  if (state.previous_min_offset.has_value()) {
    const double gained =
        static_cast<double>((*state.previous_min_offset - state.min_offset).count()) /
        static_cast<double>(kWindow.count());
    state.fast = gained > kMaxDrift;
    excess_drift = state.fast ? std::optional(gained) : std::nullopt;
  }
  state.previous_min_offset = state.min_offset;
  state.min_offset = offset;
  state.window_began = arrived;
  return excess_drift;
}

void ClockDriftDetector::ForgetSilentAgents(BootTime now) {
  std::erase_if(agents_, [&](const auto& entry) { return entry.second.last_seen + kWindow < now; });
  next_cleanup_ = now + kWindow;
}

std::size_t ClockDriftDetector::CountFastClocks(BootTime now) {
  ForgetSilentAgents(now);
  return static_cast<std::size_t>(std::count_if(
      agents_.begin(), agents_.end(), [](const auto& entry) { return entry.second.fast; }));
}

}  // namespace holdfast::quota
