// The median that the benchmarks report over their rounds.
#pragma once

#include <algorithm>
#include <vector>

namespace holdfast::bench {

// Returns 0 if there are no values, and the mean of the middle two if their number is even.
inline double Median(std::vector<double> values) {
  if (values.empty()) {
    return 0;
  }
  std::sort(values.begin(), values.end());
  return (values[(values.size() - 1) / 2] + values[values.size() / 2]) / 2;
}

}  // namespace holdfast::bench
