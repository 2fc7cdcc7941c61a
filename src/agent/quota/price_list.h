// The prices of one request, for fronts whose requests have several. Those that are for the same
// pool are added up: a pool is asked once, or the first part would be gone if the second is
// refused.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "agent/quota/agent.h"

namespace holdfast::agent {

// As Agent::Take, which is what it usually is.
using Take = std::function<Result<std::vector<Taken>>(const std::vector<Price>&)>;

class Bill {
 public:
  // A front refuses requests with more, so that sums cannot overflow.
  static constexpr std::size_t kLinesMax = 256;
  // Of a single line.
  static constexpr MilliTokens kCostMax = kMilliTokensMax + 1;  // more than any pool ever has

  // Says where the answer for this pool will be.
  std::size_t Add(std::string pool, MilliTokens cost) {
    cost = std::min(cost, kCostMax);
    const auto found = std::find_if(prices_.begin(), prices_.end(),
                                    [&](const Price& price) { return price.pool == pool; });
    const auto at = static_cast<std::size_t>(found - prices_.begin());
    if (found == prices_.end()) {
      prices_.push_back({std::move(pool), cost});
    } else {
      found->cost += cost;
    }
    return at;
  }

  const std::vector<Price>& prices() const { return prices_; }

 private:
  std::vector<Price> prices_;
};

}  // namespace holdfast::agent
