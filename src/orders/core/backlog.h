// Summarizes the unfinished work in the store, whichever service started it.
#pragma once

#include <cstdint>

#include "orders/core/store_client.h"

namespace holdfast::orders {

// The counts stop at about 1,000. The ages are exact.
struct Backlog {
  std::int64_t pending = 0;
  std::int64_t reconciling = 0;
  std::int64_t attention = 0;  // Operations and reservations that need manual review.
  std::int64_t oldest_ms = 0;  // The age of the oldest operation that has not ended.
  std::int64_t unsent = 0;     // Events that wait to be sent.
  std::int64_t refused = 0;    // Events that need manual review.
  std::int64_t lag_ms = 0;     // The age of the oldest event that is unsent and not refused.
  // Operations that a recovery has found pending. They count as `attention` too.
  std::int64_t restored = 0;
  static void Fields(auto& self, auto& io) {
    io("pending", self.pending)("reconciling", self.reconciling)("attention", self.attention);
    io("oldest_ms", self.oldest_ms)("unsent", self.unsent)("refused", self.refused);
    io("lag_ms", self.lag_ms).Maybe("restored", self.restored);
  }
};

class BacklogReader {
 public:
  // A pending operation counts as reconciling from the age `reconcile_after`.
  BacklogReader(Duration reconcile_after, StoreClient& store, Environment& env)
      : reconcile_after_(reconcile_after), store_(store), env_(env) {}

  // Reads the backlog from the store's index. It retries for one second only.
  Task<Result<Backlog>> Read();

 private:
  const Duration reconcile_after_;
  StoreClient& store_;
  Environment& env_;
};

}  // namespace holdfast::orders
