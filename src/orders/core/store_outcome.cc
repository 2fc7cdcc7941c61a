#include "orders/core/store_outcome.h"

#include <algorithm>

namespace holdfast::orders {
namespace {

Conclusion OfReasons(const std::vector<Reason>& reasons) {
  const auto any = [&](Reason reason) {
    return std::find(reasons.begin(), reasons.end(), reason) != reasons.end();
  };
  // The guard before all others: the copy of an order that took the last unit is refused by the
  // stock, too.
  const Reason guard = reasons.empty() ? Reason::kNone : reasons.front();
  if (guard == Reason::kCondition) {
    return Conclusion::kGuardFailed;
  }
  if (guard == Reason::kConflict) {
    return Conclusion::kConflict;
  }
  for (const auto& [reason, conclusion] : {std::pair(Reason::kInvalid, Conclusion::kRejected),
                                           std::pair(Reason::kCondition, Conclusion::kDataFailed),
                                           std::pair(Reason::kThrottled, Conclusion::kThrottled),
                                           std::pair(Reason::kConflict, Conclusion::kConflict)}) {
    if (any(reason)) {
      return conclusion;
    }
  }
  return Conclusion::kUnknown;
}

}  // namespace

Conclusion Conclude(const Answer& answer) {
  switch (answer.verdict) {
    case Verdict::kDone:
    case Verdict::kReplayed:
      return Conclusion::kDone;
    case Verdict::kRefused:
      return OfReasons(answer.reasons);
    case Verdict::kThrottled:
      return Conclusion::kThrottled;
    case Verdict::kRejected:
      return Conclusion::kRejected;
    case Verdict::kInProgress:
      return Conclusion::kInProgress;
    case Verdict::kTokenMismatch:
    case Verdict::kUnknown:
      break;
  }
  return Conclusion::kUnknown;
}

Backoff BackoffAfter(Conclusion conclusion, int copies) {
  const auto doubling = [copies](Duration first, Duration most) {
    return std::min(first * (1 << std::clamp(copies - 1, 0, 10)), most);
  };
  if (conclusion == Conclusion::kInProgress) {
    return {Seconds(5), Millis(250)};  // only then does a copy finish a stalled transaction
  }
  if (conclusion == Conclusion::kConflict) {
    return {Duration(0), doubling(Millis(10), Millis(500))};
  }
  const Duration half =
      doubling(Millis(conclusion == Conclusion::kThrottled ? 25 : 10), Seconds(1));
  return {half, half};
}

}  // namespace holdfast::orders
