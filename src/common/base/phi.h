// The suspicion of the phi-accrual failure detector (Hayashibara et al., SRDS 2004):
//
//   phi(t) = -log10(probability that what is waited for still comes after a time of t)
//
// with the times taken as normally distributed; the tail is the logistic approximation of Bowling
// et al. (2009). At phi = 8 a suspicion is wrong once in 10^8, if the times keep to what was seen.
#pragma once

#include <algorithm>
#include <cmath>

namespace holdfast {

// All in one unit; `deviation` is above 0. Always finite.
inline double PhiOf(double waited, double mean, double deviation) {
  const double y = (waited - mean) / deviation;
  const double e = std::exp(-y * (1.5976 + 0.070566 * y * y));
  const double later = y > 0 ? e / (1.0 + e) : 1.0 - 1.0 / (1.0 + e);
  constexpr double kSmallest = 1e-300;
  return -std::log10(std::max(later, kSmallest));
}

}  // namespace holdfast
