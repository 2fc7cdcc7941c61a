// Keeps the counts of release 0.2.0 in force after an upgrade. That release had one pool for each
// number that a descriptor could carry as its own limit.
#pragma once

#include <cstddef>
#include <vector>

#include "service/limits/price.h"

namespace holdfast::envoy {

struct OldCount {
  std::size_t index = 0;  // The price that has replaced it.
  limits::Price price;    // What release 0.2.0 would have paid. It has a definition.
};

// Decides `prices` like Limiter::Decide(). An old bucket that has a count pays too, and its
// decision is reported if it is the stricter one. An old bucket without a count never gets one.
void DecideWithOldCounts(limits::Limiter& limiter, std::vector<limits::Price> prices,
                         std::vector<OldCount> old_counts, BootTime deadline,
                         limits::Limiter::Callback done);

}  // namespace holdfast::envoy
