// The life of an operation, O1 to O7 of docs/ORDERS.md: it is put as PENDING, and anybody may then
// bring it to its one end.
#pragma once

#include <string>

#include "orders/core/retry_context.h"

namespace holdfast::orders {

inline constexpr const char* kByCaller = "caller";
inline constexpr const char* kByReconciler = "reconciler";

struct Wish {
  std::string principal = {};
  std::string key = {};
  Request request = {};
  std::string traceparent = {};
};

struct Outcome {
  enum class Is {
    kEnded,     // as the operation says, for ever
    kOpen,      // stored, and it will end without the caller
    kRunning,   // the same, and somebody else is at it
    kMismatch,  // the key is that of another request
    kInvalid,   // this request stored nothing; the error says why
    kUnsure,    // it may be stored, now or later: ask again with the same key
  };
  Is is = Is::kUnsure;
  Operation operation = {};
  bool replayed = false;  // it had ended before
  Error error = {};
};

Task<Outcome> Submit(Shop& shop, const Wish& wish, const std::string& by = kByCaller);

// Of one that was seen PENDING. The result is the operation as far as it is known afterwards: if it
// has not ended, nothing is said about its end.
Task<Operation> GoOn(Shop& shop, const Operation& operation, const std::string& by);
Task<Operation> GiveUp(Shop& shop, const Operation& operation, const Failure& failure,
                       const std::string& by);

// kNotFound, also if the key of that id has another operation by now.
Task<Result<Operation>> ReadOperation(Errand& errand, Cause cause, const std::string& id_or_hash);

// As callers see it.
State ShownState(const Shop& shop, const Operation& operation);

}  // namespace holdfast::orders
