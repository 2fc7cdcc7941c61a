#include "service/quota/rebalancer.h"

#include <algorithm>

#include "service/quota/fair_share.h"

namespace holdfast::quota {
namespace {

// A smaller part of what an agent lacks is not worth an offer: until that is acknowledged, no
// larger one can follow.
constexpr MilliTokens kWorthAnOffer = 8;
// Less than that part of a target is missed by nobody.
constexpr MilliTokens kNothing = 500;

bool Lacks(const Change& change, MilliTokens total) {
  if (change.expected >= change.target) {
    return false;
  }
  const MilliTokens missing = change.target - change.expected;
  switch (change.patience) {
    case Patience::kNone:
      return missing > change.target / kNothing;
    case Patience::kLittle:
      return missing > change.target / 40;
    case Patience::kUsual:
      return missing > std::min(std::max(total / 50, change.target / 20), change.target / 4);
    case Patience::kMuch:
      return missing > change.target / 4;
    case Patience::kEndless:
      break;
  }
  return false;
}

}  // namespace

void Settlement::Settle(MilliTokens total, MilliTokens free, std::vector<Change>& changes) {
  for (Change& change : changes) {
    change.next = change.expected;
  }
  Shrink(total, free, changes);
  Grow(total, free, changes);
}

void Settlement::Shrink(MilliTokens total, MilliTokens free, std::vector<Change>& changes) {
  shrinking_.clear();
  Wide leased = 0;
  Wide missing = 0;
  // Without what open offers will free: an agent that is cut off gives nothing for a while.
  Wide found = free;
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const Change& change = changes[i];
    leased += change.expected;
    if (Lacks(change, total)) {
      missing += change.target - change.expected;
    }
    if (!change.open && change.acknowledged > change.target) {
      shrinking_.push_back(i);
    }
  }
  std::sort(shrinking_.begin(), shrinking_.end(), [&](std::size_t a, std::size_t b) {
    const MilliTokens more_a = changes[a].acknowledged - changes[a].target;
    const MilliTokens more_b = changes[b].acknowledged - changes[b].target;
    return more_a != more_b ? more_a > more_b : a < b;
  });
  for (const std::size_t i : shrinking_) {
    if (leased > total || found < missing) {
      Change& change = changes[i];
      change.next = change.target;
      found += change.acknowledged - change.target;
    }
  }
}

void Settlement::Grow(MilliTokens total, MilliTokens free, std::vector<Change>& changes) {
  growing_.clear();
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const Change& change = changes[i];
    // What is free helps those that deny requests, even if they lack little.
    const bool denies = change.patience <= Patience::kLittle && change.expected < change.target;
    if (!change.open && (Lacks(change, total) || (denies && free >= total / 100))) {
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
    Change& change = changes[i];
    const MilliTokens missing = change.target - change.acknowledged;
    const MilliTokens part = std::min(missing, free);
    if (part > 0 && part >= missing / kWorthAnOffer) {
      change.next += part;
      free -= part;
      growing_[kept++] = i;
    }
  }
  growing_.resize(kept);
}

}  // namespace holdfast::quota
