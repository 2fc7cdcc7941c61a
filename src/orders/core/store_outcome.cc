// The rules that turn a store response into an outcome, and the backoff for each outcome.
#include "orders/core/store_outcome.h"

#include <algorithm>

#include "common/base/check.h"

namespace holdfast::orders {
namespace {

StoreOutcome ClassifyReasons(const std::vector<CancelReason>& reasons) {
  const auto any = [&](CancelReason reason) {
    return std::find(reasons.begin(), reasons.end(), reason) != reasons.end();
  };
  // The guard's reason takes precedence. If an order took the last unit, a duplicate of its
  // transaction fails the stock condition too, and that must not be mistaken for "out of stock".
  const CancelReason guard = reasons.empty() ? CancelReason::kNone : reasons.front();
  if (guard == CancelReason::kCondition) {
    return StoreOutcome::kGuardFailed;
  }
  if (guard == CancelReason::kConflict) {
    return StoreOutcome::kConflict;
  }
  for (const auto& [reason, outcome] :
       {std::pair(CancelReason::kInvalid, StoreOutcome::kRejected),
        std::pair(CancelReason::kCondition, StoreOutcome::kDataFailed),
        std::pair(CancelReason::kThrottled, StoreOutcome::kThrottled),
        std::pair(CancelReason::kConflict, StoreOutcome::kConflict)}) {
    if (any(reason)) {
      return outcome;
    }
  }
  return StoreOutcome::kUnknown;
}

}  // namespace

StoreOutcome ClassifyResponse(const StoreResponse& response) {
  switch (response.status) {
    case StoreStatus::kDone:
    case StoreStatus::kReplayed:
      return StoreOutcome::kDone;
    case StoreStatus::kRefused:
      return ClassifyReasons(response.reasons);
    case StoreStatus::kThrottled:
      return StoreOutcome::kThrottled;
    case StoreStatus::kRejected:
      return StoreOutcome::kRejected;
    case StoreStatus::kInProgress:
      return StoreOutcome::kInProgress;
    case StoreStatus::kTokenMismatch:
    case StoreStatus::kUnknown:
      break;
  }
  return StoreOutcome::kUnknown;
}

Backoff BackoffAfter(StoreOutcome outcome, int attempts) {
  HF_CHECK(attempts >= 1, "a backoff follows an attempt");
  const auto doubling = [attempts](Duration first, Duration max) {
    return std::min(first * (1 << std::clamp(attempts - 1, 0, 10)), max);
  };
  if (outcome == StoreOutcome::kInProgress) {
    // DynamoDB lets a retry finish a stalled transaction only after 5 s.
    return {Seconds(5), Millis(250)};
  }
  if (outcome == StoreOutcome::kConflict) {
    return {Duration(0), doubling(Millis(10), Millis(500))};
  }
  const Duration half = doubling(Millis(outcome == StoreOutcome::kThrottled ? 25 : 10), Seconds(1));
  return {half, half};
}

}  // namespace holdfast::orders
