// What a transaction is to write, made from the stored request and from what is read (O8, O9). A
// plan may be stale by the time it arrives; its conditions say so.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "orders/core/retry_context.h"

namespace holdfast::orders {

struct Effect {
  Entry entry = {};
  std::int64_t shards_as_read = 0;  // of the item of a receipt
};

// The units lie in more shards than a transaction has actions: these operations come first.
struct Gathering {
  std::string key = {};
  Request request = {};
};

using GatherFirst = std::vector<Gathering>;

// A Failure: no plan could succeed. An Error: nothing can be said now.
using Plan = std::variant<Effect, Failure, GatherFirst, Error>;

// `guess`: stock is not read, and units are taken from the shard that the id names.
Task<Plan> MakePlan(Errand& errand, const Operation& operation, const Request& request, bool guess);

// What can be refused before anything is stored: kInvalidArgument for unknown items and wrong
// currencies, kNotFound for an unknown order. Other errors are those of the store.
Task<Status> CheckAgainstStore(Errand& errand, const Request& request);

}  // namespace holdfast::orders
