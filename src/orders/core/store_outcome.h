// Classifies a store response by what the sender may conclude from it, and chooses the backoff
// before a retry. A response describes one delivery attempt only (rule O5 in
// docs/internals/protocols/orders.md).
#pragma once

#include <array>

#include "common/base/time.h"
#include "orders/core/store.h"

namespace holdfast::orders {

// The order matters: the values from kConflict on are retried, and those from kInProgress on leave
// the outcome unknown.
enum class StoreOutcome {
  kDone,
  // The condition of the first write failed. For a commit this means that the operation has already
  // ended.
  kGuardFailed,

  // With the next four values, this attempt had no effect.
  kDataFailed,  // The condition of another write failed.
  kRejected,    // The request or the setup is wrong, so a retry would not help.
  kConflict,
  kThrottled,

  // With these two, the request may or may not take effect.
  kInProgress,
  kUnknown,
};
constexpr auto NamesOf(StoreOutcome /*any*/) {
  return std::array{"done",     "guard_failed", "data_failed", "rejected",
                    "conflict", "throttled",    "in_progress", "unknown"};
}

StoreOutcome ClassifyResponse(const StoreResponse& response);

// Returns whether the identical request should be sent again.
constexpr bool IsRetryable(StoreOutcome outcome) {
  return outcome >= StoreOutcome::kConflict;
}

// The pause before a retry is `min` plus a random time of up to `jitter`.
struct Backoff {
  Duration min{0};
  Duration jitter{0};
};
// Returns the backoff after `attempts` attempts, of which the last one had `outcome`.
Backoff BackoffAfter(StoreOutcome outcome, int attempts);

}  // namespace holdfast::orders
