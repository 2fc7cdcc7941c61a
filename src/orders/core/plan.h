// The results of planning an operation.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "orders/core/writes.h"

namespace holdfast::orders {

// The changes that a transaction will commit.
struct Effect {
  LedgerEntry entry = {};
  PlanBasis basis = {};
};

// An internal operation that moves units of an item into one shard.
struct Gathering {
  std::string key = {};  // Its idempotency key.
  Request request = {};
};

// The units lie in more shards than one transaction can write. These operations must run first.
using GatherFirst = std::vector<Gathering>;

// This pending operation has an earlier claim on the reservation, and must end first (rule O25).
struct FinishFirst {
  Operation operation = {};
};

// A Failure means that the operation cannot succeed. An Error means that planning was not possible
// now, which says nothing about the operation.
using Plan = std::variant<Effect, Failure, GatherFirst, FinishFirst, Error>;

}  // namespace holdfast::orders
