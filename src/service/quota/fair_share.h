// Max-min fairness: whoever wants little gets it all, the others get the same, by weight.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/base/quota_size.h"

namespace holdfast::quota {

__extension__ using Wide = unsigned __int128;

// total * part / whole, rounded down, without overflow.
constexpr MilliTokens Portion(MilliTokens total, MilliTokens part, MilliTokens whole) {
  return static_cast<MilliTokens>(Wide{total} * part / whole);
}

struct Claim {
  std::uint32_t weight = 1;  // from 1
  MilliTokens least = 0;
  MilliTokens most = 0;   // at least `least`
  MilliTokens share = 0;  // the answer
};

// Raises the lowest shares first, as water fills vessels: each is as high as the others, times its
// weight, unless its `least` is higher or its `most` is lower. The shares add up to `total`, less
// what rounding leaves (below one thousandth of a token for each claim), or to the sum of `most` if
// that is smaller. The sum of `least` must not be above `total`.
class FairShare {
 public:
  void Divide(MilliTokens total, std::vector<Claim>& claims);

 private:
  // A height of the water at which one claim begins or ceases to rise: amount / weight.
  struct Turn {
    MilliTokens amount;
    std::uint32_t weight;
    bool begins;
  };
  std::vector<Turn> turns_;
};

}  // namespace holdfast::quota
