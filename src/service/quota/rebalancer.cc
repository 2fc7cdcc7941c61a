// Chooses the leases that shrink, then the leases that grow.
#include "service/quota/rebalancer.h"

#include <algorithm>

#include "service/quota/fair_share.h"

namespace holdfast::quota {
namespace {

// An offer must cover at least this fraction (1/N) of the shortfall, because no larger offer can
// follow until it is acknowledged.
constexpr MilliTokens kSmallestOfferDivisor = 8;
// A shortfall below this fraction (1/N) of the target is always ignored.
constexpr MilliTokens kNegligibleDivisor = 500;
// The pot may be short by this fraction (1/N) of the pool.
constexpr MilliTokens kPotToleranceDivisor = 16;

bool FallsShort(const LeaseChange& change, MilliTokens total) {
  if (change.expected >= change.target) {
    return false;
  }
  if (change.expected < change.required) {
    return true;
  }
  const MilliTokens missing = change.target - change.expected;
  switch (change.tolerance) {
    case Tolerance::kNone:
      return missing > change.target / kNegligibleDivisor;
    case Tolerance::kLow:
      return missing > change.target / 40;
    case Tolerance::kNormal:
      return missing > std::min(std::max(total / 50, change.target / 20), change.target / 4);
    case Tolerance::kHigh:
      return missing > change.target / 4;
    case Tolerance::kUnlimited:
      break;
  }
  return false;
}

}  // namespace

void Rebalancer::Rebalance(MilliTokens total, MilliTokens free, MilliTokens keep_free,
                           std::vector<LeaseChange>& changes) {
  for (LeaseChange& change : changes) {
    change.next = change.expected;
  }
  Shrink(total, free, keep_free, changes);
  Grow(total, free, changes);
}

void Rebalancer::Shrink(MilliTokens total, MilliTokens free, MilliTokens keep_free,
                        std::vector<LeaseChange>& changes) {
  shrinking_.clear();
  Wide leased = 0;
  // The pot has a tolerance too.
  Wide missing = free + total / kPotToleranceDivisor < keep_free ? keep_free : 0;
  // What pending offers will free is not included, since an unreachable agent frees nothing for a
  // while.
  Wide available = free;
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const LeaseChange& change = changes[i];
    leased += change.expected;
    if (FallsShort(change, total)) {
      missing += change.target - change.expected;
    }
    if (!change.offer_pending && change.acknowledged > change.target) {
      shrinking_.push_back(i);
    }
  }
  std::sort(shrinking_.begin(), shrinking_.end(), [&](std::size_t a, std::size_t b) {
    const MilliTokens more_a = changes[a].acknowledged - changes[a].target;
    const MilliTokens more_b = changes[b].acknowledged - changes[b].target;
    return more_a != more_b ? more_a > more_b : a < b;
  });
  for (const std::size_t i : shrinking_) {
    if (leased > total || available < missing) {
      LeaseChange& change = changes[i];
      change.next = change.target;
      available += change.acknowledged - change.target;
    }
  }
}

void Rebalancer::Grow(MilliTokens total, MilliTokens free, std::vector<LeaseChange>& changes) {
  growing_.clear();
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const LeaseChange& change = changes[i];
    // Agents that refuse requests get free capacity even if their shortfall is small.
    const bool denies = change.tolerance <= Tolerance::kLow && change.expected < change.target;
    if (!change.offer_pending && (FallsShort(change, total) || (denies && free >= total / 100))) {
      growing_.push_back(i);
    }
  }
  std::sort(growing_.begin(), growing_.end(), [&](std::size_t a, std::size_t b) {
    const Wide has_a = Wide{changes[a].acknowledged} * changes[b].target;
    const Wide has_b = Wide{changes[b].acknowledged} * changes[a].target;
    return has_a != has_b ? has_a < has_b : a < b;
  });
  std::size_t kept = 0;
  for (const std::size_t i : growing_) {
    LeaseChange& change = changes[i];
    const MilliTokens missing = change.target - change.acknowledged;
    const MilliTokens part = std::min(missing, free);
    if (part > 0 && part >= missing / kSmallestOfferDivisor) {
      change.next += part;
      free -= part;
      growing_[kept++] = i;
    }
  }
  growing_.resize(kept);
}

}  // namespace holdfast::quota
