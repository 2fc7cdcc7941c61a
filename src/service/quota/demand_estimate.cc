#include "service/quota/demand_estimate.h"

#include <algorithm>

#include "service/quota/fair_share.h"

namespace holdfast::quota {
namespace {

// A fall is believed in proportion to the time that it has lasted, half of it after a renewal of
// the usual lease.
constexpr Duration kMemory = Seconds(6);

}  // namespace

void DemandEstimate::Report(MilliTokens offered, Duration passed, MilliTokens rate) {
  const MilliTokens last = std::min(offered, rate);
  const bool by_chance = last < usual_ && last >= usual_ - usual_ / 4;
  usual_ = by_chance ? (usual_ + last) / 2 : last;
  if (last >= highest_) {
    highest_ = last;
    return;
  }
  const Duration believed = std::clamp(passed, Duration::zero(), kMemory);
  highest_ -= Portion(highest_ - last, static_cast<MilliTokens>(believed.count()),
                      static_cast<MilliTokens>(kMemory.count()));
}

void WaitingCost::Report(MilliTokens cost, MilliTokens burst, Timestamp now, Duration lease) {
  if (cost == 0) {
    *this = WaitingCost();
    return;
  }
  const bool had_its_turn = has_burst_ && now - burst_since_ >= lease;
  if (cost_ == 0 || had_its_turn) {
    since_ = now;
    has_burst_ = false;
  }
  cost_ = cost;
  if (burst < cost) {
    has_burst_ = false;
  } else if (!has_burst_) {
    has_burst_ = true;
    burst_since_ = now;
  }
}

}  // namespace holdfast::quota
