// Turns samples of a bucket's counters into rates, and detects demand that needs an early renewal.
#include "client/bucket/demand_tracker.h"

#include <algorithm>
#include <cmath>

namespace holdfast::bucket {
namespace {

// A balance that lasts longer than this can wait for the regular renewal.
constexpr std::uint64_t kSecondsToLast = 4;
// A large cost that nobody retries is forgotten after this time.
constexpr Duration kLargeCostTimeout = Seconds(20);
// Refusals are reported for this long after the last request, however often the agent renews.
constexpr Duration kRefusalsLast = Millis(500);

// Returns whether `a` exceeds `b` by more than 10 %. Smaller differences are not worth reporting.
bool ClearlyMore(MilliTokens a, MilliTokens b) {
  return a > b + b / 10;
}

}  // namespace

Urgency DemandTracker::Sample(const Usage& usage, const QuotaSize& lease, Duration elapsed) {
  const Sum delta{usage.requested - seen_.requested, usage.refused - seen_.refused};
  seen_ = {usage.requested, usage.refused};
  unreported_.requested += delta.requested;
  unreported_.refused += delta.refused;
  idle_for_ = delta.requested > 0 || usage.debt > 0 ? Duration{} : idle_for_ + elapsed;
  rate_.AddSample(delta.requested, elapsed);
  to_repay_ = (usage.debt + kSecondsToLast - 1) / kSecondsToLast;
  waited_ += elapsed;
  if (usage.largest > 0 && usage.largest >= waiting_) {
    waiting_ = usage.largest;
    waited_ = {};
  }
  if (waited_ >= kLargeCostTimeout ||
      (waiting_ <= lease.burst && delta.requested - delta.refused >= waiting_)) {
    waiting_ = 0;
  }

  const MilliTokens requested = RequestedRate();
  if (ClearlyMore(requested, lease.rate) && ClearlyMore(requested, reported_.requested) &&
      usage.balance / kSecondsToLast < requested - lease.rate) {
    return Urgency::kNow;
  }
  const bool idle = requested < std::min(lease.rate, reported_.requested) / 2 &&
                    reported_.requested >= lease.rate / 2;
  const bool large = waiting_ > lease.burst && waiting_ > reported_.largest;
  const bool newly_refusing = delta.refused > 0 && reported_.refused == 0;
  return idle || large || newly_refusing ? Urgency::kSoon : Urgency::kNone;
}

void DemandTracker::AwaitCost(MilliTokens cost) {
  idle_for_ = {};
  if (cost >= waiting_) {
    waiting_ = cost;
    waited_ = {};
  }
}

Demand DemandTracker::TakeReport() {
  if (unreported_.requested > 0) {
    // The two counters are not read together, so the refusals can be ahead.
    refused_part_ = std::min(
        static_cast<double>(unreported_.refused) / static_cast<double>(unreported_.requested), 1.0);
  } else if (idle_for_ >= kRefusalsLast || to_repay_ > 0) {
    refused_part_ = 0;
  }
  reported_.requested = RequestedRate();
  reported_.refused =
      static_cast<MilliTokens>(std::ceil(static_cast<double>(reported_.requested) * refused_part_));
  reported_.largest = waiting_;
  unreported_ = {};
  return reported_;
}

}  // namespace holdfast::bucket
