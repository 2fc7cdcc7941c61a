// What is open in the store now, whichever service began it.
#pragma once

#include <cstdint>

#include "orders/core/order_service.h"

namespace holdfast::orders {

// From the index. Counts end at about 1,000; ages are exact.
struct Survey {
  std::int64_t pending = 0;
  std::int64_t reconciling = 0;
  std::int64_t attention = 0;  // operations and reservations on the list for people
  std::int64_t oldest_ms = 0;
  std::int64_t unsent = 0;
  std::int64_t refused = 0;
  std::int64_t lag_ms = 0;  // of the oldest that is unsent, and not refused
  static void Fields(auto& self, auto& io) {
    io("pending", self.pending)("reconciling", self.reconciling)("attention", self.attention);
    io("oldest_ms", self.oldest_ms)("unsent", self.unsent)("refused", self.refused);
    io("lag_ms", self.lag_ms);
  }
};

Task<Result<Survey>> TakeSurvey(Shop& shop);

}  // namespace holdfast::orders
