// Collects the prices of a request that names several pools. Prices for the same pool are added up,
// so that each pool is charged once. Otherwise the first part would be lost if the second were
// refused.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "agent/quota/agent.h"
#include "common/base/check.h"

namespace holdfast::agent {

// Charges a list of prices. Outside of tests this is Agent::Take().
using TakeFunction = std::function<Result<std::vector<TakeResult>>(const std::vector<Price>&)>;

class PriceList {
 public:
  // A front must reject requests with more entries, so that sums cannot overflow.
  static constexpr std::size_t kEntriesMax = 256;
  // The cap on one entry's cost, which is more than any pool can hold.
  static constexpr MilliTokens kCostMax = kMilliTokensMax + 1;

  // Adds a price, and returns the index of its pool in prices().
  std::size_t Add(std::string pool, MilliTokens cost) {
    cost = std::min(cost, kCostMax);
    const auto found = std::find_if(prices_.begin(), prices_.end(),
                                    [&](const Price& price) { return price.pool == pool; });
    const auto at = static_cast<std::size_t>(found - prices_.begin());
    if (found == prices_.end()) {
      HF_CHECK(prices_.size() < kEntriesMax, "the request names too many pools");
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
