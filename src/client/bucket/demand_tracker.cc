// Turns samples of a bucket's counters into rates, and detects demand that needs an early renewal.
#include "client/bucket/demand_tracker.h"

#include <algorithm>
#include <utility>

namespace holdfast::bucket {
namespace {

// A balance that lasts longer than this can wait for the regular renewal.
constexpr std::uint64_t kSecondsToLast = 4;
// A large cost that nobody retries is forgotten after this time.
constexpr Duration kLargeCostTimeout = Seconds(20);

MilliTokens PerSecond(std::uint64_t tokens, Duration elapsed) {
  if (elapsed <= Duration{}) {
    return 0;
  }
  const double rate = static_cast<double>(tokens) * 1e9 / static_cast<double>(elapsed.count());
  return static_cast<MilliTokens>(std::min(rate, static_cast<double>(kMilliTokensMax)));
}

// Returns whether `a` exceeds `b` by more than 10 %. Smaller differences are not worth reporting.
bool ClearlyMore(MilliTokens a, MilliTokens b) {
  return a > b + b / 10;
}

}  // namespace

bool DemandTracker::Sample(const Usage& usage, const QuotaSize& lease, Duration elapsed) {
  const Sum delta{usage.requested - seen_.requested, usage.refused - seen_.refused};
  seen_ = {usage.requested, usage.refused};
  unreported_.requested += delta.requested;
  unreported_.refused += delta.refused;
  unreported_for_ += elapsed;
  idle_for_ = delta.requested > 0 || usage.debt > 0 ? Duration{} : idle_for_ + elapsed;
  // A debt counts as the rate that would pay it soon (D2).
  const MilliTokens to_repay = (usage.debt + kSecondsToLast - 1) / kSecondsToLast;
  previous_rate_ =
      std::exchange(latest_.requested, std::max(PerSecond(delta.requested, elapsed), to_repay));
  latest_.refused = PerSecond(delta.refused, elapsed);
  waited_ += elapsed;
  if (usage.largest > 0 && usage.largest >= waiting_) {
    waiting_ = usage.largest;
    waited_ = {};
  }
  if (waited_ >= kLargeCostTimeout ||
      (waiting_ <= lease.burst && delta.requested - delta.refused >= waiting_)) {
    waiting_ = 0;
  }

  const bool running_low = ClearlyMore(latest_.requested, lease.rate) &&
                           usage.balance / kSecondsToLast < latest_.requested - lease.rate &&
                           ClearlyMore(latest_.requested, reported_.requested);
  idle_samples_ = latest_.requested < lease.rate / 2 ? idle_samples_ + 1 : 0;
  const bool idle = idle_samples_ >= 2 && reported_.requested >= lease.rate / 2 && lease.rate > 0;
  const bool large = waiting_ > lease.burst && waiting_ > reported_.largest;
  const bool newly_refusing = latest_.refused > 0 && reported_.refused == 0;
  return running_low || idle || large || newly_refusing;
}

void DemandTracker::AwaitCost(MilliTokens cost) {
  idle_for_ = {};
  if (cost >= waiting_) {
    waiting_ = cost;
    waited_ = {};
  }
}

Demand DemandTracker::TakeReport() {
  // Once the pool is idle, older demand is irrelevant.
  reported_.requested = std::max(
      latest_.requested,
      idle_samples_ >= 2 ? previous_rate_ : PerSecond(unreported_.requested, unreported_for_));
  reported_.refused = std::max(latest_.refused, PerSecond(unreported_.refused, unreported_for_));
  reported_.largest = waiting_;
  unreported_ = {};
  unreported_for_ = {};
  return reported_;
}

}  // namespace holdfast::bucket
