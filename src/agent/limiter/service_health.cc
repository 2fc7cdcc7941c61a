// Tells a service that refuses from one that is silent, and paces the attempts for each.
#include "agent/limiter/service_health.h"

#include <algorithm>
#include <cstdint>

#include "common/base/check.h"

namespace holdfast::agent {
namespace {

// The first failures are retried at once, because each moves on to another node.
constexpr std::size_t kFailuresWithoutPause = 3;
constexpr Duration kPausePerEndpoint = Millis(25);
constexpr Duration kPauseMax = Millis(100);
// A caller can afford to wait for an attempt that fails within this time.
constexpr Duration kQuickFailure = Millis(50);
// While attempts fail quickly, callers make their own. A probe then only has to notice a recovery
// that no caller sees.
constexpr Duration kIdleProbeInterval = Seconds(1);

}  // namespace

ServiceHealth::ServiceHealth(std::size_t endpoints) : endpoints_(endpoints) {
  HF_CHECK(endpoints > 0, "the service has an endpoint");
}

void ServiceHealth::RecordResponse() {
  is_reachable_ = true;
  away_since_.reset();
  failures_in_a_row_ = 0;
  quick_failures_in_a_row_ = 0;
  paused_until_ = {};
  next_probe_at_ = BootTime::max();
}

void ServiceHealth::RecordFailure(BootTime sent_at, BootTime deadline, BootTime now) {
  is_reachable_ = false;
  away_since_ = away_since_.value_or(now);
  ++failures_in_a_row_;
  // An attempt that an impatient caller has cut short does not show that the service refuses.
  const bool is_quick = now < std::min(deadline, sent_at + kQuickFailure);
  quick_failures_in_a_row_ = is_quick ? quick_failures_in_a_row_ + 1 : 0;
  next_probe_at_ = now;
  if (failures_in_a_row_ > kFailuresWithoutPause && failures_in_a_row_ % endpoints_ == 0) {
    paused_until_ =
        now + std::min(kPausePerEndpoint * static_cast<std::int64_t>(endpoints_), kPauseMax);
    next_probe_at_ = FailsQuickly() ? now + kIdleProbeInterval : paused_until_;
  }
}

bool ServiceHealth::IsAwayFor(Duration time, BootTime now) const {
  return away_since_.has_value() && now >= *away_since_ + time;
}

}  // namespace holdfast::agent
