// O11: another region applies the events, each once, however often and late they come.
#pragma once

#include <array>

#include "orders/core/retry_context.h"
#include "orders/core/outbox.h"

namespace holdfast::orders {

enum class Applied { kNow, kBefore, kTooEarly };
constexpr auto NamesOf(Applied /*any*/) {
  return std::array{"applied", "repeated", "too_early"};
}

// kInvalidArgument: no home has written this. kAlreadyExists: another event has its number. After
// other errors it may have been applied.
Task<Result<Applied>> ApplyEvent(Shop& shop, const Event& event);

// Whether it balances, and keeps to the limits.
Status CheckEntry(const Entry& entry);

}  // namespace holdfast::orders
