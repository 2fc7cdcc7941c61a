#include "service/quota/fair_share.h"

#include <algorithm>

#include "common/base/check.h"

namespace holdfast::quota {

void FairShare::Divide(MilliTokens total, std::vector<Claim>& claims) {
  turns_.clear();
  MilliTokens resting = 0;  // held by claims that do not rise at this height
  for (const Claim& claim : claims) {
    HF_CHECK(claim.weight > 0 && claim.least <= claim.most, "a claim that can be met");
    resting += claim.least;
    if (claim.least < claim.most) {
      turns_.push_back({claim.least, claim.weight, true});
      turns_.push_back({claim.most, claim.weight, false});
    }
  }
  HF_CHECK(resting <= total, "a total that meets the least of all");
  std::sort(turns_.begin(), turns_.end(), [](const Turn& a, const Turn& b) {
    return Wide{a.amount} * b.weight < Wide{b.amount} * a.weight;
  });

  std::uint64_t rising = 0;  // weight of the claims that rise
  // How high the water stands at last, as a fraction. With nobody rising any more: above all.
  Wide height = total;
  std::uint64_t weight = 1;
  for (const Turn& turn : turns_) {
    if (Wide{resting} * turn.weight + Wide{rising} * turn.amount >= Wide{total} * turn.weight) {
      height = turn.amount;
      weight = turn.weight;
      break;
    }
    if (turn.begins) {
      resting -= turn.amount;
      rising += turn.weight;
    } else {
      resting += turn.amount;
      rising -= turn.weight;
    }
  }
  if (rising > 0) {
    height = total - resting;
    weight = rising;
  }
  for (Claim& claim : claims) {
    claim.share = static_cast<MilliTokens>(
        std::clamp<Wide>(height * claim.weight / weight, claim.least, claim.most));
  }
}

}  // namespace holdfast::quota
