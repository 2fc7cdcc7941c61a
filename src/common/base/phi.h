// The suspicion level of the phi-accrual failure detector (Hayashibara et al., SRDS 2004):
//
// phi(t) = -log10(probability that the awaited message still arrives after a time of t)
//
// Arrival times are assumed to be normally distributed, and the tail is the logistic approximation
// of Bowling et al. (2009). At phi = 8, one suspicion in 10^8 is wrong if the distribution stays
// the same.
#pragma once

#include <algorithm>
#include <cmath>

namespace holdfast {

// All arguments have the same unit, and `deviation` must be above 0. The result is always finite.
inline double PhiOf(double waited, double mean, double deviation) {
  const double y = (waited - mean) / deviation;
  const double e = std::exp(-y * (1.5976 + 0.070566 * y * y));
  const double later = y > 0 ? e / (1.0 + e) : 1.0 - 1.0 / (1.0 + e);
  constexpr double kSmallest = 1e-300;
  return -std::log10(std::max(later, kSmallest));
}

}  // namespace holdfast
