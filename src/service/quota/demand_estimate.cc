// Smooths reported demand, and keeps large costs in their queue order.
#include "service/quota/demand_estimate.h"

#include <algorithm>

#include "service/quota/fair_share.h"

namespace holdfast::quota {
namespace {

// The estimate falls in proportion to how long the demand has been lower. One renewal interval of
// the default lease closes half of the gap.
constexpr Duration kDecayTime = Seconds(6);

}  // namespace

void DemandEstimate::Update(MilliTokens offered, Duration passed, MilliTokens rate) {
  const MilliTokens last = std::min(offered, rate);
  const bool is_noise = last < recent_ && last >= recent_ - recent_ / 4;
  recent_ = is_noise ? (recent_ + last) / 2 : last;
  if (last >= decaying_peak_) {
    decaying_peak_ = last;
    return;
  }
  const Duration decay = std::clamp(passed, Duration::zero(), kDecayTime);
  decaying_peak_ -= Portion(decaying_peak_ - last, static_cast<MilliTokens>(decay.count()),
                            static_cast<MilliTokens>(kDecayTime.count()));
}

void WaitingCost::Update(MilliTokens cost, MilliTokens burst, Timestamp now, Duration lease) {
  if (cost == 0) {
    cost_ = 0;
    since_ = {};
    return;
  }
  const bool had_its_turn = has_burst_ && now - burst_since_ >= lease;
  if (cost_ == 0 || had_its_turn) {
    since_ = now;
    has_burst_ = false;
  }
  cost_ = cost;
  last_cost_ = cost;
  if (burst < cost) {
    has_burst_ = false;
  } else if (!has_burst_) {
    has_burst_ = true;
    burst_since_ = now;
  }
}

}  // namespace holdfast::quota
