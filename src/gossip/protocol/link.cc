// Estimates the round-trip time of a link, and decides when an ack is overdue.
#include "gossip/protocol/link.h"

#include <algorithm>
#include <cmath>

#include "common/base/phi.h"

namespace holdfast::gossip {
namespace {

constexpr double kPhiThreshold = 8;
// A link without measurements is assumed to be intercontinental. The unit is seconds.
constexpr double kDefaultMean = 0.2;
// This floor allows some jitter even on a link that has had none so far.
constexpr double kMinDeviation = 0.025;

float ToSeconds(Duration time) {
  return std::chrono::duration<float>(time).count();
}

}  // namespace

void Link::OnPing(BootTime now) {
  unacked_since_ = std::min(unacked_since_, now);
}

// The averages use TCP's weights (RFC 6298). A sample is capped at one second, because an outage
// says nothing about the normal round trip.
void Link::OnAck(Duration round_trip) {
  const float sample = ToSeconds(std::clamp<Duration>(round_trip, Duration(1000), Seconds(1)));
  mean_ = mean_ == 0 ? sample : mean_;
  deviation_ += (std::abs(sample - mean_) - deviation_) / 4;
  mean_ += (sample - mean_) / 8;
  unacked_since_ = BootTime::max();
  closed_ = false;
}

bool Link::IsOverdue(Duration waited) const {
  return PhiOf(ToSeconds(waited), mean_ == 0 ? kDefaultMean : mean_,
               std::max<double>(deviation_, kMinDeviation)) >= kPhiThreshold;
}

LinkState Link::StateAt(BootTime now) const {
  if (closed_) {
    return LinkState::kClosed;
  }
  if (now > unacked_since_ && IsOverdue(now - unacked_since_)) {
    return LinkState::kDoubtful;
  }
  return mean_ == 0 ? LinkState::kUntried : LinkState::kOpen;
}

std::optional<Duration> Link::round_trip() const {
  return mean_ == 0 ? std::nullopt
                    : std::optional(std::chrono::duration_cast<Duration>(
                          std::chrono::duration<float>(mean_)));
}

}  // namespace holdfast::gossip
