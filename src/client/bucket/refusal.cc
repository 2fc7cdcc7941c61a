// Computes the retry delay for each kind of refusal.
#include "client/bucket/refusal.h"

#include <algorithm>
#include <cmath>

namespace holdfast::bucket {
namespace {

// A new size arrives about this long after the renewal that requests it. A larger burst brings
// tokens, so the current balance does not affect the delay.
constexpr Duration kOfferDelay = Seconds(1);

Duration TimeToRefill(MilliTokens tokens, std::uint64_t refill) {
  if (refill == 0) {
    return kRetryMax;
  }
  const double nanoseconds = std::ldexp(static_cast<double>(tokens), BucketParams::kRefillBits) /
                             static_cast<double>(refill);
  const auto most = static_cast<double>(kRetryMax.count());
  return Duration(static_cast<std::int64_t>(std::min(std::ceil(nanoseconds) + 1, most)));
}

}  // namespace

void RequestCounters::AddTo(Usage& usage) {
  usage.requested += all.load(std::memory_order_relaxed);
  usage.refused += refused.load(std::memory_order_relaxed);
  usage.largest = std::max(usage.largest, largest.exchange(0, std::memory_order_relaxed));
}

Decision Refuse(const Shortage& shortage, const BucketParams& params, const LeaseValidity& validity,
                RequestCounters& counters) {
  const MilliTokens cost = shortage.cost;
  Decision decision{
      .admitted = params.shadow != 0, .verdict = shortage.verdict, .at = shortage.now};
  if (shortage.verdict == Verdict::kAbovePool) {
    return decision;
  }
  counters.all.fetch_add(cost, std::memory_order_relaxed);
  counters.refused.fetch_add(cost, std::memory_order_relaxed);
  const Duration renewal = std::max(validity.NextRenewal() - shortage.now, Duration{});
  if (shortage.verdict == Verdict::kNoLease) {
    decision.retry_after =
        renewal + (params.burst == 0 ? kOfferDelay : TimeToRefill(cost, params.refill));
  } else {
    decision.left = shortage.left;
    decision.retry_after = shortage.verdict == Verdict::kAboveBurst
                               ? renewal + kOfferDelay
                               : TimeToRefill(cost - std::min(cost, decision.left), params.refill);
  }
  if (cost > params.burst) {
    MilliTokens largest = counters.largest.load(std::memory_order_relaxed);
    while (cost > largest &&
           !counters.largest.compare_exchange_weak(largest, cost, std::memory_order_relaxed)) {
    }
  }
  decision.retry_after = decision.admitted ? Duration{} : std::min(decision.retry_after, kRetryMax);
  return decision;
}

}  // namespace holdfast::bucket
