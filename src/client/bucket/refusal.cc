#include "client/bucket/refusal.h"

#include <algorithm>
#include <cmath>

namespace holdfast::bucket {
namespace {

// Another size is on its way so long after the renewal that asks for it. A larger burst brings
// tokens, so what the balance lacks before says nothing.
constexpr Duration kSizeIn = Seconds(1);

Duration TimeToMake(MilliTokens tokens, std::uint64_t refill) {
  if (refill == 0) {
    return kRetryMax;
  }
  const double nanoseconds =
      std::ldexp(static_cast<double>(tokens), Terms::kRefillBits) / static_cast<double>(refill);
  const auto most = static_cast<double>(kRetryMax.count());
  return Duration(static_cast<std::int64_t>(std::min(std::ceil(nanoseconds) + 1, most)));
}

}  // namespace

void Asked::AddTo(Usage& usage) {
  usage.asked += all.load(std::memory_order_relaxed);
  usage.refused += refused.load(std::memory_order_relaxed);
  usage.largest = std::max(usage.largest, largest.exchange(0, std::memory_order_relaxed));
}

Decision Refuse(const Shortage& shortage, const Terms& terms, const Validity& validity,
                Asked& asked) {
  const MilliTokens cost = shortage.cost;
  Decision decision{.admitted = terms.shadow != 0, .verdict = shortage.verdict, .at = shortage.now};
  if (shortage.verdict == Verdict::kAbovePool) {
    return decision;
  }
  asked.all.fetch_add(cost, std::memory_order_relaxed);
  asked.refused.fetch_add(cost, std::memory_order_relaxed);
  const Duration renewal = std::max(validity.NextRenewal() - shortage.now, Duration{});
  if (shortage.verdict == Verdict::kNoLease) {
    decision.retry_after = renewal + (terms.burst == 0 ? kSizeIn : TimeToMake(cost, terms.refill));
  } else {
    decision.left = shortage.left;
    decision.retry_after = shortage.verdict == Verdict::kAboveBurst
                               ? renewal + kSizeIn
                               : TimeToMake(cost - std::min(cost, decision.left), terms.refill);
  }
  if (cost > terms.burst) {
    MilliTokens largest = asked.largest.load(std::memory_order_relaxed);
    while (cost > largest &&
           !asked.largest.compare_exchange_weak(largest, cost, std::memory_order_relaxed)) {
    }
  }
  decision.retry_after = decision.admitted ? Duration{} : std::min(decision.retry_after, kRetryMax);
  return decision;
}

}  // namespace holdfast::bucket
