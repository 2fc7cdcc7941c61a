// Weighted max-min fairness: small demands are met in full, and the others share the rest by
// weight.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/base/quota_size.h"

namespace holdfast::quota {

__extension__ using Wide = unsigned __int128;

// Returns total * part / whole, rounded down, without overflow.
constexpr MilliTokens Portion(MilliTokens total, MilliTokens part, MilliTokens whole) {
  return static_cast<MilliTokens>(Wide{total} * part / whole);
}

// One participant's bounds, and the share that FairShare::Divide() gives it.
struct Claim {
  std::uint32_t weight = 1;  // At least 1.
  MilliTokens minimum = 0;
  MilliTokens maximum = 0;  // At least `minimum`.
  MilliTokens share = 0;    // The output.
};

// Divides a total by water-filling: each share is a common level times the claim's weight, clamped
// to the claim's minimum and maximum. The shares add up to `total` (rounding loses less than a
// thousandth of a token per claim), or to the sum of the maximums if that is smaller. The sum of
// the minimums must not exceed `total`.
class FairShare {
 public:
  void Divide(MilliTokens total, std::vector<Claim>& claims);

 private:
  // A level, amount / weight, at which one claim starts or stops rising.
  struct Breakpoint {
    MilliTokens amount;
    std::uint32_t weight;
    bool begins;
  };
  std::vector<Breakpoint> breakpoints_;
};

}  // namespace holdfast::quota
