// Finds the water level by walking through the sorted levels at which claims start or stop rising.
#include "service/quota/fair_share.h"

#include <algorithm>

#include "common/base/check.h"

namespace holdfast::quota {

void FairShare::Divide(MilliTokens total, std::vector<Claim>& claims) {
  breakpoints_.clear();
  MilliTokens fixed = 0;  // The sum held by claims that are not rising at this level.
  for (const Claim& claim : claims) {
    HF_CHECK(claim.weight > 0 && claim.minimum <= claim.maximum,
             "a claim has no weight or contradictory bounds");
    fixed += claim.minimum;
    if (claim.minimum < claim.maximum) {
      breakpoints_.push_back({claim.minimum, claim.weight, true});
      breakpoints_.push_back({claim.maximum, claim.weight, false});
    }
  }
  HF_CHECK(fixed <= total, "the minimums exceed the total");
  std::sort(breakpoints_.begin(), breakpoints_.end(), [](const Breakpoint& a, const Breakpoint& b) {
    return Wide{a.amount} * b.weight < Wide{b.amount} * a.weight;
  });

  std::uint64_t rising = 0;  // The total weight of the claims that are rising.
  // The final level is level / weight. If every claim reaches its maximum, it stays above all of
  // them.
  Wide level = total;
  std::uint64_t weight = 1;
  for (const Breakpoint& point : breakpoints_) {
    if (Wide{fixed} * point.weight + Wide{rising} * point.amount >= Wide{total} * point.weight) {
      level = point.amount;
      weight = point.weight;
      break;
    }
    if (point.begins) {
      fixed -= point.amount;
      rising += point.weight;
    } else {
      fixed += point.amount;
      rising -= point.weight;
    }
  }
  if (rising > 0) {
    level = total - fixed;
    weight = rising;
  }
  for (Claim& claim : claims) {
    claim.share = static_cast<MilliTokens>(
        std::clamp<Wide>(level * claim.weight / weight, claim.minimum, claim.maximum));
  }
}

}  // namespace holdfast::quota
