// Follows a meter from one window to the next.
#include "service/core/central/window_history.h"

#include <utility>

namespace holdfast::core {

WindowHistory::Shift WindowHistory::Advance(LimitMeter& meter, Timestamp now, WallTime wall,
                                            bool has_counts) {
  const std::int64_t before = meter.state().window;
  const bool has_ended = meter.Advance(now, wall);
  const std::int64_t after = meter.state().window;
  const std::optional<MilliTokens> last_limit = std::exchange(limit_, meter.spec().Capacity());
  const bool has_ended_idle = std::exchange(has_ended_idle_, false);
  if (!has_ended && after == before && !has_ended_idle) {
    return {};
  }
  // The windows by which the counts must still move.
  const std::int64_t steps =
      before == MeterState::kNoWindow ? -1 : after - before - (has_ended_idle ? 1 : 0);
  if (steps == 0 && has_ended_idle) {
    return {has_ended, Previous::kUnchanged};
  }
  // Below kPlansLevel the counts of an idle window were dropped, so having none proves nothing.
  const bool is_known = steps > 1 || (steps == 1 && (has_counts || last_limit.has_value()));
  previous_limit_ = is_known ? std::optional(last_limit.value_or(*limit_)) : std::nullopt;
  return {has_ended, is_known && steps == 1 ? Previous::kFromCurrent : Previous::kCleared};
}

void WindowHistory::EndIdleWindow(const LimitMeter& meter) {
  previous_limit_ = limit_.value_or(meter.spec().Capacity());
  has_ended_idle_ = true;
}

}  // namespace holdfast::core
