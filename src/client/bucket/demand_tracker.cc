#include "client/bucket/demand_tracker.h"

#include <algorithm>
#include <utility>

namespace holdfast::bucket {
namespace {

// A balance that lasts longer than that can wait for a renewal.
constexpr std::uint64_t kSecondsToLast = 4;
constexpr Duration kCostWaits = Seconds(20);

MilliTokens PerSecond(std::uint64_t tokens, Duration elapsed) {
  if (elapsed <= Duration{}) {
    return 0;
  }
  const double rate = static_cast<double>(tokens) * 1e9 / static_cast<double>(elapsed.count());
  return static_cast<MilliTokens>(std::min(rate, static_cast<double>(kMilliTokensMax)));
}

// Whether it is more by a tenth: less is no news.
bool ClearlyMore(MilliTokens a, MilliTokens b) {
  return a > b + b / 10;
}

}  // namespace

bool DemandWatch::Look(const Usage& usage, const QuotaSize& lease, Duration elapsed) {
  const Sum more{usage.asked - seen_.asked, usage.refused - seen_.refused};
  seen_ = {usage.asked, usage.refused};
  untold_.asked += more.asked;
  untold_.refused += more.refused;
  untold_for_ += elapsed;
  before_ = std::exchange(latest_.asked, PerSecond(more.asked, elapsed));
  latest_.refused = PerSecond(more.refused, elapsed);
  waited_ += elapsed;
  if (usage.largest > 0 && usage.largest >= waiting_) {
    waiting_ = usage.largest;
    waited_ = {};
  } else if (waited_ >= kCostWaits ||
             (waiting_ <= lease.burst && more.asked - more.refused >= waiting_)) {
    waiting_ = 0;
  }

  const bool hungry = ClearlyMore(latest_.asked, lease.rate) &&
                      usage.balance / kSecondsToLast < latest_.asked - lease.rate &&
                      ClearlyMore(latest_.asked, told_.asked);
  idle_looks_ = latest_.asked < lease.rate / 2 ? idle_looks_ + 1 : 0;
  const bool idle = idle_looks_ >= 2 && told_.asked >= lease.rate / 2 && lease.rate > 0;
  const bool large = waiting_ > lease.burst && waiting_ > told_.largest;
  const bool dry = latest_.refused > 0 && told_.refused == 0;
  return hungry || idle || large || dry;
}

Demand DemandWatch::Tell() {
  // Once it is idle, what was asked earlier says nothing any more.
  told_.asked =
      std::max(latest_.asked, idle_looks_ >= 2 ? before_ : PerSecond(untold_.asked, untold_for_));
  told_.refused = std::max(latest_.refused, PerSecond(untold_.refused, untold_for_));
  told_.largest = waiting_;
  untold_ = {};
  untold_for_ = {};
  return told_;
}

}  // namespace holdfast::bucket
