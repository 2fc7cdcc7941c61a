// Computes the retry delay for each kind of refusal.
#include "client/bucket/refusal.h"

#include <algorithm>
#include <cmath>

namespace holdfast::bucket {
namespace {

// A new size arrives about this long after the renewal that requests it. A larger burst brings
// tokens, so the current balance does not affect the delay.
constexpr Duration kOfferDelay = Seconds(1);
// This cap only prevents an overflow.
constexpr Duration kRefillTimeMax = Seconds(std::int64_t{20} * 365 * 86'400);
// The most that an outage adds to a retry time.
constexpr Duration kOutageDelayMax = Seconds(60);
// Retries are spread over at most this time.
constexpr Duration kStaggerMax = Seconds(5);
// A request that takes longer than this to refill gets the exact time, since too few such requests
// fit into kStaggerMax.
constexpr Duration kStaggerStepMax = Millis(250);

Duration TimeToRefill(MilliTokens tokens, std::uint64_t refill) {
  if (refill == 0) {
    return kRetryMax;
  }
  const double nanoseconds = std::ldexp(static_cast<double>(tokens), BucketParams::kRefillBits) /
                             static_cast<double>(refill);
  const auto most = static_cast<double>(kRefillTimeMax.count());
  return Duration(static_cast<std::int64_t>(std::min(std::ceil(nanoseconds) + 1, most)));
}

// An outage that has lasted long will probably go on, so callers back off by half of its length.
Duration OutageDelay(const LeaseValidity& validity, BootTime now) {
  const BootTime since = validity.RenewedUntil();
  return since == BootTime{} ? Duration{}
                             : std::clamp((now - since) / 2, Duration{}, kOutageDelayMax);
}

// Moves a retry behind the previous one by `step`, the time in which its cost refills, so that each
// finds tokens. After kStaggerMax it starts over. A race only gives two requests the same time.
Duration Stagger(Duration earliest, Duration step, BootTime now, RequestCounters& counters) {
  if (step > kStaggerStepMax) {
    return earliest;
  }
  const BootTime previous(Duration(counters.last_retry.load(std::memory_order_relaxed)));
  const Duration queued = previous + step - now;
  const bool follows = previous > now && queued > earliest && queued <= earliest + kStaggerMax;
  const Duration delay = follows ? queued : earliest;
  counters.last_retry.store((now + delay).time_since_epoch().count(), std::memory_order_relaxed);
  return delay;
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
  const Duration refilled =
      TimeToRefill(shortage.debt + cost - std::min(cost, shortage.left), params.refill);
  if (shortage.verdict == Verdict::kNoLease) {
    decision.retry_after =
        renewal + OutageDelay(validity, shortage.now) +
        (params.burst == 0 ? kOfferDelay : TimeToRefill(shortage.debt + cost, params.refill));
  } else if (shortage.verdict == Verdict::kAboveBurst) {
    decision.left = shortage.left;
    decision.retry_after = renewal + kOfferDelay;
  } else {
    decision.left = shortage.left;
    decision.retry_after =
        cost == 0 ? refilled
                  : Stagger(refilled, TimeToRefill(cost, params.refill), shortage.now, counters);
  }
  if (cost > params.burst) {
    MilliTokens largest = counters.largest.load(std::memory_order_relaxed);
    while (cost > largest &&
           !counters.largest.compare_exchange_weak(largest, cost, std::memory_order_relaxed)) {
    }
  }
  decision.retry_after = decision.admitted ? Duration{} : decision.retry_after;
  return decision;
}

}  // namespace holdfast::bucket
