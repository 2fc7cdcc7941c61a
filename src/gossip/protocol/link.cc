#include "gossip/protocol/link.h"

#include <algorithm>
#include <cmath>

#include "common/base/phi.h"

namespace holdfast::gossip {
namespace {

constexpr double kThreshold = 8;
// Of a way that was never measured: it may cross an ocean.
constexpr double kMeanAssumed = 0.2;
// One that was regular so far is not held to it.
constexpr double kDeviationMin = 0.025;

float SecondsOf(Duration time) {
  return std::chrono::duration<float>(time).count();
}

}  // namespace

void Way::OnPing(BootTime now) {
  unanswered_since_ = std::min(unanswered_since_, now);
}

// With the weights of TCP (RFC 6298). An outage teaches nothing, so it counts as a second.
void Way::OnAck(Duration round_trip) {
  const float sample = SecondsOf(std::clamp<Duration>(round_trip, Duration(1000), Seconds(1)));
  mean_ = mean_ == 0 ? sample : mean_;
  deviation_ += (std::abs(sample - mean_) - deviation_) / 4;
  mean_ += (sample - mean_) / 8;
  unanswered_since_ = BootTime::max();
  closed_ = false;
}

bool Way::IsOverdue(Duration waited) const {
  return PhiOf(SecondsOf(waited), mean_ == 0 ? kMeanAssumed : mean_,
               std::max<double>(deviation_, kDeviationMin)) >= kThreshold;
}

WayState Way::StateAt(BootTime now) const {
  if (closed_) {
    return WayState::kClosed;
  }
  if (now > unanswered_since_ && IsOverdue(now - unanswered_since_)) {
    return WayState::kDoubtful;
  }
  return mean_ == 0 ? WayState::kUntried : WayState::kOpen;
}

std::optional<Duration> Way::round_trip() const {
  return mean_ == 0 ? std::nullopt
                    : std::optional(std::chrono::duration_cast<Duration>(
                          std::chrono::duration<float>(mean_)));
}

}  // namespace holdfast::gossip
