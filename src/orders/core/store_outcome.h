// O5: what follows from one answer of the store, and what does not.
#pragma once

#include <array>

#include "common/base/time.h"
#include "orders/core/store.h"

namespace holdfast::orders {

enum class Conclusion {
  kDone,
  kGuardFailed,  // the condition of the first write; that of an operation: it has ended
  // This copy did nothing:
  kDataFailed,  // another condition
  kRejected,    // the fault is ours
  kConflict,
  kThrottled,
  // Nothing follows:
  kInProgress,
  kUnknown,
};
constexpr auto NamesOf(Conclusion /*any*/) {
  return std::array{"done",     "guard_failed", "data_failed", "rejected",
                    "conflict", "throttled",    "in_progress", "unknown"};
}

Conclusion Conclude(const Answer& answer);

// Whether the same bytes are to be sent again.
constexpr bool CallsForAnotherCopy(Conclusion conclusion) {
  return conclusion >= Conclusion::kConflict;
}

// Before the next copy, when so many were sent: `least`, and up to `jitter` more.
struct Backoff {
  Duration least{0};
  Duration jitter{0};
};
Backoff BackoffAfter(Conclusion conclusion, int copies);

}  // namespace holdfast::orders
